package txn

import (
	"context"
	"log/slog"
	"sync"

	"github.com/dynaring/dynaring/coordinator/forward"
	"github.com/dynaring/dynaring/coordinator/quorum"
	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/coordinator/txn/locktable"
	"github.com/dynaring/dynaring/replica"
	"github.com/dynaring/dynaring/replica/wire"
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

	locks   lockState
	leading leaderState
}

// NewParticipant returns the Participant of the node that has the replica r.
func NewParticipant(opts Options, router *route.Router, quorums *quorum.Quorums, forwarder *forward.Forwarder, r *replica.Replica) *Participant {
	p := &Participant{opts: opts, log: opts.Logger, router: router, quorums: quorums, forwarder: forwarder, peers: router.Peers(), replica: r}
	p.locks.recoverNow = make(chan chan struct{})
	return p
}

// Run recovers in-doubt transactions until ctx ends, and then releases all locks.
func (p *Participant) Run(ctx context.Context) {
	var recovery sync.WaitGroup
	recovery.Go(func() { p.runRecovery(ctx) })
	<-ctx.Done()
	p.drainLocks()
	recovery.Wait()
}

// Go runs job in the background. Run waits for it before it returns.
func (p *Participant) Go(job func()) { p.locks.jobs.Go(job) }

// AnyLocked implements [quorum.SlotLocks].
func (p *Participant) AnyLocked() bool { return p.locks.held.Load() > 0 }

// WriteRefusal implements [quorum.SlotLocks].
func (p *Participant) WriteRefusal(slot uint16) error {
	if p.locks.isCopying(slot) {
		return ErrCopying
	}
	return nil
}

// ServeTxn carries out a step of a transaction that another node runs. It never blocks.
func (p *Participant) ServeTxn(node string, body []byte, stale bool, from route.Answerer) {
	t := &p.locks
	s, err := decodeMessage(body)
	if err == nil && !stale && s.Kind == msgLead { // also while this node stops: others are to go on
		p.grantLeadership(node, s, from)
		return
	}
	if err == nil && !stale && s.Kind == MsgCommit { // at once: the parts of other slots come with it, and may share its batch
		p.CommitPrepared(s.ID, s.Mark, func(a Response) { from.Reply(a.append(nil, &s.Exec)) })
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	switch {
	case stale:
		from.Fail(wire.CodeStale, "the step of a transaction was sent too long ago")
	case err != nil:
		from.Fail(wire.CodeMalformed, err.Error())
	case t.closed:
		from.Fail(wire.CodeClosed, replica.ErrClosed.Error())
	case t.messages.Load() >= maxMessages:
		from.Fail(wire.CodeOverloaded, "too many transactions wait on this node")
	default:
		t.messages.Add(1)
		t.jobs.Go(func() {
			defer t.messages.Add(-1)
			p.router.NoteUnreachable(node, s.Exec.Unreachable)
			answer := p.handleMessage(node, s)
			from.Reply(answer.append(nil, &s.Exec))
		})
	}
}

// handleMessage carries out a step of a transaction that a node runs; "" is this one.
func (p *Participant) handleMessage(node string, s *Message) (a Response) {
	switch s.Kind {
	case MsgAbort:
		p.abortPrepared(s.ID, false)
		return a
	case MsgRenew:
		return Response{State: p.renewLease(s.ID, s.Refusal)}
	case msgFindRecord:
		return Response{Writes: p.localRecord(s.ID)}
	case msgRecover:
		p.recoverLocal()
		return a
	}
	if why := p.locks.refusalFor(s); why != "" {
		return Response{State: StateRefused, Reason: why}
	}
	l, state := p.lockSlots(s)
	if state != locktable.Granted {
		return Response{State: state}
	}
	defer p.endPrepare(s.ID, l)
	if !p.leadLockedSlots(l, s.Slots) {
		return Response{State: locktable.Lost}
	}
	if len(s.Exec.Commands) == 0 {
		return a
	}
	return p.prepareCommands(l, node, s)
}
