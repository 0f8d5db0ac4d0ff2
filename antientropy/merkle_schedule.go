package antientropy

import (
	"cmp"
	"slices"
	"time"

	"github.com/dynaring/dynaring/replica/merkle"
)

// When slots are compared.
const (
	// quietPeriod is how long a changed slot must be quiet before it is compared. Earlier
	// differences are mostly writes in flight.
	quietPeriod = time.Second
	// busyCompareEvery is the least time between two comparisons of a slot whose block is not
	// quiet. Under steady load most slots are quiet for a moment every few seconds.
	busyCompareEvery = 5 * time.Second
	// maxCompareDelay is how long a slot that is never quiet goes without comparison.
	maxCompareDelay = 30 * time.Second
	// retryPair is the least time between two comparisons of a slot with one peer.
	retryPair = time.Second
	// fullEvery is how often all slots are compared, even those that seem to be in sync.
	fullEvery = 5 * time.Minute
	// backoffMin and backoffMax bound the pause after a round that failed.
	backoffMin = 250 * time.Millisecond
	backoffMax = 10 * time.Second
	// maxRoundSlots bounds what one round compares.
	maxRoundSlots = 4096
)

// never is earlier than every time that a schedule knows.
const never = time.Duration(-1 << 62)

// visibilityLag is how long after its own timestamp a change may become visible.
const visibilityLag = 100 * time.Millisecond

// changes reports when slots last changed on this node. Like all times of a schedule, these are
// in the node's uptime; 0 means not since its start. *replica.Replica implements it.
type changes interface {
	Slot(slot uint16) merkle.SlotState
	// Changed returns a time since which none of these slots has changed.
	Changed(first, last uint16) time.Duration
}

// schedule decides which slots to compare with which peer next. For every slot that this node
// shares with a peer, it records when the two were last known to be in sync. It is pure: the
// caller passes in the time.
type schedule struct {
	self  string
	plans map[string]*peerPlan
	// stale: something happened since the last scan that may make a slot due.
	stale bool
}

// round is a set of slots to compare with one peer. A slot that is found equal counts as in
// sync as of the round's start.
type round struct {
	peer  string
	slots []uint16
	start time.Duration
}

func newSchedule(self string) *schedule { return &schedule{self: self, plans: map[string]*peerPlan{}} }

// setShared sets the sorted slots that are shared with each peer. Slots that stay keep their
// state; new ones are due at once.
func (s *schedule) setShared(now time.Duration, shared map[string][]uint16) {
	for name := range s.plans {
		if len(shared[name]) == 0 {
			delete(s.plans, name)
		}
	}
	for name, slots := range shared {
		if len(slots) == 0 {
			continue
		}
		p := s.plans[name]
		if p == nil {
			p = &peerPlan{created: now, since: now, fullDue: now, fullySynced: never, retryAt: never, began: never}
			s.plans[name] = p
		}
		old := p.pairs
		p.pairs, p.due = make([]pair, len(slots)), nil
		for i, slot := range slots {
			for len(old) > 0 && old[0].slot < slot {
				old = old[1:]
			}
			if len(old) > 0 && old[0].slot == slot {
				p.pairs[i] = old[0]
			} else {
				p.pairs[i] = pair{slot: slot, synced: never, compared: never, dueAt: never, dirty: never}
			}
		}
		p.buildBlocks()
		if p.from = 0; s.self > name {
			// The peer runs the same comparison. One of the two nodes begins in the middle of
			// the slots, so that they do not do the same work at the same time.
			p.from = len(p.blocks) / 2
		}
	}
	s.stale = true
}

// setPeerUp records whether a peer is reachable. All slots are compared with a peer that comes
// back: it may have missed writes, or lost its disk.
func (s *schedule) setPeerUp(now time.Duration, name string, up bool) {
	p := s.plans[name]
	if p == nil || p.up == up {
		return
	}
	p.up = up
	if up {
		p.since, p.fullDue, p.retryAt, p.backoff = now, now, never, 0
	}
	s.stale = true
}

// requestFull makes all slots due with all peers.
func (s *schedule) requestFull(now time.Duration) {
	for _, p := range s.plans {
		p.fullDue = now
	}
	s.stale = true
}

