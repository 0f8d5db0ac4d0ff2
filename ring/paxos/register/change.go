package register

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/ring/gossip"
	"github.com/dynaring/dynaring/ring/paxos"
	"github.com/dynaring/dynaring/storage/wakeup"
)

const (
	// changeTimeout bounds a change that competes with others.
	changeTimeout = 10 * time.Second
	// quorumTimeout is how long a change waits for enough members to be connected.
	quorumTimeout = time.Second
	// announceTimeout is how long a change waits for the members to adopt it. A member that is
	// silent for longer is soon marked down, and then is not waited for at all.
	announceTimeout = 500 * time.Millisecond
	// maxBackoff bounds the pause between two rounds of a change.
	maxBackoff = 250 * time.Millisecond

	// The delays of a round that nobody has asked for. The first member by name begins, and each
	// further one waits for roundStagger more, so that few compete in a large cluster.
	roundDelay   = 25 * time.Millisecond
	roundStagger = 100 * time.Millisecond
	// outcomeDelay is added if the round would compete with a proposer that may still be at work.
	outcomeDelay = 200 * time.Millisecond
)

// Errors of [Register.Change]. After them nothing has changed, unless they are wrapped in an
// [InDoubtError].
var (
	ErrNotMember = errors.New("this node is not a member of a cluster")
	ErrContended = errors.New("too many changes are under way at once")
	errDataLost  = errors.New("no member has an undamaged copy")
)

// NoQuorumError means that too few members have answered.
type NoQuorumError struct {
	Silent  []string // the members that have not
	Members int
}

func (e *NoQuorumError) Error() string {
	needed := "a majority of the members has to answer"
	if e.Members-len(e.Silent) > e.Members/2 {
		needed = "more than a majority has to answer, because members are new, are leaving or have lost their disks"
	}
	return fmt.Sprintf("%s, and there is no answer from %s", needed, strings.Join(e.Silent, ", "))
}

// InDoubtError means that a change was proposed, and its outcome is not known. It takes effect
// before the next change that succeeds, or never.
type InDoubtError struct{ Cause error }

func (e *InDoubtError) Error() string { return e.Cause.Error() }

// Change replaces the register's data by what change makes of the latest data. change may be
// called several times, and only its last result counts. An error of change is returned as it is.
// After a success, the reachable members have the new value.
func (r *Register) Change(ctx context.Context, change func(data []byte) ([]byte, error)) error {
	began := time.Now()
	ctx, cancel := context.WithTimeout(ctx, changeTimeout)
	defer cancel()
	if !r.lockProposer(ctx) {
		return ErrContended
	}
	err := r.propose(ctx, began, change)
	<-r.proposing
	if err == nil {
		r.announce(context.WithoutCancel(ctx)) // also if the client has gone
	}
	return err
}

// NeedsHandover reports whether this node, which leaves, must call HandOver: see [paxos.Acceptor.NeedsHandover].
func (r *Register) NeedsHandover() bool {
	a := r.snapshot()
	return a.NeedsHandover(viewMembership(r.opt.Mesh.View()))
}

// HandOver returns nil once a member that stays has the outcome of all rounds that began before the call.
func (r *Register) HandOver(ctx context.Context) error {
	err := r.Change(ctx, keepData)
	if err == nil || errors.Is(err, errDataLost) { // then there is nothing to hand over
		return nil
	}
	return fmt.Errorf("cannot hand over the users and settings: %w", err)
}

func keepData(data []byte) ([]byte, error) { return data, nil }

func (r *Register) lockProposer(ctx context.Context) bool {
	select {
	case r.proposing <- struct{}{}:
		return true
	case <-ctx.Done():
		return false
	}
}

// errPreempted means that a round has ended, because of another proposer, without deciding the
// change.
var errPreempted = errors.New("another node has proposed a change")

// propose runs rounds until the change is applied, or cannot be.
func (r *Register) propose(ctx context.Context, began time.Time, change func([]byte) ([]byte, error)) error {
	var p paxos.Proposer
	var err error // why no further round is run
	for rounds := 1; ; rounds++ {
		a := r.snapshot()
		switch outcome := p.Outcome(a.Chosen); {
		case outcome == paxos.Applied:
			return nil
		case outcome == paxos.Unknown:
			return &InDoubtError{ErrContended}
		case err != nil && outcome == paxos.Undecided:
			return &InDoubtError{err}
		case err != nil:
			return err
		}
		roundBegan := time.Now()
		err = r.runRound(ctx, &p, &a, change)
		var noQuorum *NoQuorumError
		switch {
		case errors.Is(err, errPreempted):
			err = nil
			if wakeup.Sleep(ctx, rand.N(min(maxBackoff, time.Millisecond+time.Since(roundBegan)*time.Duration(rounds)))) != nil {
				err = ErrContended
			}
		case errors.As(err, &noQuorum) && time.Since(began) < quorumTimeout && wakeup.Sleep(ctx, roundDelay) == nil:
			err = nil
		}
	}
}

// runRound runs both phases once, on the acceptor's chosen value. If it returns nil, the next
// version is chosen, but that may be another proposer's.
func (r *Register) runRound(ctx context.Context, p *paxos.Proposer, a *paxos.Acceptor, change func([]byte) ([]byte, error)) error {
	c := r.viewCluster()
	if !slices.Contains(c.Members, r.actor) {
		return ErrNotMember
	}
	if !c.IsQuorum(a.Chosen.Voters, c.reachableActors) {
		return c.noQuorum(c.reachable)
	}
	round := p.Begin(a, c.Membership, rand.Uint64())
	if err := r.runPhase(ctx, round, c); err != nil {
		return err
	}
	err := round.Propose(func(data []byte) ([]byte, error) {
		if round.IsDataLost() {
			if data = r.opt.Replacement(); data == nil {
				return nil, errDataLost
			}
		}
		return change(data)
	})
	if err == nil {
		err = r.runPhase(ctx, round, c)
	}
	if err == nil {
		r.update(func(a *paxos.Acceptor) { a.Commit(round) })
	}
	return err
}

