package version

import (
	"bytes"
	"errors"
	"math"
	"testing"

	"github.com/dynaring/dynaring/storage/version/hlc"
	"github.com/dynaring/dynaring/storage/version/vclock"
)

var (
	n1 = Mint{Actor: actorOf(0), Time: hlc.TimestampAt(100), Now: 100}
	n2 = Mint{Actor: actorOf(1), Time: hlc.TimestampAt(200), Now: 200}
)

func must(t *testing.T) func(next *Cell, delta Mergeable, dot vclock.Dot, err error) *Cell {
	return func(next *Cell, _ Mergeable, _ vclock.Dot, err error) *Cell {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		return next
	}
}

func incr(t *testing.T, c *Cell, m Mint, by, want int64) *Cell {
	t.Helper()
	next, _, n, err := c.Increment(m, by)
	if err != nil || n != want {
		t.Fatalf("INCR answered %d, %v; want %d", n, err, want)
	}
	return next
}

func wantWinner(t *testing.T, c *Cell, now int64, want string) {
	t.Helper()
	s, ok := c.Winner(now)
	got := string(s.Value)
	if !ok {
		got = "(absent)"
	}
	if got != want {
		t.Fatalf("at %d a read answers %s, want %s", now, got, want)
	}
}

// A replica that gets only the last increment of a node shows that increment's number, also if the node has missed
// sending one in an earlier incarnation.
func TestIncrementCarriesEarlierIncarnations(t *testing.T) {
	replica := incr(t, nil, n1, 1, 1)
	leader, reborn := incr(t, replica, n1, 1, 2), n1
	reborn.Actor.Inc++
	leader = incr(t, leader, reborn, 1, 3)
	_, delta, number, err := leader.Increment(reborn, 1)
	if err != nil || number != 4 {
		t.Fatalf("INCR answered %d, %v; want 4", number, err)
	}
	incr(t, replica.Apply(delta), n2, 1, 5)
}

func TestIncrementConcurrentWithSet(t *testing.T) {
	base := must(t)((*Cell)(nil).Put(n1, Write{Value: []byte("5")}))
	set := must(t)(base.Put(n2, Write{Value: []byte("100")}))
	wantWinner(t, mergeAny(incr(t, base, n1, 1, 6), set), 200, "101")
}

func TestIncrementConcurrentWithDeleteSurvivesAlone(t *testing.T) {
	base := must(t)((*Cell)(nil).Put(n1, Write{Value: []byte("5")}))
	del := must(t)(base.Put(n2, Write{Tombstone: true}))
	both := mergeAny(incr(t, base, n1, 3, 8), del)
	wantWinner(t, both, 200, "3")
	if got := both.Siblings(200); len(got) != 1 || string(got[0].Value) != "3" {
		t.Fatalf("siblings %v", got)
	}
	wantWinner(t, must(t)(both.Put(n1, Write{Tombstone: true})), 200, "(absent)")
}

// The rate limiter: INCR, EXPIRE, INCR …, gone, and from 1 again.
func TestIncrementsExpireWithTheirBase(t *testing.T) {
	c := incr(t, nil, n1, 1, 1)
	c = must(t)(c.Put(n1, Write{Value: []byte("1"), Expiry: 1000}))
	other := incr(t, c, n2, 1, 2)
	c = mergeAny(incr(t, c, n1, 1, 2), other)
	wantWinner(t, c, 999, "3")
	wantWinner(t, c, 1000, "(absent)")
	late := n1
	late.Now = 1001
	again := incr(t, c, late, 1, 1)
	wantWinner(t, mergeAny(again, other), 1001, "1")
}

// Invariant: deterministic expiry. Dropping an expired version's bytes changes neither digest
// nor merge.
func TestDroppedValue(t *testing.T) {
	c := must(t)((*Cell)(nil).Put(n1, Write{Value: []byte("v"), Expiry: 1000}))
	dropped := c.Summarize().Cell()
	if dropped.Digest() != c.Digest() {
		t.Fatal("the digest covers the value")
	}
	for _, m := range []*Cell{mergeAny(c, dropped), mergeAny(dropped, c)} {
		if !bytes.Equal(m.Bytes(), c.Bytes()) {
			t.Fatal("merge lost the value")
		}
	}
}

func TestIncrementErrorsChangeNothing(t *testing.T) {
	for value, want := range map[string]error{
		"x": ErrNotInteger, "": ErrNotInteger, "01": ErrNotInteger, "+1": ErrNotInteger, " 1": ErrNotInteger,
		"-0": ErrNotInteger, "9223372036854775808": ErrNotInteger, "9223372036854775807": ErrOverflow,
	} {
		c := must(t)((*Cell)(nil).Put(n1, Write{Value: []byte(value)}))
		if next, _, _, err := c.Increment(n1, 1); !errors.Is(err, want) || next != nil {
			t.Errorf("%q: %v, want %v", value, err, want)
		}
	}
	c := must(t)((*Cell)(nil).Put(n1, Write{Value: []byte("-9223372036854775808")}))
	if _, _, _, err := c.Increment(n1, math.MinInt64); !errors.Is(err, ErrOverflow) {
		t.Error(err)
	}
}

// Invariant: unique dots. Counters of dots and counts of increments start above the floor.
func TestFloor(t *testing.T) {
	m := n1
	m.Floor = 7
	c, _, dot, _ := (*Cell)(nil).Put(m, Write{Value: []byte("1")})
	if dot.Counter != 8 {
		t.Fatalf("counter %d", dot.Counter)
	}
	if c = incr(t, c, m, 1, 2); c.Contributions[0].Count != 8 {
		t.Fatalf("count %d", c.Contributions[0].Count)
	}
}

