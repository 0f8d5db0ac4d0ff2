package txn

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/dynaring/dynaring/coordinator/txn/locktable"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/ring/peer"
)

// This file is failover. A leader that has crashed cannot grant its slots, and cannot say what it
// had committed. So before a node acquires a slot after a rival has become unreachable, or has
// reconnected, it runs a takeover:
//
//  1. It waits until no member has a connection to the absent rival. A rival that is only starting,
//     or is not connected to this node yet, becomes reachable in this time and is asked as usual.
//  2. A barrier: every member finishes the commits that it coordinates, and applies the writes and
//     commit records that it has received.
//  3. Every member recovers the transactions of its commit records (recover.go).
//
// After that, a quorum read sees every transaction that the rival's locks have protected and that
// can still commit. Each step has a time limit, because availability comes first: a frozen or
// cut-off rival is not fenced, and may go on leading.

const (
	// disconnectTimeout bounds step 1. A rival that is still running after it counts as cut off.
	disconnectTimeout = time.Second
	// disconnectPoll is how often step 1 asks the members.
	disconnectPoll = 5 * time.Millisecond
	// barrierTimeout bounds step 2.
	barrierTimeout = time.Second
	// takeoverTimeout is longer than all three steps.
	takeoverTimeout = disconnectTimeout + barrierTimeout + recoverTimeout + 3*lockWait
)

// afterFailure is the Mark of a takeover's msgBarrier.
const afterFailure = 1

// takeover is one run of the three steps. It starts when the first update needs it.
type takeover struct {
	start sync.Once
	done  chan struct{}
}

// requireTakeover keeps this node from acquiring slots until a new takeover is complete.
func (l *leaderState) requireTakeover() { l.takeover.Store(&takeover{done: make(chan struct{})}) }

func (t *takeover) isComplete() bool {
	if t == nil {
		return true
	}
	select {
	case <-t.done:
		return true
	default:
		return false
	}
}

// FinishTakeover runs the takeover that is due, if there is one. A node that has just connected to
// its peers does so before it becomes an owner, so that no client waits for it.
func (p *Participant) FinishTakeover() {
	if t := p.leading.takeover.Load(); !t.isComplete() {
		p.awaitTakeover(t, takeoverTimeout)
	}
}

// awaitTakeover starts t if necessary, and reports whether it completes in time.
func (p *Participant) awaitTakeover(t *takeover, timeout time.Duration) bool {
	t.start.Do(func() {
		p.spawn(func() {
			defer close(t.done)
			p.awaitDisconnect()
			p.runBarrier(afterFailure)
			p.Recover()
		})
	})
	timer := time.NewTimer(timeout)
	defer timer.Stop()
	select {
	case <-t.done:
		return true
	case <-timer.C:
		return false
	}
}

// awaitDisconnect waits until each absent rival is reachable again, is gone for all members, or
// counts as cut off. It does not wait for a former member, which this node will never connect to.
func (p *Participant) awaitDisconnect() {
	l, began := &p.leading, time.Now()
	for _, a := range l.absences() {
		for !a.cutOff && !p.peers.Up(a.node) && !l.hasLeft(a.node) {
			if p.peers.Presence(a.node) == peer.Silent || time.Since(began) >= disconnectTimeout {
				l.markCutOff(a.node)
				break
			}
			if !p.isRunning(a.node) {
				break
			}
			time.Sleep(disconnectPoll)
		}
	}
}

// hasLeft reports whether a node is a member of a recent ring, but not of the current one.
func (l *leaderState) hasLeft(node string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	isMember := func(r *ring.Ring) bool {
		_, ok := r.Member(node)
		return ok
	}
	return slices.ContainsFunc(l.earlierRings, func(e earlierRing) bool { return isMember(e.Ring) }) && !isMember(l.ring.Load())
}

// isRunning reports whether any reachable member, this node included, has a connection to a node.
func (p *Participant) isRunning(node string) (running bool) {
	p.broadcast(&Message{Kind: msgIsRunning, Subject: node}, func(a Response) bool {
		running = a.State == locktable.Waiting
		return !running
	})
	return running
}

// answerIsRunning is a member's part of isRunning.
func (p *Participant) answerIsRunning(node string) Response {
	if p.peers.Presence(node) == peer.Running {
		return Response{State: locktable.Waiting}
	}
	return Response{}
}

// runBarrier returns when all reachable members have passed awaitCommits.
func (p *Participant) runBarrier(mark uint64) {
	p.broadcast(&Message{Kind: msgBarrier, Mark: mark, Timeout: barrierTimeout}, func(Response) bool { return true })
}

// DrainCommits returns once the commits that this node has begun before it are over, or fails if ctx ends first.
func (p *Participant) DrainCommits(ctx context.Context) error { return p.commits.Drain(ctx) }

// awaitCommits waits until the commits that this node has begun are stored at their write quorums,
// and until the local replica has applied all that it has received. After a failure, transactions
// that have not begun to commit must first confirm their locks.
func (p *Participant) awaitCommits(mark uint64) {
	if mark == afterFailure {
		p.leading.epoch.Add(1)
	}
	ctx, cancel := context.WithTimeout(context.Background(), barrierTimeout)
	defer cancel()
	if p.commits.Drain(ctx) == nil {
		_ = p.replica.AwaitQueued(ctx) // at the timeout the takeover goes ahead in any case
	}
}

func (l *leaderState) absences() []absence {
	if all := l.absent.Load(); all != nil {
		return *all
	}
	return nil
}

// markCutOff sets the cutOff of an absent node.
func (l *leaderState) markCutOff(node string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	all := slices.Clone(l.absences())
	if at := slices.IndexFunc(all, func(a absence) bool { return a.node == node }); at >= 0 {
		all[at].cutOff = true
		l.absent.Store(&all)
	}
}
