package maxdata

import (
	"context"
	"math"
	"slices"
	"sync/atomic"
	"time"
)

// Admission control is credit-based flow control. Each poll of the nodes' usage grants this node a
// credit: its share of the bytes that the fullest node may still take. Commands spend it, and once
// it is spent they wait for the next poll. A poll may miss the writes in flight, so the next credit
// is smaller by their bytes. So the overshoot grows neither with the rate of writes nor with the
// number of writers.
//
// No node polls while it has credit. Each node announces its usage when that is news, which takes back the credit that
// others have not used.

const (
	// throttlePercent of max-data is how far eviction may fall behind before writers wait for it.
	throttlePercent = 5
	// overshootPercent of max-data is granted to a node that is below the bound under noeviction,
	// however near it is. Otherwise each command near the bound would need a poll of its own.
	overshootPercent = 1
	// newsDivisor: a node announces its bytes when they have changed by that fraction (1/n) of their distance from the bound.
	newsDivisor = 8
	// maxDelay is how long a command waits while no credit is granted, and maxTotalDelay how long
	// while other commands get it first. Then it runs, unless an owner is full. The latter is less
	// than the 3 seconds after which common clients give up.
	maxDelay      = time.Second
	maxTotalDelay = 2500 * time.Millisecond
	// Both are a second longer for each bytesPerExtraSecond of the command, up to maxExtraDelay.
	// Otherwise large commands that run without credit would outpace eviction.
	bytesPerExtraSecond = 64 << 10
	maxExtraDelay       = 15 * time.Second
	// settleTime is how long after one owner has got room the others may take to apply the same
	// deletes. Meanwhile commands wait, and are not refused.
	settleTime = 250 * time.Millisecond
)

// admission is what follows from a state for commands that grow data.
type admission struct {
	credit      atomic.Int64 // bytes
	granted     int64        // the credit at first, with the writes in flight
	storedLimit int64        // this node's StoredBytes at which the credit is void
	full        []string     // the nodes that are over the bound, and will not evict
	compacting  bool         // a node's compactions are behind
	settledAt   time.Time    // see settleTime
}

// IsFull reports whether a node with this usage makes commands that grow its data fail.
func (s *Settings) IsFull(u Usage) bool {
	return s.seemsFull(u) && !u.Probing
}

// seemsFull is IsFull for a node that may yet find that it has missed deletes.
func (s *Settings) seemsFull(u Usage) bool {
	return s.MaxData > 0 && u.Bytes > s.MaxData && !u.Counting && !u.CatchingUp && (!s.Evicts() || u.Exhausted)
}

// IsFarOver reports whether eviction at a node with this usage is so far behind that writers wait.
func (s *Settings) IsFarOver(u Usage) bool {
	return s.Evicts() && !u.Counting && !u.CatchingUp && u.Bytes-s.MaxData >= s.share(throttlePercent)
}

// IsNews reports whether the members have to hear of a node's usage, if they know an earlier one.
func (s *Settings) IsNews(known, u Usage) bool {
	change := max(u.Bytes-known.Bytes, known.Bytes-u.Bytes)
	distance := max(s.MaxData-u.Bytes, u.Bytes-s.MaxData, s.share(overshootPercent))
	if change > distance/newsDivisor || s.seemsFull(known) != s.seemsFull(u) || s.IsFarOver(known) != s.IsFarOver(u) {
		return true
	}
	known.Bytes = u.Bytes
	return known != u
}

// share returns a percentage of max-data, at least 1.
func (s *Settings) share(percent int64) int64 { return max(1, s.MaxData/100*percent) }

// grantCredit derives the admission from the usage. stored is this node's StoredBytes before the
// poll, and inFlight the bytes of its writes that the poll may have missed.
func (s *State) grantCredit(last *State, stored, inFlight int64, now time.Time) {
	a, room := &s.admission, int64(math.MaxInt64/2)
	for _, u := range s.Nodes {
		if s.IsFull(u) {
			a.full = append(a.full, u.Node)
		} else {
			room = min(room, s.roomOf(u, last, now))
			a.compacting = a.compacting || u.Compacting && !u.CatchingUp
		}
	}
	a.settledAt = last.admission.settledAt
	if slices.ContainsFunc(last.admission.full, func(node string) bool { return !slices.Contains(a.full, node) }) {
		a.settledAt = now.Add(settleTime)
	}
	nodes := int64(max(1, len(s.Nodes)))
	a.granted, a.storedLimit = (room+nodes-1)/nodes, stored+room
	a.credit.Store(a.granted - inFlight)
}

