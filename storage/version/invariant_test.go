package version

import (
	"bytes"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"

	"pgregory.net/rapid"

	"github.com/dynaring/dynaring/storage/version/hlc"
	"github.com/dynaring/dynaring/storage/version/vclock"
)

// world is a set of replicas of one cell that write and exchange in a random
// order, beside a naive model that remembers every write and what it had seen.
type world struct {
	replicas []*Cell
	model    map[vclock.Dot]map[vclock.Dot]bool // dot → every dot in its past
	clock    *hlc.Clock
	now      int64
}

// actorOf returns one of a few actors. Every second one is a later incarnation of the one before it.
func actorOf(i int) vclock.Actor { return vclock.Actor{ID: uint64(i/2 + 1), Inc: uint32(i % 2)} }

func (w *world) mint(i int) Mint {
	return Mint{Actor: actorOf(i), Time: w.clock.Now(), Now: w.now}
}

func (w *world) seen(x Context) map[vclock.Dot]bool {
	out := map[vclock.Dot]bool{}
	for d := range w.model {
		if x.Past.Contains(d) {
			out[d] = true
		}
	}
	return out
}

func newWorld(t *rapid.T) *world {
	w := &world{
		replicas: make([]*Cell, rapid.IntRange(1, 4).Draw(t, "replicas")),
		model:    map[vclock.Dot]map[vclock.Dot]bool{},
		clock:    hlc.NewClock(nil),
		now:      1_000_000,
	}
	for range rapid.IntRange(0, 40).Draw(t, "steps") {
		w.step(t)
	}
	return w
}

func (w *world) step(t *rapid.T) {
	i := rapid.IntRange(0, len(w.replicas)-1).Draw(t, "at")
	switch rapid.IntRange(0, 4).Draw(t, "do") {
	case 0, 1:
		j := rapid.IntRange(0, len(w.replicas)-1).Draw(t, "from")
		w.replicas[i] = mergeAny(w.replicas[i], w.replicas[j])
	case 2:
		w.put(t, i, Write{Value: []byte{byte(len(w.model))}})
	case 3:
		j := rapid.IntRange(0, len(w.replicas)-1).Draw(t, "context of")
		x := w.replicas[j].Context()
		w.put(t, i, Write{Value: []byte{byte(len(w.model))}, Context: &x})
	case 4:
		w.put(t, i, Write{Tombstone: true})
	}
}

func (w *world) put(t *rapid.T, i int, wr Write) {
	x := w.replicas[i].Context()
	if wr.Context != nil {
		x = *wr.Context
	}
	next, delta, dot, err := w.replicas[i].Put(w.mint(i), wr)
	if err != nil {
		t.Fatal(err)
	}
	if _, used := w.model[dot]; used {
		t.Fatalf("dot %v was minted twice", dot)
	}
	if got := mergeAny(w.replicas[i], delta.Cell()); !bytes.Equal(got.Bytes(), next.Bytes()) {
		t.Fatalf("the delta does not carry the write")
	}
	w.model[dot] = w.seen(x)
	w.replicas[i] = next
}

// Invariant: convergent merge. Merge is commutative, associative and idempotent, to the byte.
func TestMergeLaws(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w := newWorld(t)
		pick := func(name string) *Cell {
			return w.replicas[rapid.IntRange(0, len(w.replicas)-1).Draw(t, name)]
		}
		a, b, c := pick("a"), pick("b"), pick("c")
		equal := func(law string, x, y *Cell) {
			if !bytes.Equal(x.Bytes(), y.Bytes()) {
				t.Fatalf("%s: %v != %v", law, x, y)
			}
		}
		equal("commutative", mergeAny(a, b), mergeAny(b, a))
		equal("associative", mergeAny(mergeAny(a, b), c), mergeAny(a, mergeAny(b, c)))
		equal("idempotent", mergeAny(a, a), a)
		equal("absorbing", mergeAny(mergeAny(a, b), b), mergeAny(a, b))
	})
}

// Invariants: convergent merge, no lost writes. After all cells are merged, exactly the writes
// that no other write had seen are left.
func TestMergeKeepsWhatNobodyReplaced(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w := newWorld(t)
		var all *Cell
		for _, c := range w.replicas {
			all = mergeAny(all, c)
		}
		want := map[vclock.Dot]bool{}
		for d := range w.model {
			want[d] = true
		}
		for _, past := range w.model {
			for d := range past {
				delete(want, d)
			}
		}
		if all == nil {
			if len(want) > 0 {
				t.Fatalf("lost %v", want)
			}
			return
		}
		for i := range all.Versions {
			if !want[all.Versions[i].Dot] {
				t.Fatalf("%v was replaced and is still there", all.Versions[i].Dot)
			}
			delete(want, all.Versions[i].Dot)
		}
		if len(want) > 0 {
			t.Fatalf("lost %v", want)
		}
	})
}

