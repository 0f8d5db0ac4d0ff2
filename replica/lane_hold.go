package replica

import (
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/dynaring/dynaring/replica/wire"
)

// This file holds a leader's writes while their copies travel: rules 1, 3 and 4 of package commitpoint. They run in a group of
// their own, which stays in memory. The lane stores it once all of them are admitted, and drops it if one never will be.
// lane_park.go has the work that waits meanwhile.

// ErrDropped says that writes have run, and are not stored here. Other nodes may have their copies.
var ErrDropped = errors.New("no other node has admitted the write in time")

// Hold keeps an [UpdateBatch] from being stored until Decide is called. The batch must be on one lane. Its Applied is called
// once the operations have run, while no reader sees their writes.
type Hold struct {
	// Ended is called between Applied and Durable, as they are, when readers see the writes or they are dropped. A batch is
	// also dropped with another one that has run beside it.
	Ended func(isStored bool)
	// Records are stored together with the writes. Applied may set them.
	Records []wire.CommitRecord
	// NoVote is why the replica does not vote for the batch's strict writes, or nil. It is set before Ended is called.
	NoVote error

	group *heldGroup
}

// Decide says whether the writes are to be stored. It is called once, from Applied on, and never blocks.
func (h *Hold) Decide(isAdmitted bool) {
	g := h.group
	if !isAdmitted {
		g.isDoomed.Store(true)
	}
	if g.undecided.Add(-1) == 0 || !isAdmitted {
		g.lane.queue.poke()
	}
}

// heldGroup is a group that waits for the admission of its copies. The lane's turn guards all but its atomics.
type heldGroup struct {
	lane  *lane
	group *group
	works []work
	slots []uint16     // that it writes to
	after []*heldGroup // the earlier groups in those slots, which end first
	began int64        // as in [lane.groupBegan]
	since time.Time

	undecided atomic.Int32
	isDoomed  atomic.Bool
	ended     chan struct{} // is closed once readers see its writes, or it is dropped

	hasEnded   bool
	isOutdated bool // the store has changed beneath it, so its deltas are merged as a follower would
	isPassed   bool // see mustWaitBriefly
}

func (h *heldGroup) mayEnd() bool {
	isOpen := func(earlier *heldGroup) bool { return !earlier.hasEnded }
	return (h.undecided.Load() == 0 || h.isDoomed.Load()) && !slices.ContainsFunc(h.after, isOpen)
}

// holding is a lane's held groups. The lane's turn guards all but its atomics.
type holding struct {
	groups []*heldGroup          // in the order in which they have run
	byRow  map[uint64]*heldGroup // by the hashes of their operations' rows
	spare  []*group

	began    atomic.Int64 // that of the first of groups; 0: there is none
	outdated atomic.Int32 // how many of groups are
}

// maxSpareHeldGroups bounds the memory that a burst of held groups leaves behind.
const maxSpareHeldGroups = 16

func (w *work) isHeld() bool { return w.update != nil && w.update.Hold != nil }

// takeHeld moves the updates that have a Hold out of works.
func (l *lane) takeHeld(works []work) (held []work) {
	for i := range works {
		if !works[i].isHeld() {
			continue
		}
		if held == nil {
			held = l.spareSlice()
		}
		held, works[i] = append(held, works[i]), work{}
	}
	return held
}

// hold runs works as a group, and has their copies sent.
func (l *lane) hold(works []work) {
	h := &heldGroup{lane: l, group: l.groupToHold(), began: l.r.now(), since: time.Now(), ended: make(chan struct{})}
	l.groupBegan.Store(h.began) // before the group reads the clock: see [Replica.GroupBegan]
	defer l.groupBegan.Store(0)
	h.group.begin()
	l.runWorks(h.group, works)
	h.works = slices.DeleteFunc(works, func(w work) bool { return w.update == nil }) // these wait, or are refused
	for u := range updates(h.works) {
		if slot := u.Key.Slot; u.Delta.Cell() != nil && l.r.lastHeld[slot].Load() != h {
			h.slots = append(h.slots, slot)
			if earlier := l.r.lastHeld[slot].Swap(h); earlier != nil {
				h.after = append(h.after, earlier)
			}
		}
	}
	h.undecided.Store(int32(len(h.works)) + 1) // so that no Decide pokes the lane while it is here
	for i := range h.works {
		h.works[i].update.Hold.group = h
		h.works[i].applied()
	}
	if h.undecided.Add(-1); h.mayEnd() {
		l.endHeld(h)
		return
	}
	s := &l.holding
	for row := range h.rows {
		s.byRow[row] = h
	}
	s.groups = append(s.groups, h)
	s.began.Store(s.groups[0].began)
}

// rows yields the hashes of the rows that the group's operations have used.
func (h *heldGroup) rows(yield func(uint64) bool) {
	for i := range h.works {
		for w, n := &h.works[i], 0; n < w.ops; n++ {
			if !yield(w.update.Ops[w.at(n)].row.Hash) {
				return
			}
		}
	}
}

func (l *lane) groupToHold() *group {
	s := &l.holding
	if len(s.spare) == 0 {
		g := newGroup(l.r, l.group.tree)
		g.votes = l.group.votes
		return &g
	}
	g := s.spare[len(s.spare)-1]
	s.spare = s.spare[:len(s.spare)-1]
	return g
}

