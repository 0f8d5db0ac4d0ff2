package version

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/dynaring/dynaring/storage/version/hlc"
	"github.com/dynaring/dynaring/storage/version/vclock"
)

// countEffect is what a write does to the number in a field: it sets it, removes it, or adds to it.
// Adding to a missing number has two effects, as it sets the number to 0 first.
type countEffect struct {
	effectID
	life    int   // the hash's generation in which it was written
	amount  int64 // that is set or added
	removes bool
	time    hlc.Timestamp
	seen    map[effectID]bool // by the writer; only of an effect that sets or removes
}

type effectID struct {
	dot  vclock.Dot
	adds bool
}

// countHistory is all that a replica or a message knows of the number.
type countHistory map[effectID]*countEffect

func (h countHistory) note(e countEffect) { h[e.effectID] = &e }

func (h countHistory) with(others countHistory) countHistory {
	all := countHistory{}
	maps.Copy(all, h)
	maps.Copy(all, others)
	return all
}

func (h countHistory) includes(other countHistory) bool { return len(h.with(other)) == len(h) }

// seen returns every effect in the history, and those that their writers had seen.
func (h countHistory) seen() map[effectID]bool {
	all := map[effectID]bool{}
	for id, e := range h {
		all[id] = true
		maps.Copy(all, e.seen)
	}
	return all
}

// latest returns the values and removals of a generation that nobody has replaced.
func (h countHistory) latest(life int) countHistory {
	latest := maps.Clone(h)
	for _, e := range h {
		for id := range e.seen {
			delete(latest, id)
		}
	}
	maps.DeleteFunc(latest, func(id effectID, e *countEffect) bool { return id.adds || e.life != life })
	return latest
}

// number returns what the hash must show in a generation: the newest value, plus every
// increment that neither that value's writer nor any remover had seen.
func (h countHistory) number(life int) (n int64, exists bool) {
	latest := h.latest(life)
	var newest *countEffect
	for _, e := range latest {
		if !e.removes && (newest == nil || e.time > newest.time) {
			newest = e
		}
	}
	if newest != nil {
		n, exists = newest.amount, true
	}
	for id, e := range h {
		counts := id.adds && e.life == life
		for _, o := range latest {
			counts = counts && !((o == newest || o.removes) && o.seen[id])
		}
		if counts {
			n, exists = n+e.amount, true
		}
	}
	return n, exists
}

// countCopy is the hash as a replica or a message has it, and what the model says of it.
type countCopy struct {
	cell    *Cell
	history countHistory
}

func (c countCopy) merge(d countCopy) countCopy {
	return countCopy{mergeAny(c.cell, d.cell).State(), c.history.with(d.history)}
}

// countRead is what a client has read at a replica, and may send along with a later write.
type countRead struct {
	key, field Context
	numbers    *Cell
	history    countHistory
}

// countWorld is a hash at three replicas that increment one of its fields. It goes through
// several generations.
type countWorld struct {
	*rapid.T
	replicas    [3]countCopy
	highest     [3]uint64 // counter of each replica's dots
	network     []countCopy
	reads       []countRead
	life, lives int
	now, end    int64 // Unix ms; the last generation never expires
	writes      int
	log         []string
}

func (w *countWorld) one(name string, n int) int { return rapid.IntRange(0, n-1).Draw(w.T, name) }

func (w *countWorld) isLast() bool { return w.life == w.lives-1 }

func (w *countWorld) note(format string, args ...any) {
	w.log = append(w.log, fmt.Sprintf(format, args...))
}

func (w *countWorld) fail(format string, args ...any) {
	w.Fatalf("%s\n%s", strings.Join(w.log, "\n"), fmt.Sprintf(format, args...))
}

// check fails unless a copy shows the number that the model expects.
func (w *countWorld) check(c countCopy) {
	v, _ := c.cell.View(w.now)
	value, ok := v.Get([]byte("n"))
	want, exists := c.history.number(w.life)
	if got, _ := strconv.ParseInt(string(value), 10, 64); ok != exists || got != want {
		w.fail("at %d the number is %q, %v, and should be %d, %v\n%+v", w.now, value, ok, want, exists, c.cell.Collection)
	}
}

func (w *countWorld) mint(i int) Mint {
	w.now++
	w.writes++
	return Mint{Actor: actorOf(i), Time: hlc.TimestampAt(w.now) + hlc.Timestamp(w.writes), Now: w.now, Floor: w.highest[i]}
}

