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
	p := &Participant{opts: opts, log: opts.Logger, router: router, quorums: quorums, forwarder: forwarder, peers: router.Peers(), replica: r}
	p.lending.settles = make(chan chan struct{})
	return p
}

// Run recovers in-doubt transactions until ctx ends, and then releases all locks.
func (p *Participant) Run(ctx context.Context) {
	var recovery sync.WaitGroup
	recovery.Go(func() { p.finishOld(ctx) })
	<-ctx.Done()
	p.closeTurns()
	recovery.Wait()
}

// Go runs job in the background. Run waits for it before it returns.
func (p *Participant) Go(job func()) { p.lending.jobs.Go(job) }

// AnyLocked implements [quorum.SlotLocks].
func (p *Participant) AnyLocked() bool { return p.lending.held.Load() > 0 }

// WriteRefusal implements [quorum.SlotLocks].
func (p *Participant) WriteRefusal(slot uint16) error {
	if p.lending.isCopying(slot) {
		return ErrCopying
	}
	return nil
}