// requestSlot makes one slot due with all peers.
func (s *schedule) requestSlot(now time.Duration, slot uint16) {
	for _, p := range s.plans {
		if pr, at := p.find(slot); pr != nil {
			pr.dueAt, pr.compared = now, never
			p.blocks[at].cleanAt = never
		}
	}
	s.stale = true
}

// findDueSlots finds the slots that are due now.
func (s *schedule) findDueSlots(now time.Duration, slots changes) {
	s.stale = false
	for _, p := range s.plans {
		p.due, p.unsynced, p.more = p.due[:0], 0, false
		if !p.up {
			p.markMissed(now, slots)
			continue
		}
		if now-p.fullDue >= fullEvery {
			p.fullDue = now
		}
		full := true
		for i := range p.blocks {
			b := &p.blocks[(p.from+i)%len(p.blocks)]
			if p.canSkip(b, slots) {
				continue
			}
			open, done := p.scanBlock(b, now, slots)
			if p.unsynced += open; open == 0 {
				b.cleanAt = now
			}
			full = full && done
		}
		if full {
			p.fullySynced = p.fullDue
		}
	}
}

// idle reports whether nothing can become due until a slot changes, the schedule is updated, or
// the periodic full comparison is due.
func (s *schedule) idle(now time.Duration) bool {
	for _, p := range s.plans {
		if p.up && (p.unsynced > 0 || now-p.fullDue >= fullEvery) {
			return false
		}
	}
	return !s.stale
}

// nextRound returns a round of due slots, with the peer that has waited longest. The peer is
// busy until finishRound.
func (s *schedule) nextRound(now time.Duration) (round, bool) {
	name := ""
	for n, p := range s.plans {
		if !p.up || p.busy || p.retryAt > now || len(p.due) == 0 {
			continue
		}
		if name == "" || p.began < s.plans[name].began || p.began == s.plans[name].began && n < name {
			name = n
		}
	}
	if name == "" {
		return round{}, false
	}
	p := s.plans[name]
	r := round{peer: name, slots: p.due, start: now}
	p.busy, p.began, p.due = true, now, nil
	_, p.from = p.find(r.slots[len(r.slots)-1])
	return r, true
}

// markSynced records that slots are in sync with the round's peer as of the round's start.
func (s *schedule) markSynced(r round, slots []uint16) {
	s.forEachPair(r, slots, func(pr *pair, _ *block) {
		pr.synced, pr.compared, pr.dirty = max(pr.synced, r.start), r.start, never
		pr.missed = 0
	})
}

// markUnsure records that the comparison of slots was inconclusive, so they are due again.
func (s *schedule) markUnsure(r round, slots []uint16) {
	s.forEachPair(r, slots, func(pr *pair, b *block) {
		pr.compared, pr.dueAt, b.cleanAt = r.start, max(pr.dueAt, r.start), never
	})
}

// markFailed is markUnsure for slots that could not be repaired, as when the peer's disk is full.
func (s *schedule) markFailed(r round, slots []uint16) {
	s.markUnsure(r, slots)
	s.forEachPair(r, slots, func(pr *pair, _ *block) {
		if pr.dirty != never {
			pr.missed = cmp.Or(pr.missed, r.start)
		}
	})
}

func (s *schedule) forEachPair(r round, slots []uint16, do func(*pair, *block)) {
	p := s.plans[r.peer]
	if p == nil {
		return
	}
	for len(slots) > 0 {
		rest, at := p.pairsFrom(slots[0])
		if len(rest) == 0 {
			slots = slots[1:]
		}
		// Most slots come in the order of the pairs, and need no binary search.
		for i := 0; i < len(rest) && len(slots) > 0 && rest[i].slot == slots[0]; i++ {
			do(&rest[i], &p.blocks[at])
			slots = slots[1:]
		}
	}
}

// finishRound ends a round. After a failure the peer is backed off, and its next round begins
// with the slots that this one did not reach.
func (s *schedule) finishRound(now time.Duration, r round, err error) {
	p := s.plans[r.peer]
	if p == nil {
		return
	}
	p.busy = false
	if err == nil {
		p.backoff = 0
		s.stale = s.stale || p.more
		return
	}
	p.backoff = min(max(2*p.backoff, backoffMin), backoffMax)
	p.retryAt = now + p.backoff
	for _, slot := range r.slots {
		if pr, at := p.find(slot); pr != nil && pr.compared < r.start {
			p.from = at
			break
		}
	}
}

