package txn

import (
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/coordinator/txn/leadership"
	"github.com/dynaring/dynaring/coordinator/txn/locktable"
	"github.com/dynaring/dynaring/replica/peer"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring"
)

// This file has updates run alone that depend on what is there: only one node at a time carries out such updates of a
// slot (package leadership). Most are sent to the node that lead.go names, but after each change nodes may name different ones
// for a moment.

// leadershipTimeout is how long an update waits until it may run alone: another node may be busy, or lend its turn.
const leadershipTimeout = wire.MaxBusy / 2

// leadershipWait is after how long a node that asks for the lead is told that it has to wait. A transaction then begins again, as
// two may wait for each other where nodes find different leaders.
const leadershipWait = 100 * time.Millisecond

// leaderState is the slots that this node leads.
type leaderState struct {
	leadership.Table
	ring         atomic.Pointer[ring.Ring] // that the leads belong to
	absent       atomic.Pointer[[]absence] // nodes that could not be asked for the lead of some slot; nil: none
	lastHandover atomic.Int64              // when it last got a lead that another node may have had just before, Unix ms
	connects     atomic.Int64              // how often this node has met others

	mu           sync.Mutex
	earlierRings []earlierRing
}

// absence is a node that could not be reached. It is not asked again until some time.
type absence struct {
	node  string
	until time.Time
	left  *leftovers
}

// leftovers are the transactions that such a node may have left behind.
type leftovers struct {
	begun atomic.Bool
	over  chan struct{} // closed once they were brought to their end
}

func (l *leftovers) settle(p *Participant) {
	if l.begun.CompareAndSwap(false, true) {
		p.Recover()
		close(l.over)
	}
	<-l.over
}

// earlierRing is a ring that other nodes may still go by, until some time.
type earlierRing struct {
	*ring.Ring
	until time.Time
}

// PeerConnected notes that another node can be reached again, or for the first time. It may lead slots that this node has led.
func (p *Participant) PeerConnected() {
	p.leading.connects.Add(1)
	p.leading.ResignAll(time.Now().UnixMilli())
}