// Invariant: unique dots. Dots and increments are counted separately.
func TestCountsAndDotsApart(t *testing.T) {
	c := incr(t, nil, n1, 1, 1)
	for n := int64(2); n < 10; n++ {
		c = incr(t, c, n1, 1, n)
	}
	next, _, dot, err := c.Put(n1, Write{Value: []byte("x")})
	if err != nil || dot.Counter != 2 || next.IncrementCount(n1.Actor) != 9 {
		t.Fatalf("dot %v after %d increments, %v", dot, next.IncrementCount(n1.Actor), err)
	}
}

// Invariant: unique dots. A write with a context from before a counter was deleted and
// collected removes none of the later increments.
func TestContextFromBeforeCollection(t *testing.T) {
	old := incr(t, incr(t, nil, n1, 20, 20), n1, 30, 50)
	seen := old.Context()
	m := n1
	m.Floor = old.IncrementCount(n1.Actor)
	for _, early := range []bool{true, false} { // before or after the first new increment
		var c *Cell
		write := func() { c = must(t)(c.Put(n2, Write{Value: []byte("7"), Context: &seen})) }
		if early {
			write()
		}
		c, _, _, err := c.Increment(m, 1)
		if err != nil {
			t.Fatal(err)
		}
		if !early {
			c = must(t)(c.Put(n2, Write{Value: []byte("7"), Context: &seen}))
		}
		if from := c.Contributions[0].From; from != m.Floor {
			t.Errorf("early %v: the sum began behind %d, want %d", early, from, m.Floor)
		}
		wantWinner(t, c, 200, "8")
		again, err := DecodeCell(c.Bytes())
		if err != nil || !bytes.Equal(NewCell(again.Versions, again.Contributions).Bytes(), c.Bytes()) {
			t.Errorf("early %v: it does not survive its encoding: %v", early, err)
		}
		c = incr(t, c, m, 2, 10)
		wantWinner(t, c, 200, "10")
	}
}

func TestTooManySiblings(t *testing.T) {
	var c *Cell
	m := n1
	m.MaxSiblings = 2
	empty := &Context{}
	for range 2 {
		c = must(t)(c.Put(m, Write{Value: []byte("v"), Context: empty}))
	}
	if _, _, _, err := c.Put(m, Write{Value: []byte("v"), Context: empty}); !errors.Is(err, ErrTooManySiblings) {
		t.Fatal(err)
	}
	must(t)(c.Put(m, Write{Value: []byte("merged")}))
}

// Invariant: exactly-once increments. Deleted or expired increments do not come back through a
// node that never saw them: neither by a write that it made meanwhile, nor by one that it made
// after the cell was collected there and not yet here.
func TestDeletedIncrementsStayDeleted(t *testing.T) {
	const late = 10_000
	counted := incr(t, nil, n1, 3, 3)
	expiring := must(t)(counted.Put(n1, Write{Value: []byte("3"), Expiry: 1000}))
	for name, dead := range map[string]*Cell{
		"deleted":             must(t)(counted.Put(n1, Write{Tombstone: true})),
		"expired":             incr(t, expiring, n1, 4, 7),
		"expired and deleted": must(t)(incr(t, expiring, n1, 4, 7).Put(n1, Write{Tombstone: true})),
	} {
		t.Run(name, func(t *testing.T) {
			wantWinner(t, dead, late, "(absent)")
			m := n2
			m.Time, m.Now = hlc.TimestampAt(late), late
			set := mergeAny(dead, must(t)((*Cell)(nil).Put(m, Write{Value: []byte("5")})))
			wantWinner(t, set, late, "5")
			wantWinner(t, incr(t, set, m, 1, 6), late, "6")
			own := n1
			own.Now = late
			wantWinner(t, incr(t, incr(t, set, own, 1, 6), m, 1, 7), late, "7")
			wantWinner(t, mergeAny(dead, must(t)((*Cell)(nil).Put(m, Write{Tombstone: true}))), late, "(absent)")
			wantWinner(t, mergeAny(dead, incr(t, nil, m, 8, 8)), late, "8")
		})
	}
}

// An INCR of a deleted key also carries the removal of the key's former counter fields.
func TestIncrementAfterHashOfNumbers(t *testing.T) {
	hash, _, _, err := (*Cell)(nil).Edit(Mint{Actor: actorOf(0), Time: 1}, Edit{Kind: Hash, Changes: []FieldChange{{Name: []byte("n"), Add: true, By: 1}}})
	if err != nil {
		t.Fatal(err)
	}
	deleted, _, _, err := hash.Put(Mint{Actor: actorOf(0), Time: 2}, Write{Tombstone: true})
	if err != nil {
		t.Fatal(err)
	}
	_, incr, _, err := deleted.Increment(Mint{Actor: actorOf(0), Time: 3}, 1)
	if err != nil {
		t.Fatal(err)
	}
	_, again, _, err := incr.State().Put(Mint{Actor: actorOf(2), Time: 4}, Write{Tombstone: true})
	if err != nil {
		t.Fatal(err)
	}
	if left, ok := mergeAny(mergeAny(hash, incr.Cell()), again.Cell()).View(5); ok {
		t.Fatalf("the key was deleted twice, and has %d fields", left.Len())
	}
}