// A reader of one replica that holds (a,3) but not (a,2) cannot erase (a,2).
func TestContextIsExact(t *testing.T) {
	m := Mint{Actor: actorOf(0), Time: 1}
	empty := Context{}
	c1, _, _, _ := (*Cell)(nil).Put(m, Write{Value: []byte("1"), Context: &empty})
	_, two, _, _ := c1.Put(m, Write{Value: []byte("2"), Context: &empty})
	c2 := mergeAny(c1, two.Cell())
	_, three, _, _ := c2.Put(m, Write{Value: []byte("3"), Context: &empty})
	lagging := mergeAny(c1, three.Cell())
	x := lagging.Context()
	_, four, _, _ := lagging.Put(Mint{Actor: actorOf(1), Time: 2}, Write{Value: []byte("4"), Context: &x})
	got := mergeAny(mergeAny(c2, three.Cell()), four.Cell()).Siblings(0)
	if len(got) != 2 || string(got[0].Value) != "2" || string(got[1].Value) != "4" {
		t.Fatalf("siblings %v", got)
	}
}

func TestCodecRoundTrip(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		for _, c := range newWorld(t).replicas {
			got, err := DecodeCell(c.Bytes())
			if err != nil {
				t.Fatal(err)
			}
			if got.Digest() != c.Digest() || DigestOf(c.Bytes()) != c.Digest() {
				t.Fatal("digest differs after a round trip")
			}
			if got == nil {
				continue
			}
			if again := NewCell(got.Versions, got.Contributions); !bytes.Equal(again.Bytes(), c.Bytes()) {
				t.Fatal("encoding differs after a round trip")
			}
			key := []byte("k")
			x := c.Context()
			y, err := ParseContext(x.Token(key), key)
			if err != nil || y.Token(key) != x.Token(key) {
				t.Fatalf("context differs after a round trip: %v", err)
			}
			if _, err := ParseContext(x.Token(key), []byte("other")); err == nil {
				t.Fatal("a token of another key was taken")
			}
		}
	})
}

// Invariant: unique dots. When other actors truncate clocks, a cell forgets how far an actor
// has come. Its row's high-water mark does not.
func TestDotsNeverRepeatUnderTruncation(t *testing.T) {
	sank := false
	checkUntil(t, func() bool { return sank }, func(t *rapid.T) {
		const actors = 4
		cells := make([]*Cell, actors)
		rows := make([]vclock.Dot, actors)
		minted := map[vclock.Dot]bool{}
		clock := hlc.NewClock(nil)
		for range rapid.IntRange(1, 100).Draw(t, "steps") {
			i := rapid.IntRange(0, actors-1).Draw(t, "at")
			if rapid.Bool().Draw(t, "merge") {
				cells[i] = mergeAny(cells[i], cells[rapid.IntRange(0, actors-1).Draw(t, "from")])
				sank = sank || cells[i].Highest(actorOf(i)) < rows[i].Counter
				continue
			}
			m := Mint{Actor: actorOf(i), HighWater: rows[i], Time: clock.Now(), ClockMax: 1}
			next, _, dot, err := cells[i].Put(m, Write{Value: []byte("x")})
			if err != nil || dot != (vclock.Dot{Actor: actorOf(i), Counter: rows[i].Counter + 1}) || minted[dot] {
				t.Fatalf("%v after %v (%v)", dot, rows[i], err)
			}
			if len(next.Versions[0].Clock()) > 1+actors {
				t.Fatalf("clock of %d pairs", len(next.Versions[0].Clock()))
			}
			minted[dot] = true
			cells[i], rows[i] = next, dot
		}
	})
}

// ranges counts the ranges of all pairs of a clock.
func ranges(p vclock.DotSet) (n int) {
	for i := range p {
		n += len(p[i].Extra) + min(1, int(p[i].Base))
	}
	return n
}

