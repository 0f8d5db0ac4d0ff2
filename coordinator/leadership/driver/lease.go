package driver

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dynaring/dynaring/coordinator/leadership"
	"github.com/dynaring/dynaring/coordinator/route"
)

// This file keeps this node's promises to the holders of leases (rules 10 and 11).

const (
	// A node that has written without a leader makes no promise for as long again as it has been doing so, within these
	// bounds. So its further writes of that kind wait for no holder.
	minRefusal = 5 * time.Second
	maxRefusal = 10 * time.Minute
	// releasePatience is how long a write waits for a holder before it has the holder's epoch revoked.
	releasePatience = 100 * time.Millisecond
	// releaseTries is how often a release must have failed before writes stop waiting for it. With the time alone, a pause
	// of this process would be enough.
	releaseTries = 3
)

// leaderlessWrites is when the present run of such writes has begun, and when the last one was. Times are the replica's uptime.
type leaderlessWrites struct{ first, last atomic.Int64 }

func (w *leaderlessWrites) note(now time.Duration) {
	if last := w.last.Swap(int64(now) + 1); last == 0 || now-time.Duration(last) > maxRefusal {
		w.first.Store(int64(now))
	}
}

func (w *leaderlessWrites) areRecent(now time.Duration) bool {
	first, last := time.Duration(w.first.Load()), time.Duration(w.last.Load())
	return last != 0 && now-last < min(minRefusal+last-first, maxRefusal)
}

// NoteLeaderlessWrite records that a client has chosen to write around a slot's first owner.
func (n *Node) NoteLeaderlessWrite() { n.leaderless.note(n.replica.Uptime()) }

// RequestLease asks for the promises of some owners, as far as they are well, and returns the epochs that show who has made one.
func (n *Node) RequestLease(ctx context.Context, owners []string) *leadership.Epochs {
	n.refresh()
	var asking sync.WaitGroup
	for _, node := range n.Epochs().MissingPromises(owners) {
		if id := n.newID(); !n.router.Status(node).IsFailing() {
			asking.Go(func() {
				n.await(id, leadership.RequestLease{ID: id, Node: node}, nil, func() bool { return ctx.Err() != nil })
			})
		}
	}
	asking.Wait()
	return n.Epochs()
}

// Leads reports whether a slot is open to this node's updates.
func (n *Node) Leads(slot uint16) bool {
	n.refresh()
	return n.gate.leads(slot)
}

// LeaseHolder comes after this node has stored a write to a slot, and before it acknowledges that. It returns a node whose
// lease must end first, with [Node.EndLease]; "": there is none left.
func (n *Node) LeaseHolder(slot uint16) string {
	r := n.router.Ring()
	if n.seen.ring.Load() != r {
		n.refresh()
	}
	epochs, owners := n.Epochs(), r.Lookup(slot).Owners
	if slices.Index(owners, n.router.Self()) == 0 && n.gate.leads(slot) { // its claim has ended the leases of earlier rings
		return ""
	}
	for i, owner := range owners {
		switch epochs.ObligationTo(owner, i == 0) {
		case leadership.MustRelease:
			return owner
		case leadership.MustMark:
			n.gate.markUpdated([]uint16{slot}, epochs.Revision)
		}
	}
	return ""
}

// release is one run of EndLease.
type release struct {
	over      chan struct{} // is closed once nobody is to wait for it
	isAwaited atomic.Bool   // else it is tried once, and revokes no epoch
	failed    atomic.Bool
}

// EndLease releases a holder in the background. wait returns when it is worth asking LeaseHolder again, or gives up after
// [Patience].
func (n *Node) EndLease(holder string) (wait func() (ok bool)) {
	r := &release{over: make(chan struct{})}
	if running, found := n.releases.LoadOrStore(holder, r); found {
		r = running.(*release)
	} else {
		n.host.Spawn(func() { n.runRelease(holder, r) })
	}
	return func() bool {
		r.isAwaited.Store(true)
		<-r.over
		return !r.failed.Load()
	}
}

func (n *Node) runRelease(holder string, r *release) {
	began := time.Now()
	for try := 1; !n.tryRelease(holder, r) && !n.stopped.Load(); try++ {
		if try >= releaseTries && time.Since(began) >= Patience && !r.failed.Swap(true) {
			close(r.over)
		}
		if time.Sleep(min(time.Duration(try)*route.PollInterval, watchInterval)); !r.isAwaited.Load() {
			break
		}
	}
	n.releases.Delete(holder)
	if !r.failed.Load() {
		r.failed.Store(n.stopped.Load())
		close(r.over)
	}
}

func (n *Node) tryRelease(holder string, r *release) bool {
	succeeds := func(id leadership.ID, e leadership.Event, patience time.Duration) bool {
		n.refresh()
		began := time.Now()
		return n.await(id, e, nil, func() bool { return n.stopped.Load() || time.Since(began) >= patience }).Result == leadership.OK
	}
	isOver := func() bool { return n.Epochs().ObligationTo(holder, true) == leadership.Free } // a late answer has come
	id := n.newID()
	if isOver() || succeeds(id, leadership.Release{ID: id, Holder: holder}, releasePatience) || isOver() {
		return true
	}
	id = n.newID()
	mayRevoke := r.isAwaited.Load() && n.IsAbsent(holder) // rule 9 of package commitpoint
	return mayRevoke && succeeds(id, leadership.RevokeHolder{ID: id, Holder: holder}, Patience)
}

// releaseStalePromises spares later writes the wait for a holder, while that can be reached. It keeps only the promises
// that this process has made to nodes that lead their slots, which a slow one does not.
func (n *Node) releaseStalePromises() {
	epochs := n.Epochs()
	for _, node := range slices.DeleteFunc(n.otherMembers(), epochs.IsAbsent) {
		if n.router.Direct().Up(node) && epochs.ObligationTo(node, n.router.Status(node).Slow) != leadership.Free {
			n.EndLease(node)
		}
	}
}
