package version

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/dynaring/dynaring/storage/codec"
	"github.com/dynaring/dynaring/storage/version/hlc"
	"github.com/dynaring/dynaring/storage/version/vclock"
)

// lastExpiry is the latest expiry in the tests of this file, in Unix ms. They write at the time 0.
const lastExpiry = 5

// modelWrite is a write to a string as its client knows it.
type modelWrite struct {
	Write
	isDPut bool
	dot    vclock.Dot
	seen   vclock.DotSet
}

// drawSiblings returns the merge of three replicas that have taken SET, DEL, DPUT and DDEL, and those of the writes that
// no write has seen, oldest first.
func drawSiblings(t *rapid.T) (all *Cell, unseen []modelWrite) {
	var replicas [3]*Cell
	replica := rapid.IntRange(0, len(replicas)-1)
	for step := range rapid.IntRange(1, 10).Draw(t, "writes") {
		at := replica.Draw(t, "at")
		if rapid.Bool().Draw(t, "repairs") {
			replicas[at] = mergeAny(replicas[at], replicas[replica.Draw(t, "from")])
		}
		m := Mint{Actor: actorOf(2 * at), Time: hlc.Timestamp(100 + step)}
		w := modelWrite{seen: replicas[at].Context().Past, isDPut: rapid.Bool().Draw(t, "has a context")}
		w.Write = Write{Value: fmt.Append(nil, "v", step), Expiry: rapid.Int64Range(0, lastExpiry).Draw(t, "expiry"), Tombstone: rapid.IntRange(0, 3).Draw(t, "deletes") == 0}
		if w.isDPut {
			x := replicas[replica.Draw(t, "context of")].Context()
			w.Context, w.seen, m.Rule = &x, x.Past, Kept
		}
		var err error
		if replicas[at], _, w.dot, err = replicas[at].Put(m, w.Write); err != nil {
			t.Fatal(err)
		}
		unseen = append(slices.DeleteFunc(unseen, func(u modelWrite) bool { return w.seen.Contains(u.dot) }), w)
		all = mergeAny(all, replicas[at])
	}
	return all, unseen
}

// Invariant: no dropped sibling. Plain reads see the last write or, once that is dead, the last live value of DPUT.
func TestValueOfDPutExistsUntilItExpiresOrIsReplaced(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		c, unseen := drawSiblings(t)
		for now := range int64(lastExpiry + 1) {
			var want []byte
			for i, w := range unseen {
				if !w.Tombstone && (w.Expiry == 0 || now < w.Expiry) && (w.isDPut || i == len(unseen)-1) {
					want = w.Value
				}
			}
			s, ok := c.Winner(now)
			if !bytes.Equal(s.Value, want) || ok != (want != nil) {
				t.Fatalf("at %d, GET has %q, want %q", now, s.Value, want)
			}
			if end := c.Summarize().End(); ok != (now < end) {
				t.Fatalf("at %d, the key exists: %v, but SCAN has it end at %d", now, ok, end)
			}
			if later, stays := c.Winner(now + 1); (stays && later.Version != s.Version) != (c.Succession(now) == now+1) {
				t.Fatalf("at %d, GET has %q and then %q, but the succession is at %d", now, s.Value, later.Value, c.Succession(now))
			}
		}
	})
}

// describeString returns what GET and DGET show from a time on.
func describeString(c *Cell, from int64) (text string) {
	for now := from; now <= lastExpiry; now++ {
		var values []string
		for _, s := range c.Siblings(now) {
			values = append(values, fmt.Sprint(string(s.Value), "@", s.Version.Expiry))
		}
		slices.Sort(values)
		winner, _ := c.Winner(now)
		text += fmt.Sprintf("%d: %q of %v\n", now, winner.Value, values)
	}
	return text
}