// Invariants: convergent merge, unique dots. Replicas whose counters jump with their floors
// write with the context of the whole cell, of an earlier read, or of nothing. If a writer has
// seen the whole cell, its clock has a single range for the replica's actor. A clock never
// holds a write that its writer has not seen.
func TestWholeClocks(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		const actors = 3
		var cells [actors]*Cell
		var rows [actors]vclock.Dot
		seen := map[vclock.Dot]map[vclock.Dot]bool{} // by dot: what its writer had seen, that dot too
		of := func(c *Cell) map[vclock.Dot]bool {
			out := map[vclock.Dot]bool{}
			for i := range c.Versions {
				maps.Copy(out, seen[c.Versions[i].Dot])
			}
			return out
		}
		for range rapid.IntRange(1, 60).Draw(t, "steps") {
			i := rapid.IntRange(0, actors-1).Draw(t, "at")
			if from := rapid.IntRange(0, 2*actors-1).Draw(t, "from"); from < actors {
				cells[i] = mergeAny(cells[i], cells[from])
				continue
			}
			m := Mint{Actor: actorOf(i), Floor: rows[i].Counter + rapid.Uint64Range(0, 3).Draw(t, "floor"), Time: 1, FillGaps: true}
			if rows[i].Counter > 0 && rapid.Bool().Draw(t, "recorded") {
				m.HighWater = rows[i]
			}
			w, had := Write{Value: []byte("x")}, map[vclock.Dot]bool{}
			if rapid.Bool().Draw(t, "with a context") {
				w.Context = &Context{}
				if rapid.Bool().Draw(t, "of the cell") && cells[i] != nil {
					*w.Context, had = cells[i].Context().FillGaps(m.HighWater), of(cells[i])
				}
			} else if cells[i] != nil {
				had = of(cells[i])
			}
			next, delta, dot, err := cells[i].Put(m, w)
			if err != nil || seen[dot] != nil {
				t.Fatalf("%v again, %v", dot, err)
			}
			past := delta.Versions[0].Past
			for d := range seen {
				if past.Contains(d) != had[d] {
					t.Fatalf("%v has %v in its past: %v; its writer had seen it: %v", dot, d, past.Contains(d), had[d])
				}
			}
			if at := slices.IndexFunc(past, func(p vclock.Pair) bool { return p.Actor == m.HighWater.Actor }); at >= 0 && len(had) > 0 && ranges(past[at:at+1]) > 1 {
				t.Fatalf("%v has seen %v, in several ranges", dot, past)
			}
			had[dot] = true
			seen[dot], cells[i], rows[i] = had, next, dot
		}
	})
}

// Invariant: exactly-once increments. Increments from anywhere add up, and repeated exchange
// counts nothing twice.
func TestIncrementsAddUp(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		const nodes = 3
		base, _, _, _ := (*Cell)(nil).Put(Mint{Actor: actorOf(0), Time: 1}, Write{Value: []byte("100")})
		cells := []*Cell{base, base, base}
		want := int64(100)
		for range rapid.IntRange(0, 40).Draw(t, "steps") {
			i, j := rapid.IntRange(0, nodes-1).Draw(t, "i"), rapid.IntRange(0, nodes-1).Draw(t, "j")
			if rapid.Bool().Draw(t, "merge") {
				cells[i] = mergeAny(cells[i], cells[j])
				continue
			}
			by := rapid.Int64Range(-5, 5).Draw(t, "by")
			next, delta, _, err := cells[i].Increment(Mint{Actor: actorOf(i), Time: 2}, by)
			if err != nil {
				t.Fatal(err)
			}
			if rapid.Bool().Draw(t, "send the delta") {
				cells[j] = mergeAny(mergeAny(cells[j], delta.Cell()), delta.Cell())
			}
			cells[i] = mergeAny(cells[i], next)
			want += by
		}
		all := mergeAny(mergeAny(cells[0], cells[1]), cells[2])
		if s, _ := all.Winner(0); string(s.Value) != strconv.FormatInt(want, 10) {
			t.Fatalf("%s, want %d", s.Value, want)
		}
	})
}

// Invariant: deterministic expiry. End predicts when a plain read stops finding a key.
func TestEnd(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		cells := make([]*Cell, 3)
		clock := hlc.NewClock(nil)
		for range rapid.IntRange(0, 12).Draw(t, "steps") {
			i := rapid.IntRange(0, 2).Draw(t, "at")
			m := Mint{Actor: actorOf(i), Time: clock.Now(), Now: rapid.Int64Range(1, 9).Draw(t, "now")}
			next, err := cells[i], error(nil)
			switch rapid.IntRange(0, 3).Draw(t, "do") {
			case 0:
				next, _, _, err = cells[i].Put(m, Write{Value: []byte("1"), Expiry: rapid.Int64Range(0, 9).Draw(t, "expiry")})
			case 1:
				next, _, _, err = cells[i].Put(m, Write{Tombstone: true})
			case 2:
				next, _, _, err = cells[i].Increment(m, 1)
			case 3:
				next = mergeAny(cells[i], cells[rapid.IntRange(0, 2).Draw(t, "from")])
			}
			if err != nil {
				t.Fatal(err)
			}
			cells[i] = next
		}
		for _, c := range cells {
			for now := range int64(11) {
				if _, found := c.Winner(now); found != (now < c.End()) {
					t.Fatalf("at %d found %v, and the end is %d: %v", now, found, c.End(), c)
				}
			}
		}
	})
}

func TestDecodeNeverPanics(t *testing.T) {
	c, _, _, _ := (*Cell)(nil).Increment(Mint{Actor: actorOf(1), Time: 2}, 1)
	r := rand.New(rand.NewPCG(1, 2))
	for range 20_000 {
		b := bytes.Clone(c.Bytes())
		b[r.IntN(len(b))] ^= byte(1 << r.IntN(8))
		if got, err := DecodeCell(b[:r.IntN(len(b)+1)]); err == nil && got != nil {
			got.Winner(0)
		}
	}
}