// fullySyncedSince reports whether all slots have been compared with all peers since then.
func (s *schedule) fullySyncedSince(then time.Duration) bool {
	for _, p := range s.plans {
		if p.fullySynced < then {
			return false
		}
	}
	return true
}

// countUnsynced returns how many pairs are not known to be in sync, and for how long the oldest
// of them has been so. If peers are given, only theirs count.
func (s *schedule) countUnsynced(now time.Duration, slots changes, peers ...string) (n int, lag time.Duration) {
	for name, p := range s.plans {
		if len(peers) > 0 && !slices.Contains(peers, name) {
			continue
		}
		for i := range p.blocks {
			b := &p.blocks[i]
			if p.canSkip(b, slots) {
				continue
			}
			for k := range b.pairs {
				pr := &b.pairs[k]
				if at := slots.Slot(pr.slot).Changed; !p.isSynced(pr, at) {
					n, lag = n+1, max(lag, now-p.unsyncedSince(pr, at))
				}
			}
		}
	}
	return n, lag
}

// missedFor returns, by peer, for how long the peer has lacked the oldest change that it has missed.
// Changes that are merely not compared yet do not count: replication has delivered nearly all of them.
// A peer that is down, and was never fully compared, may lack changes from before this node's start.
func (s *schedule) missedFor(now time.Duration) map[string]time.Duration {
	out := map[string]time.Duration{}
	for name, p := range s.plans {
		oldest := now
		if !p.up && p.fullySynced == never {
			oldest = p.created
		}
		for i := range p.pairs {
			if at := p.pairs[i].missed; at > 0 {
				oldest = min(oldest, at)
			}
		}
		if oldest < now {
			out[name] = now - oldest
		}
	}
	return out
}

// resyncs returns the progress of the full comparison with each peer that has come back. peers
// says which peers are up now, which the schedule may not know yet.
func (s *schedule) resyncs(peers map[string]bool) map[string]Resync {
	out := map[string]Resync{}
	for name, p := range s.plans {
		r := Resync{Slots: len(p.pairs)}
		switch {
		case !peers[name]:
			continue
		case !p.up:
			out[name] = r
			continue
		case p.fullySynced >= p.since:
			continue
		}
		for i := range p.pairs {
			if p.pairs[i].synced >= p.since {
				r.Done++
			}
		}
		if r.Done < r.Slots { // else the next scan says so too
			out[name] = r
		}
	}
	return out
}

// unsyncedSince returns the earliest time at which a pair may have diverged. Only a slot's last
// change is known: there may have been earlier ones since the last scan.
func (p *peerPlan) unsyncedSince(pr *pair, changed time.Duration) time.Duration {
	switch {
	case pr.dirty != never:
		return max(pr.synced, pr.dirty-scanEvery)
	case pr.changed(changed):
		return max(pr.synced, changed-scanEvery)
	}
	return max(p.since, pr.dueAt)
}

// peerPlan is the schedule's state for one peer.
type peerPlan struct {
	up, busy    bool
	created     time.Duration // when this process began to share slots with the peer
	since       time.Duration // when the peer came back; earlier results do not count
	fullDue     time.Duration // all slots must be compared after this time
	fullySynced time.Duration // when all slots were last in sync
	retryAt     time.Duration // no round before this
	backoff     time.Duration
	began       time.Duration // start of the last round: the peer with the earliest is next
	pairs       []pair        // by slot
	blocks      []block       // the pairs, in blocks
	from        int           // the block that the next round begins with
	due         []uint16      // to be compared, as of the last scan
	more        bool          // more slots were due than fit into a round
	unsynced    int           // pairs not in sync at the last scan
}

// pair is one slot shared with one peer.
type pair struct {
	slot     uint16
	synced   time.Duration // when the two were last known to be in sync
	compared time.Duration // when the two were last compared
	dueAt    time.Duration // it must be compared after this time
	dirty    time.Duration // the first change seen since synced
	missed   time.Duration // since when a change cannot have reached the peer; 0: there is none
}

// block holds the pairs of neighbouring slots, so that a scan can skip them all at once.
type block struct {
	pairs []pair
	// cleanAt is the time of the last scan if it found all pairs in sync, and otherwise never.
	cleanAt time.Duration
}