// runPhase sends the round's request to the reachable members, and waits for a quorum.
func (r *Register) runPhase(ctx context.Context, round *paxos.Round, c cluster) error {
	answers := r.broadcast(c.reachable, round.Request(), round.Base())
	timeout := time.After(requestTimeout) // this node's own disk may hang
	var granted []string
	for range c.reachable {
		select {
		case a := <-answers:
			if a.err != nil {
				continue
			}
			if round.Add(a.reply); !a.reply.Granted {
				return errPreempted
			}
			if granted = append(granted, a.name); round.HasQuorum() {
				return nil
			}
		case <-timeout:
			return c.noQuorum(granted)
		case <-ctx.Done():
			return c.noQuorum(granted)
		}
	}
	return c.noQuorum(granted)
}

// announce pushes the chosen value to the reachable members, and waits briefly for them.
func (r *Register) announce(ctx context.Context) {
	a, names := r.snapshot(), r.viewCluster().reachable
	answers := r.broadcast(names, a.NewRequest(paxos.Learn), a.Chosen)
	ctx, cancel := context.WithTimeout(ctx, announceTimeout)
	defer cancel()
	for range names {
		select {
		case <-answers:
		case <-ctx.Done():
			return
		}
	}
}

// needsRound reports whether the acceptor needs a round.
func (r *Register) needsRound() bool {
	a := r.snapshot()
	return a.NeedsRound(viewMembership(r.opt.Mesh.View()))
}

// runNeededRounds runs the rounds that no client asks for, until ctx ends: see
// [paxos.Acceptor.NeedsRound].
func (r *Register) runNeededRounds(ctx context.Context) {
	var p paxos.Proposer
	for lossLogged := false; ctx.Err() == nil; {
		viewChanged := r.opt.Mesh.Gossip.Changed()
		if !r.needsRound() {
			p = paxos.Proposer{}
			select {
			case <-viewChanged:
			case <-r.voted:
			case <-ctx.Done():
			}
			continue
		}
		if err := r.runRoundAfterDelay(ctx, &p); errors.Is(err, errDataLost) && !lossLogged {
			lossLogged = true
			r.opt.Logger.Error("no member has an undamaged copy of a replicated register", "register", r.opt.Name)
		} else if errors.Is(err, errDataLost) {
			_ = wakeup.Sleep(ctx, quorumTimeout)
		}
	}
}

// runRoundAfterDelay runs a round that keeps the data, unless another proposer is seen at work.
func (r *Register) runRoundAfterDelay(ctx context.Context, p *paxos.Proposer) error {
	before := r.snapshot()
	delay := roundDelay + roundStagger*time.Duration(max(0, slices.Index(r.viewCluster().reachable, r.opt.Mesh.Self)))
	if before.Promised != (paxos.Ballot{}) {
		delay += outcomeDelay
	}
	if wakeup.Sleep(ctx, delay) != nil || !r.lockProposer(ctx) {
		return nil
	}
	defer func() { <-r.proposing }()
	a := r.snapshot()
	if a.Chosen.Stamp() != before.Chosen.Stamp() || a.Promised != before.Promised || !r.needsRound() {
		return nil
	}
	err := r.runRound(ctx, p, &a, keepData)
	if err == nil {
		r.announce(ctx)
	}
	return err
}

// cluster is this node's view of the members at one time.
type cluster struct {
	paxos.Membership
	names           []string // of all members, sorted
	reachable       []string // those that can be asked now, this node included
	reachableActors map[uint64]bool
}

func (r *Register) viewCluster() cluster {
	m := r.opt.Mesh
	v := m.View()
	c := cluster{Membership: viewMembership(v), reachableActors: map[uint64]bool{}}
	for _, member := range v.Ring.Everyone() {
		c.names = append(c.names, member.Name)
		if member.Name == m.Self || m.Peers.Up(member.Name) {
			c.reachable, c.reachableActors[member.Actor] = append(c.reachable, member.Name), true
		}
	}
	return c
}

func viewMembership(v *gossip.View) (m paxos.Membership) {
	for _, member := range v.Ring.Everyone() {
		m.Members = append(m.Members, member.Actor)
		site := v.Ring.SiteOf(member.Name)
		if member.Leaving || site.State() == ring.Leaving || site.IsNew() { // a new site is removed without a handover
			m.Leaving = append(m.Leaving, member.Actor)
		}
	}
	slices.Sort(m.Members)
	m.Joined = func(actor uint64) bool {
		return slices.ContainsFunc(v.History.Events(), func(e ring.Event) bool { return e.Kind == ring.Join && e.Actor == actor })
	}
	return m
}

// noQuorum returns the error of a phase in which only some members took part.
func (c cluster) noQuorum(answered []string) error {
	silent := slices.DeleteFunc(slices.Clone(c.names), func(name string) bool { return slices.Contains(answered, name) })
	if len(silent) == 0 {
		silent = []string{"a member that has just joined"}
	}
	return &NoQuorumError{Silent: silent, Members: len(c.names)}
}