// Invariant: no dropped sibling. A carried string reads as its source does, whatever the destination held.
func TestCarriedStringReadsLikeItsSource(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		source, _ := drawSiblings(t)
		now := rapid.Int64Range(LongAgo, lastExpiry).Draw(t, "now")
		winner, ok := source.Winner(now)
		w := Write{Value: winner.Value, Siblings: source.Carry(winner, now), Tombstone: !ok}
		if w.Siblings != nil {
			w.Tombstone = false
			if r := codec.Read(w.Siblings.Append(nil)); fmt.Sprint(ReadCarried(&r)) != fmt.Sprint(w.Siblings) || !r.Done() {
				t.Fatalf("%v has changed in its encoding", w.Siblings)
			}
		} else if ok {
			w.Expiry = winner.Version.Expiry
		}
		before := drawDestination(t)
		after, delta, dot, err := before.Put(Mint{Actor: actorOf(0), Time: 1000, Now: now}, w)
		if err != nil {
			t.Fatal(err)
		}
		if got, want := describeString(after, now), describeString(source, now); got != want {
			t.Fatalf("the copy reads\n%swant\n%s", got, want)
		}
		if delta.Versions[0].Dot != dot || after.HasFields() {
			t.Fatalf("the delta begins with %v, not with %v, or fields are left", delta.Versions[0].Dot, dot)
		}
	})
}

// drawDestination returns no key, a string with siblings, a counter or a hash.
func drawDestination(t *rapid.T) (c *Cell) {
	m := Mint{Actor: actorOf(0), Time: 1}
	switch rapid.IntRange(0, 3).Draw(t, "destination") {
	case 1:
		c, _ = drawSiblings(t)
	case 2:
		c, _, _, _ = c.Increment(m, 7)
	case 3:
		c, _, _, _ = c.Edit(m, Edit{Kind: Hash, Changes: []FieldChange{{Name: []byte("old"), Value: []byte("x")}}})
	}
	return c
}

// Invariant: no dropped sibling. So do the fields of a hash, in one write or in several, and on every replica.
func TestCarriedFieldsReadLikeTheirSource(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		var source *Cell
		for step := range rapid.IntRange(1, 12).Draw(t, "writes") {
			change := FieldChange{
				Name: fmt.Append(nil, rapid.IntRange(0, 3).Draw(t, "field")), Value: fmt.Append(nil, "v", step),
				Expiry: rapid.Int64Range(0, lastExpiry).Draw(t, "expiry"), Context: &Context{},
			}
			source, _, _, _ = source.Edit(Mint{Actor: actorOf(step % 3), Time: hlc.Timestamp(1 + step)}, Edit{Kind: Hash, Rule: Kept, Changes: []FieldChange{change}})
		}
		from, _ := source.View(0)
		fields, _ := from.Page(nil, 1<<20)
		copied := drawDestination(t)
		replica, replaces := copied, true
		for page := range slices.Chunk(fields, rapid.IntRange(1, 4).Draw(t, "fields in a page")) {
			next, delta, _, err := copied.Edit(Mint{Actor: actorOf(0), Time: 1000}, Edit{Kind: Hash, Replace: replaces, Changes: page})
			if err != nil {
				t.Fatal(err)
			}
			sent, err := DecodeCell(delta.Bytes())
			if err != nil {
				t.Fatal(err)
			}
			copied, replica, replaces = next, mergeAny(replica, sent), false
		}
		if !bytes.Equal(replica.Bytes(), copied.Bytes()) || len(copied.Missing) > 0 {
			t.Fatalf("the replica differs, or the copy misses the writes %v", copied.Missing)
		}
		for now := range int64(lastExpiry + 1) {
			if got, want := describeFields(copied, now), describeFields(source, now); !reflect.DeepEqual(got, want) {
				t.Fatalf("at %d, the copy has %v, want %v", now, got, want)
			}
		}
	})
}

// describeFields returns what HGET and DGET FIELD show of each field.
func describeFields(c *Cell, now int64) map[string][]string {
	all := map[string][]string{}
	view, _ := c.View(now)
	for name, value := range view.All() {
		var values []string
		for _, s := range view.Siblings(name) {
			values = append(values, fmt.Sprint(string(s.Value), "@", s.Expiry))
		}
		slices.Sort(values)
		all[string(name)] = append(values, string(value))
	}
	return all
}