// changed returns a time since which none of the block's slots has changed.
func (b *block) changed(slots changes) time.Duration {
	return slots.Changed(b.pairs[0].slot, b.pairs[len(b.pairs)-1].slot)
}

// buildBlocks divides the pairs into blocks.
func (p *peerPlan) buildBlocks() {
	p.blocks = p.blocks[:0]
	for lo, hi := 0, 0; lo < len(p.pairs); lo = hi {
		for hi < len(p.pairs) && p.pairs[hi].slot/chunkSlots == p.pairs[lo].slot/chunkSlots {
			hi++
		}
		p.blocks = append(p.blocks, block{pairs: p.pairs[lo:hi], cleanAt: never})
	}
}

// find returns the slot's pair, or nil if the slot is not shared, and the index of the block in
// which the slot belongs.
func (p *peerPlan) find(slot uint16) (*pair, int) {
	rest, at := p.pairsFrom(slot)
	if len(rest) == 0 {
		return nil, at
	}
	return &rest[0], at
}

// pairsFrom is like find, but also returns the later pairs of the slot's block.
func (p *peerPlan) pairsFrom(slot uint16) ([]pair, int) {
	at, ok := slices.BinarySearchFunc(p.blocks, slot, func(b block, slot uint16) int {
		return int(b.pairs[0].slot/chunkSlots) - int(slot/chunkSlots)
	})
	if !ok {
		return nil, at
	}
	pairs := p.blocks[at].pairs
	i, ok := slices.BinarySearchFunc(pairs, slot, func(pr pair, slot uint16) int { return int(pr.slot) - int(slot) })
	if !ok {
		return nil, at
	}
	return pairs[i:], at
}

// canSkip reports whether all pairs of a block have stayed in sync since its last scan.
func (p *peerPlan) canSkip(b *block, slots changes) bool {
	return b.cleanAt > p.since && b.cleanAt > p.fullDue && b.changed(slots) < b.cleanAt-visibilityLag
}

// markMissed marks the changed slots of a peer that is down.
func (p *peerPlan) markMissed(now time.Duration, slots changes) {
	for i := range p.blocks {
		b := &p.blocks[i]
		if p.canSkip(b, slots) {
			continue
		}
		for k := range b.pairs {
			if pr := &b.pairs[k]; pr.missed == 0 && pr.changed(slots.Slot(pr.slot).Changed) {
				pr.missed = now
			}
		}
	}
}

// isSynced reports whether the pair is known to be in sync. changed is the last change of its
// slot.
func (p *peerPlan) isSynced(pr *pair, changed time.Duration) bool {
	return pr.synced >= p.since && pr.synced >= pr.dueAt && !pr.changed(changed)
}

// changed reports whether the slot may have changed since it was last in sync.
func (pr *pair) changed(changed time.Duration) bool {
	return changed > 0 && changed >= pr.synced-visibilityLag
}

// isDue reports whether the pair should be compared now. changed is the last change of its slot,
// and pause how long even a quiet slot waits after its last comparison.
func (p *peerPlan) isDue(pr *pair, now, changed, pause time.Duration) bool {
	switch {
	case pr.synced < max(p.fullDue, pr.dueAt):
		return pr.compared == never || now-pr.compared >= retryPair
	case !pr.changed(changed):
		return false
	case now-changed >= quietPeriod:
		return pr.compared == never || now-pr.compared >= pause
	}
	return now-max(pr.synced, pr.compared) >= maxCompareDelay
}

// scanBlock collects the due slots of a block. It returns how many of its pairs are not known
// to be in sync, and whether all have been in sync since p.fullDue.
func (p *peerPlan) scanBlock(b *block, now time.Duration, slots changes) (open int, full bool) {
	b.cleanAt, full = never, true
	pause := retryPair
	if now-b.changed(slots) < quietPeriod {
		pause = busyCompareEvery
	}
	for i := range b.pairs {
		pr := &b.pairs[i]
		at := slots.Slot(pr.slot).Changed
		if pr.dirty == never && pr.changed(at) {
			pr.dirty = at
		}
		if !p.isSynced(pr, at) || pr.synced < p.fullDue {
			open++
		}
		full = full && pr.synced >= p.fullDue
		if p.busy || !p.isDue(pr, now, at, pause) {
			continue
		}
		if len(p.due) == maxRoundSlots {
			p.more = true
			continue
		}
		p.due = append(p.due, pr.slot)
	}
	return open, full
}