// edit changes the hash at a replica. A change of the number must be the first one. read is what its
// writer had seen of the number; nil: everything at the replica.
func (w *countWorld) edit(i int, e Edit, read *countRead) {
	r, m := w.replicas[i], w.mint(i)
	seen := map[effectID]bool{}
	// A write to an absent hash replaces everything, unless the hash keeps removals: then it is a write like any other.
	e.Kind = Hash
	if _, alive := r.cell.View(w.now); read == nil || !alive && !r.cell.keepsInvisible(&e, w.now) {
		seen = r.history.seen()
	}
	if read != nil {
		maps.Copy(seen, read.history.seen())
	}
	next, delta, dot, err := r.cell.editInFormat5(m, e)
	if err != nil {
		w.fail("%v", err)
	}
	w.note("replica %d writes %v at %d: %+v", i, dot, w.now, e)
	made := countHistory{}
	sets := countEffect{effectID: effectID{dot: dot}, life: w.life, time: m.Time, seen: seen}
	switch c := e.Changes[0]; {
	case string(c.Name) != "n":
	case c.Add:
		if _, exists := r.history.number(w.life); !exists {
			made.note(sets)
		}
		made.note(countEffect{effectID: effectID{dot, true}, life: w.life, amount: c.By})
		for id, earlier := range r.history { // the replica sends the sum of all its increments in this generation
			if id.adds && id.dot.Actor == dot.Actor && earlier.life == w.life {
				made[id] = earlier
			}
		}
	default:
		sets.amount, _ = strconv.ParseInt(string(c.Value), 10, 64)
		sets.removes = c.Value == nil
		made.note(sets)
	}
	w.written(i, next, countCopy{delta.Cell(), made}, dot)
}

// delete removes the whole hash at a replica, or what a client has read of it.
func (w *countWorld) delete(i int, read *countRead) {
	r, m := w.replicas[i], w.mint(i)
	seen, deletion := r.history.seen(), Write{Tombstone: true}
	if read != nil {
		seen, deletion.Context, deletion.CounterFields = read.history.seen(), &read.key, read.numbers
		if w.one("dated back", 2) == 0 { // as that of a RENAME is
			m.Time = read.key.Past.Latest() + 1
		}
	}
	next, delta, dot, err := r.cell.Put(m, deletion)
	if err != nil {
		w.fail("%v", err)
	}
	w.note("replica %d deletes the hash with %v at %d: %+v", i, dot, w.now, deletion)
	made := countHistory{}
	made.note(countEffect{effectID: effectID{dot: dot}, life: w.life, removes: true, seen: seen})
	w.written(i, next, countCopy{delta.Cell(), made}, dot)
}

// written stores a write at its replica, sends it to the network, and has a client read the result.
func (w *countWorld) written(i int, next *Cell, sent countCopy, dot vclock.Dot) {
	r := &w.replicas[i]
	*r = countCopy{next, r.history.with(sent.history)}
	if sent.cell == next { // it is the whole hash
		sent.history = r.history
	}
	w.highest[i] = dot.Counter
	w.network = append(w.network, sent)
	w.reads = append(w.reads, countRead{next.Context(), next.FieldContext(Hash, []byte("n")), next.CounterFields(), r.history})
	w.check(*r)
}

// read returns something that a client has read; nil: it has read nothing.
func (w *countWorld) read() *countRead {
	if len(w.reads) == 0 || w.one("context", 3) == 0 {
		return nil
	}
	return &w.reads[w.one("read", len(w.reads))]
}

// change sets, removes or adds to the number at a replica.
func (w *countWorld) change(i int) {
	n, replace := FieldChange{Name: []byte("n")}, false
	switch do := w.one("change", 6); do {
	case 0:
		n.Value = []byte("100")
	case 1: // without a value, the number is removed
	case 2:
		replace = w.isLast() // of the whole hash; this would remove its expiry too
	default:
		n.Add, n.By = true, int64(do)
	}
	// A hash without fields is deleted, and its expiry with it. Only the last generation may
	// end like that.
	keeps := !w.isLast() || w.one("another field", 2) == 0
	var read *countRead
	if !n.Add && !replace && (keeps || n.Value != nil) {
		read = w.read()
	}
	// The replica must have everything that the client has read. The model leaves out the other case: what a
	// replica knows only from a client is missing from the contexts that it returns for the whole hash.
	if read != nil && w.replicas[i].history.includes(read.history) {
		n.Context = &read.field
	} else {
		read = nil
	}
	e := Edit{Changes: []FieldChange{n}, Replace: replace}
	if keeps {
		e.Changes = append(e.Changes, anotherField)
	}
	w.edit(i, e, read)
}

var anotherField = FieldChange{Name: []byte("other"), Value: []byte("x")}

