package version

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/dynaring/dynaring/storage/version/hlc"
)

// twice is a key on two replicas that get the same writes: one stores it whole, and the other
// splits it whenever it can.
type twice struct {
	whole *Cell
	cut   splitCell
}

// ready returns what the second replica runs a change on (replica.CellTx).
func (s *twice) ready(p Projection, now int64, e *Edit, seen *Context) *Cell {
	c := s.cut.head
	if !c.IsHead() {
		return c
	}
	if c = headOf(c).With(s.cut.some(p.Fields())).Cell(); c.VisibleCountUnknown(now) || headOf(c).NeedsAll(now, e, seen) {
		return s.cut.whole()
	}
	return c
}

// reader returns what a reader of a projection gets.
func (s *twice) reader(p Projection, now int64) *Cell {
	c := s.cut.head
	if !c.IsHead() {
		return c
	}
	if c.VisibleCountUnknown(now) {
		return s.cut.whole()
	}
	return headOf(c).With(s.cut.some(p.Fields())).Cell()
}

type twiceWorld struct {
	*rapid.T
	replicas []twice
	network  []*Cell
	now      int64
	time     hlc.Timestamp
	seen     []Context
	numbers  []*Cell
	log      []string
	upgraded bool
}

func (w *twiceWorld) one(name string, n int) int { return rapid.IntRange(0, n-1).Draw(w.T, name) }

func (w *twiceWorld) fail(format string, args ...any) {
	w.Fatalf("%s\n%s", strings.Join(w.log, "\n"), fmt.Sprintf(format, args...))
}

func (w *twiceWorld) mint(i int) Mint {
	w.time = max(w.time+1, hlc.TimestampAt(w.now))
	return Mint{Actor: actorOf(i), Time: w.time, Now: w.now}
}

func (w *twiceWorld) write(i int) {
	r, m := &w.replicas[i], w.mint(i)
	var next, delta, cutNext, cutDelta *Cell
	var err, cutErr error
	if do := w.one("write", 12); do < 2 {
		put := Write{Tombstone: do == 0, Value: []byte("1")}
		if len(w.seen) > 0 && w.one("context", 2) == 0 {
			n := w.one("seen", len(w.seen))
			put.Context = &w.seen[n]
			if put.Tombstone && w.one("numbers", 3) > 0 {
				put.CounterFields = w.numbers[n]
				if w.one("old", 2) == 0 {
					m.Time = put.Context.Past.Latest() + 1
				}
			}
		}
		next, delta, _, err = asCells(r.whole.Put(m, put))
		cutNext, cutDelta, _, cutErr = asCells(r.ready(Projection{Head: true}, w.now, nil, put.Context).Put(m, put))
		w.log = append(w.log, fmt.Sprintf("%d at %d: put %+v", i, w.now, put))
	} else {
		e := Edit{Kind: named[w.one("kind", len(named))], Replace: do == 2}
		if v, ok := r.whole.View(w.now); ok && w.one("other kind", 8) > 0 {
			e.Kind = v.Kind
		}
		p := Projection{Kind: e.Kind}
		for _, name := range someFields {
			c := FieldChange{Name: []byte(name)}
			switch w.one("field", 7) {
			case 0:
				c.Value = []byte("5")
			case 1:
			case 2:
				c.Add, c.By = e.Kind != Set, 1
			default:
				continue
			}
			if e.Kind == Hash && !c.Add && w.one("field expires", 3) > 0 {
				c = drawChange(w.T, name, "5", w.now)
			}
			e.Changes, p.Names = append(e.Changes, c), append(p.Names, c.Name)
		}
		if w.one("expires", 8) == 0 {
			e.Expires, e.Expiry = true, int64(w.one("end", 3))*30_000
		}
		if removal := expiredRemoval(r.whole, w.now); len(removal.Changes) > 0 && w.one("removes expired", 2) == 0 {
			e, p = removal, Projection{Kind: Hash, Names: slices.Collect(r.whole.ExpiredFields(w.now))}
		}
		if len(e.Changes) == 0 {
			p.Head = true
		}
		w.upgraded = w.upgraded || w.one("upgrade", 3) == 0
		e.ExpiryIsFinal = !e.OnlyExpired && w.one("final", 2) == 0
		next, delta, _, err = asCells(editor(w.upgraded)(r.whole, m, e))
		cutNext, cutDelta, _, cutErr = asCells(editor(w.upgraded)(r.ready(p, w.now, &e, nil), m, e))
		w.log = append(w.log, fmt.Sprintf("%d at %d: %+v", i, w.now, e))
		if e.OnlyExpired {
			w.checkRemoval(r.whole, next)
		}
	}
	if err != nil || cutErr != nil {
		w.fail("%v, %v", err, cutErr)
	}
	if delta == next { // it is the whole cell
		if again := mergeAny(r.whole, cutDelta); !bytes.Equal(again.Bytes(), next.Bytes()) {
			w.fail("the write makes\n%+v %+v, not\n%+v %+v", again, again.Collection, next, next.Collection)
		}
		if w.one("sent", 2) == 0 {
			delta = cutDelta
		}
	} else if !bytes.Equal(delta.Bytes(), cutDelta.Bytes()) {
		w.fail("the write is\n%+v %+v, not\n%+v %+v", cutDelta, cutDelta.Collection, delta, delta.Collection)
	}
	r.whole = next
	r.cut.store(cutNext)
	w.network = append(w.network, delta)
	w.check(r)
}

