package leadership

import (
	"cmp"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/dynaring/dynaring/ring"
)

// Table is the leads that one node has. The zero value has none. Its methods may be called from any goroutine.
type Table struct {
	// slots say of each slot, from the lowest bit on: how many updates are under way, whether the node has the lead,
	// whether it has ever had it, and the time when that last changed.
	slots  [ring.Slots]atomic.Uint64
	open   atomic.Int32 // len(asks)
	forgot atomic.Int64 // leads count only if they are newer

	mu    sync.Mutex
	last  int64 // time of a change; each has its own
	wants []*Want
	asks  []*ask
}

const (
	usesBits = 20
	hasLead  = 1 << usesBits
	hadLead  = hasLead << 1
	timeAt   = usesBits + 2
)

// Who is a node that wants the lead of some slots, and since when, in Unix ms.
type Who struct {
	Node  string
	Since int64
}

func (w Who) before(o Who) bool {
	return cmp.Or(cmp.Compare(w.Since, o.Since), cmp.Compare(w.Node, o.Node)) < 0
}

// Want is an attempt of this node to get the lead of some slots.
type Want struct {
	who   Who
	slots []uint16
	began int64
}

// ask is another node's question for the lead.
type ask struct {
	Want
	give func()
}

func (w *Want) meets(slots []uint16) bool {
	return slices.ContainsFunc(w.slots, func(s uint16) bool { return slices.Contains(slots, s) })
}

// Use begins an update of slots, if the node leads all of them. since is when it got the last of these leads, in Unix ms.
func (t *Table) Use(slots []uint16) (since int64, ok bool) {
	for n, slot := range slots {
		at, ok := t.use(slot)
		if !ok {
			t.End(slots[:n])
			return 0, false
		}
		since = max(since, at)
	}
	return since, true
}

func (t *Table) use(slot uint16) (since int64, ok bool) {
	for s := &t.slots[slot]; ; {
		was := s.Load()
		since = int64(was >> timeAt)
		if was&hasLead == 0 || since <= t.forgot.Load() {
			return 0, false
		}
		if s.CompareAndSwap(was, was+1) {
			return since, true
		}
	}
}

// End ends an update that Use or Take has begun.
func (t *Table) End(slots []uint16) {
	for _, slot := range slots {
		t.slots[slot].Add(^uint64(0))
	}
	if t.open.Load() > 0 {
		t.mu.Lock()
		defer t.settle()
	}
}

// Want begins an attempt to get the lead of slots. All other owners are to be asked after it.
func (t *Table) Want(who Who, slots []uint16, now int64) *Want {
	t.mu.Lock()
	defer t.mu.Unlock()
	w := &Want{who, slots, t.tick(now)}
	t.wants = append(t.wants, w)
	return w
}

// Take ends an attempt. If all others have given the lead, and nobody has got it back since the attempt began, the node
// has it, and an update has begun. Else it has to try again.
func (t *Table) Take(w *Want, given bool, now int64) (ok bool) {
	t.mu.Lock()
	defer t.settle()
	t.wants = slices.DeleteFunc(t.wants, func(o *Want) bool { return o == w })
	if !given || t.forgot.Load() >= w.began || slices.ContainsFunc(w.slots, func(slot uint16) bool {
		s := t.slots[slot].Load()
		return s&hasLead == 0 && int64(s>>timeAt) > w.began
	}) {
		return false
	}
	at := t.tick(now)
	for _, slot := range w.slots {
		if _, has := t.use(slot); !has {
			t.change(slot, at, hasLead|hadLead)
			t.slots[slot].Add(1)
		}
	}
	return true
}

// Ask is another node's question for the lead. give is called once it has it, unless drop is called before: that
// reports whether it was in time.
func (t *Table) Ask(who Who, slots []uint16, now int64, give func()) (drop func() bool) {
	t.mu.Lock()
	defer t.settle()
	a := &ask{Want{who, slots, t.tick(now)}, give}
	t.asks = append(t.asks, a)
	t.open.Store(int32(len(t.asks)))
	return func() bool {
		t.mu.Lock()
		defer t.settle()
		had := len(t.asks)
		t.asks = slices.DeleteFunc(t.asks, func(o *ask) bool { return o == a })
		return len(t.asks) < had
	}
}

// HasLed reports whether the node has ever led one of the slots.
func (t *Table) HasLed(slots []uint16) bool {
	return slices.ContainsFunc(slots, func(slot uint16) bool { return t.slots[slot].Load()&hadLead != 0 })
}

// Forget has the node lead nothing any more: others may have got its leads without asking it.
func (t *Table) Forget(now int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.forgot.Store(t.tick(now))
}

func (t *Table) tick(now int64) int64 {
	t.last = max(t.last+1, now)
	return t.last
}

// change notes since when this node has the lead, or has given it away.
func (t *Table) change(slot uint16, at int64, has uint64) {
	for s := &t.slots[slot]; ; {
		was := s.Load()
		if s.CompareAndSwap(was, uint64(at)<<timeAt|has|was&(hadLead|(hasLead-1))) {
			return
		}
	}
}

// settle gives other nodes the leads that they can have, and unlocks t.mu.
func (t *Table) settle() {
	var given []func()
	t.asks = slices.DeleteFunc(t.asks, func(a *ask) bool {
		if slices.ContainsFunc(t.wants, func(w *Want) bool { return w.who.before(a.who) && w.meets(a.slots) }) {
			return false
		}
		for _, slot := range a.slots { // from now on no further update begins
			t.change(slot, t.tick(0), 0)
		}
		if slices.ContainsFunc(a.slots, func(slot uint16) bool { return t.slots[slot].Load()&(hasLead-1) > 0 }) {
			return false
		}
		given = append(given, a.give)
		return true
	})
	t.open.Store(int32(len(t.asks)))
	t.mu.Unlock()
	for _, give := range given {
		give()
	}
}
