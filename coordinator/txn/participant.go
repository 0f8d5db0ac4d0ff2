package txn

import (
	"context"
	"log/slog"
	"sync"

	"github.com/dynaring/dynaring/coordinator/forward"
	"github.com/dynaring/dynaring/coordinator/quorum"
	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/replica"
)

// Options configure a Participant.
type Options struct {
	// Serving reports whether this node may lead slots: it has met the others. nil: it may.
	Serving func() bool
	Logger  *slog.Logger // required
}

// Participant is this node's part in two-phase commit: it leads slots, grants their locks, prepares
// and commits the writes on them, and keeps commit records. Its methods may be called from any
// goroutine.
type Participant struct {
	opts      Options
	log       *slog.Logger
	router    *route.Router
	quorums   *quorum.Quorums
	forwarder *forward.Forwarder
	peers     route.Peers
	replica   *replica.Replica

	lending lending
	leading leading
}

// NewParticipant returns the Participant of the node that has the replica r.
func NewParticipant(opts Options, router *route.Router, quorums *quorum.Quorums, forwarder *forward.Forwarder, r *replica.Replica) *Participant {
	c := &Participant{opts: opts, log: opts.Logger, router: router, quorums: quorums, forwarder: forwarder, peers: router.Peers(), replica: r}
	c.lending.settles = make(chan chan struct{})
	return c
}

// Run recovers in-doubt transactions until ctx ends, and then releases all locks.
func (c *Participant) Run(ctx context.Context) {
	var recovery sync.WaitGroup
	recovery.Go(func() { c.finishOld(ctx) })
	<-ctx.Done()
	c.closeTurns()
	recovery.Wait()
}

// Go runs job in the background. Run waits for it before it returns.
func (c *Participant) Go(job func()) { c.lending.jobs.Go(job) }

// AnyLocked implements [quorum.SlotLocks].
func (c *Participant) AnyLocked() bool { return c.lending.held.Load() > 0 }

// WriteRefusal implements [quorum.SlotLocks].
func (c *Participant) WriteRefusal(slot uint16) error {
	if c.lending.isCopying(slot) {
		return ErrCopying
	}
	return nil
}
