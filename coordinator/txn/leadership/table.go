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
	slots     [ring.Slots]atomic.Uint64
	pending   atomic.Int32 // len(asks)
	revokedAt atomic.Int64 // leads count only if they are newer

	mu       sync.Mutex
	last     int64 // time of a change; each has its own
	claims   []*Want
	requests []*request
}

const (
	activeBits = 20
	isLeader   = 1 << activeBits
	wasLeader  = isLeader << 1
	timeShift  = activeBits + 2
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
	by    Who
	slots []uint16
	began int64
}

// request is another node's question for the lead.
type request struct {
	Want
	grant func()
}

func (w *Want) overlaps(slots []uint16) bool {
	return slices.ContainsFunc(w.slots, func(s uint16) bool { return slices.Contains(slots, s) })
}

// Use begins an update of slots, if the node leads all of them. since is when it got the last of these leads, in Unix ms.
func (t *Table) Use(slots []uint16) (since int64, ok bool) {
	for n, slot := range slots {
		at, ok := t.enterSlot(slot)
		if !ok {
			t.End(slots[:n])
			return 0, false
		}
		since = max(since, at)
	}
	return since, true
}

func (t *Table) enterSlot(slot uint16) (since int64, ok bool) {
	for s := &t.slots[slot]; ; {
		was := s.Load()
		since = int64(was >> timeShift)
		if was&isLeader == 0 || since <= t.revokedAt.Load() {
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
	if t.pending.Load() > 0 {
		t.mu.Lock()
		defer t.grantAndUnlock()
	}
}

// Want begins an attempt to get the lead of slots. All other owners are to be asked after it.
func (t *Table) Want(who Who, slots []uint16, now int64) *Want {
	t.mu.Lock()
	defer t.mu.Unlock()
	w := &Want{who, slots, t.nextTime(now)}
	t.claims = append(t.claims, w)
	return w
}

// Take ends an attempt. If all others have given the lead, and nobody has got it back since the attempt began, the node
// has it, and an update has begun. Else it has to try again.
func (t *Table) Take(w *Want, given bool, now int64) (ok bool) {
	t.mu.Lock()
	defer t.grantAndUnlock()
	t.claims = slices.DeleteFunc(t.claims, func(o *Want) bool { return o == w })
	if !given || t.revokedAt.Load() >= w.began || slices.ContainsFunc(w.slots, func(slot uint16) bool {
		s := t.slots[slot].Load()
		return s&isLeader == 0 && int64(s>>timeShift) > w.began
	}) {
		return false
	}
	at := t.nextTime(now)
	for _, slot := range w.slots {
		if _, has := t.enterSlot(slot); !has {
			t.setState(slot, at, isLeader|wasLeader)
			t.slots[slot].Add(1)
		}
	}
	return true
}

// Ask is another node's question for the lead. give is called once it has it, unless drop is called before: that
// reports whether it was in time.
func (t *Table) Ask(who Who, slots []uint16, now int64, give func()) (drop func() bool) {
	t.mu.Lock()
	defer t.grantAndUnlock()
	a := &request{Want{who, slots, t.nextTime(now)}, give}
	t.requests = append(t.requests, a)
	t.pending.Store(int32(len(t.requests)))
	return func() bool {
		t.mu.Lock()
		defer t.grantAndUnlock()
		had := len(t.requests)
		t.requests = slices.DeleteFunc(t.requests, func(o *request) bool { return o == a })
		return len(t.requests) < had
	}
}

// HasLed reports whether the node has ever led one of the slots.
func (t *Table) HasLed(slots []uint16) bool {
	return slices.ContainsFunc(slots, func(slot uint16) bool { return t.slots[slot].Load()&wasLeader != 0 })
}

// Forget has the node lead nothing any more: others may have got its leads without asking it.
func (t *Table) Forget(now int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.revokedAt.Store(t.nextTime(now))
}

func (t *Table) nextTime(now int64) int64 {
	t.last = max(t.last+1, now)
	return t.last
}

// setState notes since when this node has the lead, or has given it away.
func (t *Table) setState(slot uint16, at int64, has uint64) {
	for s := &t.slots[slot]; ; {
		was := s.Load()
		if s.CompareAndSwap(was, uint64(at)<<timeShift|has|was&(wasLeader|(isLeader-1))) {
			return
		}
	}
}

// grantAndUnlock gives other nodes the leads that they can have, and unlocks t.mu.
func (t *Table) grantAndUnlock() {
	var given []func()
	t.requests = slices.DeleteFunc(t.requests, func(a *request) bool {
		if slices.ContainsFunc(t.claims, func(w *Want) bool { return w.by.before(a.by) && w.overlaps(a.slots) }) {
			return false
		}
		for _, slot := range a.slots { // from now on no further update begins
			t.setState(slot, t.nextTime(0), 0)
		}
		if slices.ContainsFunc(a.slots, func(slot uint16) bool { return t.slots[slot].Load()&(isLeader-1) > 0 }) {
			return false
		}
		given = append(given, a.grant)
		return true
	})
	t.pending.Store(int32(len(t.requests)))
	t.mu.Unlock()
	for _, give := range given {
		give()
	}
}