// endDecided ends the held groups that are decided, and reports whether there were any.
func (l *lane) endDecided() (any bool) {
	s := &l.holding
	for _, h := range s.groups {
		if !h.mayEnd() {
			continue
		}
		for row := range h.rows {
			delete(s.byRow, row)
		}
		l.endHeld(h)
		any = true
	}
	if !any {
		return false
	}
	if s.groups = slices.DeleteFunc(s.groups, func(h *heldGroup) bool { return h.hasEnded }); len(s.groups) > 0 {
		s.began.Store(s.groups[0].began)
	} else {
		s.began.Store(0)
	}
	return true
}

// endHeld stores a held group, or drops it.
func (l *lane) endHeld(h *heldGroup) {
	g, err := h.group, error(nil)
	l.counts.groups.Add(1)
	switch {
	case h.isDoomed.Load():
		err = ErrDropped
	case h.isOutdated:
		err = h.mergeAgain()
	default:
		g.logOwnVotes(h.works)
	}
	if err == nil {
		h.addRecords()
		err = l.commit(g, h.works, func() { h.report(true) })
	} else {
		g.publish(false)
	}
	if err != nil {
		l.drop(h, err)
	}
	if g.reset(); len(l.holding.spare) < maxSpareHeldGroups {
		l.holding.spare = append(l.holding.spare, g)
	}
	h.group, h.works, h.after = nil, nil, nil
}

// mergeAgain replaces the group's rows by the merge of its deltas with what the store has now.
func (h *heldGroup) mergeAgain() error {
	g := h.group
	g.publish(false)
	g.reset()
	g.begin()
	for i := range h.works {
		for u := range updates(h.works[i : i+1]) {
			if u.Delta.Cell() == nil {
				continue
			}
			own := *u // a copy: the caller reads the outcome meanwhile
			g.clientID = u.By
			if err := g.mergeOwnAndVote(&own, &h.works[i].update.Hold.NoVote); err != nil {
				return err
			}
		}
	}
	return nil
}

// addRecords goes on without a record that does not fit: the writes are committed, and their admitter has a record too.
func (h *heldGroup) addRecords() {
	for i := range h.works {
		for _, record := range h.works[i].update.Hold.Records {
			_ = (&CommitRecordBatch{CommitRecord: record, size: wire.ApplySize(record.Cells)}).run(h.group, 0)
		}
	}
}

func (l *lane) drop(h *heldGroup, why error) {
	h.retireDots()
	h.report(false)
	for i := range h.works {
		h.works[i].finished(why)
	}
	l.recycle(h.works)
}

// retireDots keeps the group's dots from being minted again, since another node may have them (invariant: unique dots).
func (h *heldGroup) retireDots() {
	for _, slot := range h.slots {
		h.lane.r.store.RetireIncarnation(slot)
	}
}

// report tells the callers that the group has ended, and only then the readers: after a drop they have to find the epoch ended.
func (h *heldGroup) report(isStored bool) {
	for i := range h.works {
		h.works[i].update.Hold.Ended(isStored)
	}
	for _, slot := range h.slots {
		h.lane.r.lastHeld[slot].CompareAndSwap(h, nil)
	}
	if h.hasEnded = true; h.isOutdated {
		h.lane.holding.outdated.Add(-1)
	}
	close(h.ended)
}

// noteChanges comes before another group is stored. A head stands for the rows of its fields.
func (s *holding) noteChanges(g *group) {
	for i := 0; i < len(g.pending) && len(s.groups) > 0 && g.dirty > 0; i++ {
		p := &g.pending[i]
		if h := s.byRow[p.key.Hash]; h != nil && (p.dirty || p.cell.IsHead()) {
			s.outdate(h)
		}
	}
}

// outdateAll comes before the store may change outside of a group.
func (s *holding) outdateAll() {
	for _, h := range s.groups {
		s.outdate(h)
	}
}

func (s *holding) outdate(h *heldGroup) {
	if !h.isOutdated {
		h.isOutdated = true
		s.outdated.Add(1)
	}
}

// dropAllHeld is called by a lane that stops.
func (l *lane) dropAllHeld() {
	for _, h := range l.holding.groups {
		h.isDoomed.Store(true)
	}
	l.endDecided()
}

// Held returns a channel that is closed once the writes to a slot that are held now are stored or dropped; nil: there are none.
func (r *Replica) Held(slot uint16) <-chan struct{} {
	if h := r.lastHeld[slot].Load(); h != nil {
		return h.ended
	}
	return nil
}

// AwaitHeld waits for Held. It must not be called on a lane.
func (r *Replica) AwaitHeld(slots ...uint16) {
	for _, slot := range slots {
		if ended := r.Held(slot); ended != nil {
			<-ended
		}
	}
}

// MayShowHeld reports whether repair may have brought some of a slot's held writes, and not the others.
func (r *Replica) MayShowHeld(slot uint16) bool {
	h := r.lastHeld[slot].Load()
	return h != nil && h.lane.holding.outdated.Load() > 0
}