// resignIfChanged has this node lead nothing any more if the owners have changed, or if a node is back.
func (l *leaderState) resignIfChanged(p *Participant, r *ring.Ring) {
	absent, back := l.absent.Load(), false
	if absent != nil {
		back = slices.ContainsFunc(*absent, func(a absence) bool { return !time.Now().Before(a.until) && p.peers.Up(a.node) })
	}
	if l.ring.Load() == r && !back {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	now, was := time.Now(), l.ring.Load()
	if was != r && was != nil {
		l.earlierRings = slices.DeleteFunc(l.earlierRings, func(e earlierRing) bool { return now.After(e.until) })
		l.earlierRings = append(l.earlierRings, earlierRing{was, now.Add(wire.MaxMessageAge)})
	}
	l.absent.Store(nil)
	l.ResignAll(now.UnixMilli())
	l.ring.Store(r)
}

// rivals returns the other nodes that may lead slots.
func (l *leaderState) rivals(self string, r *ring.Ring, slots []uint16) (nodes []string) {
	l.mu.Lock()
	rings, now := []*ring.Ring{r}, time.Now()
	for _, e := range l.earlierRings {
		if now.Before(e.until) {
			rings = append(rings, e.Ring)
		}
	}
	l.mu.Unlock()
	var silent []absence
	if absent := l.absent.Load(); absent != nil {
		silent = slices.DeleteFunc(slices.Clone(*absent), func(a absence) bool { return !now.Before(a.until) })
	}
	for _, r := range rings {
		for _, slot := range slots {
			for _, o := range r.Lookup(slot).Owners {
				if o != self && !slices.Contains(nodes, o) && !slices.ContainsFunc(silent, func(a absence) bool { return a.node == o }) {
					nodes = append(nodes, o)
				}
			}
		}
	}
	return nodes
}

// leadSlots begins updates of slots that must run alone. It waits until no other owner has such updates under way, but no
// longer than most. since is when this node got the lead. The caller ends them with leading.End.
func (p *Participant) leadSlots(r *ring.Ring, slots []uint16, most time.Duration) (since int64, ok bool) {
	l, now := &p.leading, time.Now()
	for who, until := (leadership.Candidate{Node: p.router.Self(), Since: now.UnixMilli()}), now.Add(most); ; now = time.Now() {
		l.resignIfChanged(p, r)
		if since, ok = l.Enter(slots); ok {
			return since, true
		}
		if !now.Before(until) {
			return 0, false
		}
		w := l.BeginClaim(who, slots, now.UnixMilli())
		given, first := p.requestLeadership(r, &Message{Kind: msgLead, Slots: slices.Clone(slots), Mark: uint64(who.Since)})
		if absent := l.absent.Load(); absent != nil {
			first = false
			for _, a := range *absent {
				a.left.settle(p)
			}
		}
		if now = time.Now(); !first {
			l.lastHandover.Store(now.UnixMilli())
		}
		if l.FinishClaim(w, given, now.UnixMilli()) {
			return now.UnixMilli(), true
		}
	}
}

// requestLeadership asks all other owners for the lead of slots, and reports whether all have given it, and whether none
// has had it. Those that cannot be reached do not count.
func (p *Participant) requestLeadership(r *ring.Ring, m *Message) (all, first bool) {
	type answer struct {
		node         string
		given, never bool
	}
	open := p.leading.rivals(p.router.Self(), r, m.Slots)
	answers := make(chan answer, len(open))
	all, first = true, true
	for _, node := range open {
		own := *m
		go func() {
			a, err := p.Call(node, &own)
			answers <- answer{node, p.isGranted(node, a, err), err == nil && a.State == stateNeverLed}
		}()
	}
	tick := time.NewTicker(route.PollInterval)
	defer tick.Stop()
	for len(open) > 0 {
		select {
		case a := <-answers:
			open = slices.DeleteFunc(open, func(o string) bool { return o == a.node })
			all, first = all && a.given, first && a.never
		case <-tick.C:
			open = slices.DeleteFunc(open, func(o string) bool {
				gone := !p.peers.Up(o)
				if first = first && !gone; gone {
					p.leading.markAbsent(o, 0)
				}
				return gone
			})
		}
	}
	return all, first
}

// isGranted reports whether a node's answer lets this one lead.
func (p *Participant) isGranted(node string, a Response, err error) bool {
	switch code := route.CodeOf(err); {
	case err == nil:
		return a.State == locktable.Granted || a.State == stateNeverLed
	case code == wire.CodeUnknownKind: // it is of the previous release
	case code != 0:
		time.Sleep(route.PollInterval)
		return false
	case errors.Is(err, peer.ErrTimeout):
		p.leading.markAbsent(node, route.LongOutage)
	default:
		p.leading.markAbsent(node, 0)
	}
	return true
}

// markAbsent notes that a node could not be asked, and is not to be asked for so long.
func (l *leaderState) markAbsent(node string, pause time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	var all []absence
	if old := l.absent.Load(); old != nil {
		all = slices.Clone(*old)
	}
	at := slices.IndexFunc(all, func(a absence) bool { return a.node == node })
	if at < 0 {
		at, all = len(all), append(all, absence{node: node, left: &leftovers{over: make(chan struct{})}})
	}
	all[at].until = time.Now().Add(pause)
	l.absent.Store(&all)
}

// grantLeadership answers another node that asks for the lead of slots: once it has it, or after a while that it has to wait.
func (p *Participant) grantLeadership(node string, m *Message, from route.Answerer) {
	say := func(state locktable.State) { from.Reply((&Response{State: state}).append(nil, &m.Exec)) }
	drop := p.leading.Request(leadership.Candidate{Node: node, Since: int64(m.Mark)}, m.Slots, time.Now().UnixMilli(), func() {
		if p.leading.HasLed(m.Slots) || p.replica.Uptime() < wire.MaxMessageAge { // it may have, before its start
			say(locktable.Granted)
		} else {
			say(stateNeverLed)
		}
	})
	time.AfterFunc(leadershipWait, func() {
		if drop() {
			say(locktable.Waiting)
		}
	})
}

// leadLockedSlots has this node lead the slots of a transaction's turn alone, until the turn ends, and reports whether it does.
func (p *Participant) leadLockedSlots(l *lockHolder, slots []uint16) bool {
	r := p.router.Ring()
	if r == nil {
		return false
	}
	// A slot may come twice, with a step that is repeated. Then it is counted twice, and ended twice.
	slots = slices.DeleteFunc(slices.Clone(slots), func(slot uint16) bool { return !slices.Contains(r.Lookup(slot).Owners, p.router.Self()) })
	if len(slots) == 0 {
		return true
	}
	since, ok := p.leadSlots(r, slots, leadershipWait)
	if ok {
		l.ledSlots, l.LeaderSince = append(l.ledSlots, slots...), max(l.LeaderSince, since)
	}
	return ok
}

// AcquireLeadership implements [quorum.Leadership].
func (p *Participant) AcquireLeadership(r *ring.Ring, slots []uint16) (since int64, ok bool) {
	return p.leadSlots(r, slots, leadershipTimeout)
}

// ReleaseLeadership implements [quorum.Leadership].
func (p *Participant) ReleaseLeadership(slots []uint16) { p.leading.Exit(slots) }

// LeaderChanged implements [quorum.Leadership].
func (p *Participant) LeaderChanged(since int64) bool {
	return time.Now().UnixMilli()-min(since, p.leading.lastHandover.Load()) < wire.MaxMessageAge.Milliseconds()
}

// Connects returns how often Met was called.
func (p *Participant) Connects() int64 { return p.leading.connects.Load() }