// step has a replica write, merge what another one has, or receive a message.
func (w *countWorld) step() {
	i := w.one("replica", len(w.replicas))
	r := &w.replicas[i]
	switch do := w.one("do", 12); {
	case do < 6:
		w.change(i)
	case do == 6:
		if w.isLast() { // a delete would remove the expiry of an earlier generation
			w.delete(i, w.read())
		}
	case do < 9:
		from := w.one("from", len(w.replicas))
		w.note("replica %d merges replica %d", i, from)
		*r = r.merge(w.replicas[from])
	case len(w.network) > 0:
		n := w.one("message", len(w.network))
		w.note("replica %d receives message %d of %d", i, n, len(w.network))
		*r = r.merge(w.network[n])
	}
	w.check(*r)
	if w.one("collect", 10) == 0 {
		w.collect()
		w.check(*r)
	}
}

// begin starts a generation. All replicas receive it before they write.
func (w *countWorld) begin() {
	e := Edit{Changes: []FieldChange{anotherField}}
	if !w.isLast() {
		w.end = w.now + 1_000
		e.Expires, e.Expiry = true, w.end
	}
	w.edit(0, e, nil)
	for i := 1; i < len(w.replicas); i++ {
		first := w.network[len(w.network)-1]
		if w.one("whole", 2) == 0 {
			first = w.replicas[0]
		}
		w.replicas[i] = w.replicas[i].merge(first)
	}
}

// expire waits for the end of a generation, and sometimes for longer than expiryMargin after
// it.
func (w *countWorld) expire() {
	w.now = w.end + int64(w.one("later", 3))*7_000
	if w.one("collect", 2) == 0 {
		w.collect()
	}
}

// everything returns the merge of all replicas and messages.
func (w *countWorld) everything() (all countCopy) {
	for _, c := range slices.Concat(w.replicas[:], w.network) {
		all = all.merge(c)
	}
	return all
}

// collect gives all replicas everything, and then removes what is dead.
func (w *countWorld) collect() {
	all := w.everything()
	all.cell = all.cell.WithoutDead(w.now)
	for i := range w.replicas {
		w.replicas[i] = all
	}
	w.network, w.reads = nil, nil
	w.note("all replicas are the same at %d, and collect what is dead", w.now)
}

// checkMerges merges messages at random: a split copy must stay equal to a whole one. Once it
// has everything, it must equal want, which was merged in another order.
func (w *countWorld) checkMerges(want *Cell) {
	var whole *Cell
	stored := splitCell{}
	for range w.network {
		d := w.network[w.one("cell", len(w.network))].cell
		whole = mergeAny(whole, d).State()
		stored.merge(d)
		if !bytes.Equal(stored.whole().Bytes(), whole.Bytes()) || stored.head.Digest() != whole.Digest() {
			w.fail("cut it is\n%+v, whole\n%+v", stored.whole().Collection, whole.Collection)
		}
	}
	for _, c := range slices.Backward(slices.Concat(w.replicas[:], w.network)) {
		whole = mergeAny(c.cell, whole).State()
	}
	if !bytes.Equal(whole.Bytes(), want.Bytes()) {
		w.fail("in another order it is\n%+v, not\n%+v", whole.Collection, want.Collection)
	}
}

// Replicas increment a field of a hash that goes through several generations. Whatever they
// miss or receive late, each shows exactly the increments of the present generation that it
// knows.
func TestCountersAcrossGenerations(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w := &countWorld{T: t, now: 1_000}
		w.lives = 1 + w.one("lives", 4)
		for w.life = range w.lives {
			if w.life > 0 {
				w.expire()
			}
			w.begin()
			for range w.one("steps", 12) {
				w.step()
			}
		}
		all := w.everything()
		w.check(all)
		w.checkMerges(all.cell)
	})
}

// A write whose context has not seen a removal leaves that removal standing, also in an empty hash. So the
// removed increments stay gone when a concurrent value wins.
func TestRemovalOutlastsAWriteThatHasNotSeenIt(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w := &countWorld{T: t, now: 1_000, lives: 1}
		w.begin()
		n, hundred, read := []byte("n"), []byte("100"), w.reads[0]
		w.edit(0, Edit{Changes: []FieldChange{{Name: n, Add: true, By: 6}}}, nil)
		w.edit(0, Edit{Changes: []FieldChange{{Name: n}}, Replace: true}, nil)
		w.edit(0, Edit{Changes: []FieldChange{{Name: n, Value: hundred, Context: &read.field}}}, &read)
		w.edit(2, Edit{Changes: []FieldChange{{Name: n, Value: hundred}}}, nil)
		all := w.everything()
		if got, _ := all.history.number(w.life); got != 100 {
			w.fail("the model has %d", got)
		}
		w.check(all)
	})
}