// Concurrent writes of Redis's commands must not look like a conflict that an application has to merge.
func TestWhatRedisCommandsLeaveNeedsNoMerge(t *testing.T) {
	t.Parallel()
	for name, write := range map[string]func(Mint) *Cell{
		"SET": func(m Mint) *Cell {
			c, _, _, _ := (*Cell)(nil).Put(m, Write{Value: fmt.Append(nil, m.Time)})
			return c
		},
		"INCR": func(m Mint) *Cell {
			c, _, _, _ := (*Cell)(nil).Increment(m, 1)
			return c
		},
		"DPUT of one value": func(m Mint) *Cell {
			m.Rule = Kept
			c, _, _, _ := (*Cell)(nil).Put(m, Write{Value: []byte("same")})
			return c
		},
	} {
		c := mergeAny(write(Mint{Actor: actorOf(0), Time: 1}), write(Mint{Actor: actorOf(2), Time: 2}))
		winner, _ := c.Winner(0)
		if siblings := c.Carry(winner, 0); len(c.Versions) != 2 || siblings.NeedsMerge() {
			t.Errorf("%s: %d versions are carried as %v", name, len(c.Versions), siblings)
		}
	}
}

func TestCarriedSiblingsHaveALimit(t *testing.T) {
	t.Parallel()
	m := Mint{Actor: actorOf(0), Time: 1 << 20, MaxSiblings: 2}
	for n, want := range map[int]error{MaxCarried: nil, MaxCarried + 1: ErrTooManySiblings} {
		siblings := make(Carried, n)
		_, _, _, ofString := (*Cell)(nil).Put(m, Write{Siblings: siblings})
		_, _, _, ofField := (*Cell)(nil).Edit(m, Edit{Kind: Hash, Changes: []FieldChange{{Name: []byte("f"), Value: []byte{}, Siblings: siblings}}})
		if !errors.Is(ofString, want) || !errors.Is(ofField, want) {
			t.Errorf("%d siblings: %v and %v, want %v", n, ofString, ofField, want)
		}
	}
}

// describeCarried returns the siblings as value@expiry, with a ! after those that are kept.
func describeCarried(siblings Carried) string {
	var all []string
	for _, s := range siblings {
		text := fmt.Sprint(string(s.Value), "@", s.Expiry)
		if s.Kept {
			text += "!"
		}
		all = append(all, text)
	}
	return strings.Join(all, " ")
}

func TestWhichSiblingsOfStringAreCarried(t *testing.T) {
	t.Parallel()
	older := func(r Rule, value string) *Cell { return onNode(0, 1).withRule(r).set(nil, value, 0) }
	newer := func(r Rule, value string) *Cell { return onNode(1, 2).withRule(r).set(nil, value, 0) }
	for name, test := range map[string]struct {
		older, newer *Cell
		want         string
		needsMerge   bool
	}{
		"no key":                 {nil, nil, "", false},
		"one DPUT":               {nil, newer(Kept, "a"), "a@0!", false},
		"two values":             {older(Kept, "a"), newer(Reset, "b"), "a@0! b@0", true},
		"one value twice":        {older(Reset, "a"), newer(Reset, "a"), "", false},
		"first by DPUT":          {older(Kept, "a"), newer(Reset, "a"), "a@0!", false},
		"last by DPUT":           {older(Reset, "a"), newer(Kept, "a"), "a@0!", false},
		"two expiries":           {older(Reset, "a"), onNode(1, 2).set(nil, "a", 50), "a@0 a@50", false},
		"hidden hash":            {onNode(0, 1).add(nil, Hash, "f"), newer(Reset, "a"), "", false},
		"union of bits":          {older(BitUnion, "a"), newer(BitUnion, "b"), "", false},
		"union of sketches":      {older(SketchUnion, "a"), newer(SketchUnion, "b"), "", false},
		"bits that a SET hides":  {older(BitUnion, "a"), newer(Reset, "b"), "a@0 b@0", false},
		"under an expired hash":  {older(Reset, "a"), onNode(1, 3).expireHash(onNode(1, 2).add(nil, Hash, "f"), 2), "a@0 @1", false},
		"value that a DEL hides": {older(Reset, "a"), onNode(1, 2).del(nil), "a@0 @1", false},
	} {
		c := mergeAny(test.older, test.newer)
		winner, _ := c.Winner(3)
		if got := c.Carry(winner, 3); describeCarried(got) != test.want || got.NeedsMerge() != test.needsMerge {
			t.Errorf("%s: %q, needs a merge: %v; want %q", name, describeCarried(got), got.NeedsMerge(), test.want)
		}
	}
}