// roomOf returns how many bytes the whole cluster may add to a node that is not full.
func (s *State) roomOf(u Usage, last *State, now time.Time) int64 {
	below := s.MaxData - u.Bytes
	switch {
	case below < 0 && (u.CatchingUp || u.Counting && now.Sub(s.setAt) > maxDelay):
		return s.MaxData // its bytes say nothing yet
	case below < 0 && u.Counting, s.seemsFull(u):
		return 0
	case !s.Evicts():
		return max(below, s.share(overshootPercent))
	case !s.IsFarOver(u):
		return below + s.share(throttlePercent)
	}
	// Far over the bound, as after it was lowered, writers get half of what eviction has gained.
	if i := slices.IndexFunc(last.Nodes, func(was Usage) bool { return was.Node == u.Node }); i >= 0 {
		return max(0, last.Nodes[i].Bytes-u.Bytes) / 2
	}
	return 0
}

// Spend admits a command of so many bytes if that needs no waiting and no look at its keys.
// Otherwise the caller has to call Admit.
func (m *Monitor) Spend(bytes int) bool {
	s := m.State()
	return s.MaxData == 0 || len(s.admission.full) == 0 && !s.admission.compacting && m.spendCredit(s, bytes)
}

// BeginWrite counts the bytes of admitted commands as in flight, until EndWrite is called with the
// same number. In between, the caller must not wait for a client.
func (m *Monitor) BeginWrite(bytes int) { m.begun.Add(int64(bytes)) }

// EndWrite is called when the commands of a BeginWrite have run.
func (m *Monitor) EndWrite(bytes int) { m.ended.Add(int64(bytes)) }

// Credit returns how many bytes commands may still add without waiting, while max-data is set.
func (m *Monitor) Credit() int64 {
	a := &m.State().admission
	return min(a.credit.Load(), a.storedLimit-m.Replica.StoredBytes())
}

// spendCredit takes bytes of the credit if any is left, so that no command is too large to run.
func (m *Monitor) spendCredit(s *State, bytes int) bool {
	a := &s.admission
	if m.Replica.StoredBytes() > a.storedLimit { // by commands such as COPY, or by other nodes
		return false
	}
	left := a.credit.Add(-int64(bytes))
	if left < a.granted/2 {
		m.wantPoll() // early, so that nobody waits while there is room
	}
	return left+int64(bytes) > 0
}

// Admit waits until a command may grow the data of some slots, or of any if there are none. It
// returns false if an owner of one of them is full: by its answer to a question after the call,
// so that the client's earlier deletes count. The caller must hold no lock that eviction needs.
func (m *Monitor) Admit(ctx context.Context, slots []uint16, bytes int) bool {
	began, asked := time.Now(), uint64(math.MaxUint64)
	defer func() { m.delayed.Add(int64(time.Since(began))) }()
	extra := min(time.Duration(bytes/bytesPerExtraSecond)*time.Second, maxExtraDelay)
	timeout := time.NewTimer(maxDelay + extra)
	defer timeout.Stop()
	for {
		s := m.State()
		full := m.hasFullOwner(s, slots)
		// A command that has waited for compactions still needs credit, or all would run at once.
		paused := s.admission.compacting && time.Since(began) < maxDelay
		switch {
		case s.MaxData == 0, !full && !paused && m.spendCredit(s, bytes):
			return true
		case full && s.poll >= asked && !time.Now().Before(s.admission.settledAt):
			return false
		case !full && s.admission.granted > 0: // eviction makes progress
			timeout.Reset(extra + min(maxDelay, maxTotalDelay-time.Since(began)))
		}
		switch {
		case full:
			asked = min(asked, m.wantUsageOf(m.ownersOf(s, slots)))
		case paused: // the node announces when its compactions have caught up
			m.WantRefresh()
		default:
			m.wantPoll()
		}
		select {
		case <-s.changed:
		case <-timeout.C:
			return !m.HasFullOwner(slots)
		case <-ctx.Done():
			return !m.HasFullOwner(slots)
		}
	}
}

// ownersOf returns the owners of some slots, or the full nodes if there are no slots.
func (m *Monitor) ownersOf(s *State, slots []uint16) (owners []string) {
	if len(slots) == 0 {
		return s.admission.full
	}
	for _, slot := range slots {
		owners = append(owners, m.Replica.Owners(slot)...)
	}
	return owners
}

// HasFullOwner reports whether, by the latest poll, an owner of one of the slots is full; of any
// slot if there are none. It never waits.
func (m *Monitor) HasFullOwner(slots []uint16) bool { return m.hasFullOwner(m.State(), slots) }

func (m *Monitor) hasFullOwner(s *State, slots []uint16) bool {
	full := s.admission.full
	if len(full) == 0 || len(slots) == 0 {
		return len(full) > 0
	}
	return slices.ContainsFunc(slots, func(slot uint16) bool {
		return slices.ContainsFunc(m.Replica.Owners(slot), func(owner string) bool { return slices.Contains(full, owner) })
	})
}