func (w *twiceWorld) check(r *twice) {
	if got := r.cut.whole(); !bytes.Equal(got.Bytes(), r.whole.Bytes()) {
		w.fail("the whole is\n%+v %+v, and should be\n%+v %+v", got, got.Collection, r.whole, r.whole.Collection)
	}
	if r.cut.head.Digest() != r.whole.Digest() {
		w.fail("the digests differ")
	}
	if h := r.cut.head; h.IsHead() {
		same := h.dead == r.whole.dead && h.counters == r.whole.counters && h.bytes == r.whole.bytes &&
			h.FieldExpiries() == r.whole.FieldExpiries()
		for k := Hash; k < knownKinds; k++ {
			same = same && h.of(k).fields == r.whole.of(k).fields
		}
		if d, err := DecodeCell(h.Bytes()); !same || err != nil || d.Digest() != h.Digest() || d.FieldExpiries() != h.FieldExpiries() {
			w.fail("%v: the head counts\n%+v, and should\n%+v", err, h.Collection, r.whole.Collection)
		}
	}
	for _, later := range []int64{0, 5_000, 15_000} {
		w.checkLength(r, w.now+later)
	}
}

// checkLength checks that the head, the head with all fields loaded and the whole cell agree on the
// length of the collection, and on whether it exists.
func (w *twiceWorld) checkLength(r *twice, now int64) {
	readHash(w.T, r.whole, now)
	v, ok := r.whole.View(now)
	h := r.cut.head
	if !h.IsHead() || h.VisibleCountUnknown(now) {
		return
	}
	for _, c := range []*Cell{r.cut.counted(now), headOf(h).With(r.cut.some(r.whole.Fields)).Cell()} {
		if u, exists := c.View(now); ok != exists || u.Len() != v.Len() || u.Kind != v.Kind {
			w.fail("at %d there are %d of kind %v, %v, not %d of kind %v, %v", now, u.Len(), u.Kind, exists, v.Len(), v.Kind, ok)
		}
	}
	for _, c := range []*Cell{h, h.Summarize().Cell(), r.whole.Summarize().Cell()} {
		if _, exists := c.View(now); ok != exists || c.End() > now != (r.whole.End() > now) {
			w.fail("at %d it exists: %t, and ends at %d; want %t and %d", now, exists, c.End(), ok, r.whole.End())
		}
	}
}

// read reads a field at a replica that has split the collection, and asks another one. The read
// repair loses nothing.
func (w *twiceWorld) read() {
	a, b := &w.replicas[w.one("at", len(w.replicas))], &w.replicas[w.one("asks", len(w.replicas))]
	v, ok := a.whole.View(w.now)
	if !ok {
		return
	}
	p := Projection{Kind: v.Kind, Names: [][]byte{[]byte(rapid.SampledFrom(someFields).Draw(w.T, "name"))}}
	read := mergeAny(a.reader(p, w.now), p.of(b.reader(p, w.now)))
	both := mergeAny(a.whole, b.whole)
	want, _ := both.View(w.now)
	got, _ := read.View(w.now)
	if want.Kind == v.Kind && got.Kind == v.Kind {
		x, found := want.Get(p.Names[0])
		y, exists := got.Get(p.Names[0])
		if found != exists || !bytes.Equal(x, y) {
			w.fail("%d reads %q in %q, %v, should be %q, %v\n%+v %+v\n%+v %+v", w.now, y, p.Names[0], exists, x, found, a.whole, a.whole.Collection, b.whole, b.whole.Collection)
		}
	}
	if sent := p.of(read); !bytes.Equal(mergeAny(both, sent).Bytes(), both.Bytes()) {
		w.fail("a repair changes\n%+v %+v to\n%+v %+v", both, both.Collection, mergeAny(both, sent), mergeAny(both, sent).Collection)
	}
}

// Whatever is done to a collection, a replica that has split it behaves as one that has not.
func TestSplitMatchesWhole(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w := &twiceWorld{T: t, replicas: make([]twice, rapid.IntRange(1, 3).Draw(t, "replicas")), now: 1}
		for range rapid.IntRange(0, 25).Draw(t, "steps") {
			i := w.one("at", len(w.replicas))
			switch do := w.one("do", 13); {
			case do < 6:
				w.write(i)
			case do < 9 && len(w.network) > 0:
				n := w.one("message", len(w.network))
				d := w.network[n]
				w.log = append(w.log, fmt.Sprintf("%d gets %d", i, n))
				w.replicas[i].whole = mergeAny(w.replicas[i].whole, d).State()
				w.replicas[i].cut.merge(d)
				w.check(&w.replicas[i])
			case do == 9:
				w.log = append(w.log, fmt.Sprintf("%d sends %d", i, len(w.network)))
				w.network = append(w.network, w.replicas[i].whole)
				w.seen = append(w.seen, w.replicas[i].whole.Context())
				w.numbers = append(w.numbers, w.replicas[i].whole.CounterFields())
			case do == 10 && len(w.network) > 1 && w.one("later", 2) == 0:
				a, b := w.one("message", len(w.network)), w.one("message", len(w.network))
				w.log = append(w.log, fmt.Sprintf("%d and %d go together as %d", a, b, len(w.network)))
				w.network = append(w.network, mergeAny(w.network[a], w.network[b]))
			case do == 10:
				w.now += int64(1+w.one("later", 3)) * 7_000
			case do == 11:
				w.read()
			default:
				same := func(r twice) bool { return r.whole.Digest() == w.replicas[0].whole.Digest() }
				if len(w.network) == 0 || !slices.ContainsFunc(w.replicas, func(r twice) bool { return !same(r) }) {
					w.log, w.network, w.seen, w.numbers = append(w.log, fmt.Sprintf("dead ones go at %d", w.now)), nil, nil, nil
					for i := range w.replicas {
						r := &w.replicas[i]
						r.whole = r.whole.WithoutDead(w.now)
						r.cut.store(r.cut.whole().WithoutDead(w.now))
						w.check(r)
					}
				}
			}
		}
		w.checkMergeLaws()
	})
}