// The caller resolves the siblings, so it is the caller's winner that is carried.
func TestCarryTakesTheWinnerAsItIsGiven(t *testing.T) {
	t.Parallel()
	c := mergeAny(onNode(0, 1).set(nil, "a", 0), onNode(1, 2).set(nil, "b", 0))
	if got := describeCarried(c.Carry(Sibling{&c.Versions[1], []byte("resolved")}, 3)); got != "a@0 resolved@0" {
		t.Errorf("the siblings are %q", got)
	}
	deleted := mergedCells(incrementsOnly(onNode(0, 1).incr(nil)), onNode(1, 2).del(nil), onNode(2, 3).del(nil))
	if got := deleted.Carry(Sibling{}, 4); got != nil {
		t.Errorf("without a winner, tombstones are carried as %q", describeCarried(got))
	}
}

func TestWhichSiblingsOfFieldAreCarried(t *testing.T) {
	t.Parallel()
	carried := func(c *Cell) map[string]string {
		view, _ := c.View(10)
		all := map[string]string{}
		for name, siblings := range view.AllCarried() {
			all[string(name)] = describeCarried(siblings)
		}
		for range view.AllCarried() {
			break // the runtime panics if the iterator goes on
		}
		return all
	}
	var replicas [2]*Cell
	for i, value := range []string{"a", "b"} {
		w, c := onNode(i, int64(1+i)), replicas[i]
		c = w.hset(c, "differs", value, 0)
		c = w.hset(c, "expires", value, 50)
		c = w.hset(c, "same", "a", 0)
		c = w.hset(c, "one has expired", value, int64(5+10*i))
		c = w.hset(c, "both have expired", value, 5)
		replicas[i] = w.hset(c, "only "+value, value, 0)
	}
	want := map[string]string{"differs": "a@0 b@0", "expires": "a@50 b@50"}
	if got := carried(mergedCells(replicas[:]...)); !maps.Equal(got, want) {
		t.Errorf("the hash carries %v, want %v", got, want)
	}
	for _, k := range []Kind{Set, List} {
		other := onNode(1, 2).change(nil, k, FieldChange{Name: []byte("element"), Value: []byte("other")})
		if got := carried(mergeAny(onNode(0, 1).add(nil, k, "element"), other)); len(got) > 0 {
			t.Errorf("the %v carries %v", k, got)
		}
	}
}

// Backups ask this of every key and every field.
func TestCarryAllocatesNothingWithoutSiblings(t *testing.T) {
	str, hash := onNode(0, 1).set(nil, "v", 0), onNode(0, 1).add(nil, Hash, "f")
	winner, _ := str.Winner(2)
	view, _ := hash.View(2)
	if n := testing.AllocsPerRun(10, func() { _, _ = str.Carry(winner, 2), view.CarryOf(&hash.Fields[0]) }); n > 0 {
		t.Errorf("%v allocations", n)
	}
}

func TestCarriedSiblingsExpire(t *testing.T) {
	t.Parallel()
	all := Carried{{Expiry: 0}, {Expiry: 10}, {Expiry: 11}}
	if got := describeCarried(all.Live(10)); got != "@0 @11" {
		t.Errorf("at 10, the live siblings are %q", got)
	}
}

// A version without a value would read as one whose value was dropped.
func TestCarriedSiblingsHaveValues(t *testing.T) {
	t.Parallel()
	c := onNode(0, 1).put(nil, Write{Siblings: make(Carried, 2)})
	if len(c.Versions) != 2 || c.Versions[0].Value == nil || c.Versions[1].Value == nil {
		t.Errorf("two empty siblings become %+v", c.Versions)
	}
}
