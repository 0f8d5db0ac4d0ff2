package gossip

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/hashicorp/memberlist"
	"golang.org/x/sync/errgroup"

	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/ring/paxos"
	"github.com/dynaring/dynaring/storage/wakeup"
)

// Bounds of founding a cluster.
const (
	voteTimeout          = streamTimeout + time.Second // for one reply, including the connection
	votePause            = 200 * time.Millisecond      // the pause before a retry, if two nodes propose at once
	authorGrace          = 3 * time.Second             // for the author of the chosen event, to found the cluster
	maxVotes             = 128                         // messages that wait to be read; more are dropped
	maxConcurrentReplies = 32                          // questions that are answered at once
)

// errContested: another node tries to found the cluster at this moment.
var errContested = errors.New("another node is creating the cluster at this moment: ask again")

// founder runs the Paxos of founding a cluster. It answers other nodes as an acceptor, and
// becomes the proposer when an operator calls Init, or by itself if it is one of the first nodes.
type founder struct {
	g       *Gossip
	list    *memberlist.Memberlist
	listen  string // this node's own gossip address
	answers chan vote
	token   chan struct{} // a semaphore, held by the proposal in progress
	callers callers

	// leader is the actor with the highest ballot among the first nodes. The token guards both fields.
	leader      uint64
	leaderSince time.Time
}

// initRequest is an operator's request to found a cluster.
type initRequest struct {
	ctx  context.Context
	done chan error
}

// Init founds the cluster, with all new nodes of this node's site that answer as its first members. If
// there is a cluster already, this node joins it. Init returns nil once this node is a member. It can be
// repeated at any time, also on other nodes at the same time. It fails with a
// *NoMajorityError or *FirstNodesError if too few nodes can be asked, and with [ErrNotRunning].
func (g *Gossip) Init(ctx context.Context) error {
	r := initRequest{ctx, make(chan error, 1)}
	select {
	case <-g.joined:
		return nil
	case g.inits <- r:
		return <-r.done
	case <-ctx.Done():
		return ErrNotRunning
	case <-g.stopped:
		return ErrNotRunning
	}
}

func (f *founder) run(ctx context.Context) error {
	var group errgroup.Group
	group.SetLimit(maxConcurrentReplies)
	defer group.Wait()
	for {
		select {
		case <-ctx.Done():
			return nil
		case v := <-f.g.votes:
			if v.kind&voteAnswer != 0 {
				select {
				case f.answers <- v:
				default:
				}
				continue
			}
			group.TryGo(func() error { f.reply(&v); return nil }) // without a reply the proposer retries
		case r := <-f.g.inits:
			if !group.TryGo(func() error { r.done <- f.propose(r.ctx, ctx); return nil }) {
				r.done <- errContested
			}
		}
	}
}

// reply answers another node's request.
func (f *founder) reply(q *vote) {
	if slices.Contains(f.g.opts.FirstNodes, q.name) {
		f.callers.add(q.name, q.from)
	}
	a, err := f.answerLocally(q)
	if err == nil {
		err = f.send(q.from, &a)
	}
	if err != nil {
		f.g.log.Debug("cannot answer a Paxos request", "from", q.from, "err", err)
	}
}

func (f *founder) answerLocally(q *vote) (a vote, err error) {
	err = f.g.onLoop(func(loop *stateLoop) error {
		a, err = loop.vote(q)
		return err
	})
	return a, err
}

func (f *founder) send(to string, v *vote) error {
	host, port, ok := splitAddr(to)
	ip := net.ParseIP(host)
	if !ok || ip == nil {
		return fmt.Errorf("%q is no address", to)
	}
	return f.list.SendReliable(&memberlist.Node{Addr: ip, Port: port}, v.encode())
}

// propose does the work of Init. It ends with the operator's context or the node's.
func (f *founder) propose(ctx, node context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(node, cancel)()
	select {
	case f.token <- struct{}{}:
		defer func() { <-f.token }()
	case <-ctx.Done():
		return errContested
	}
	var above paxos.Ballot
	for {
		select {
		case <-f.g.joined:
			return nil
		default:
		}
		err := f.runBallot(ctx, &above)
		if m := (*memberError)(nil); errors.As(err, &m) {
			return f.awaitJoin(ctx, m)
		}
		if err != errContested || wakeup.Sleep(ctx, jitter(votePause)) != nil {
			return err
		}
	}
}

// newRequest returns a request for a promise, without a ballot.
func (f *founder) newRequest() vote {
	return vote{kind: votePromise, from: f.listen, name: f.g.opts.Self.Name, firstNodes: f.g.opts.FirstNodes}
}

// findAcceptors returns a poll of the nodes that vote, and the members of the first ring. Both are the
// first nodes, if there are any. Otherwise all seeds vote, and the members are the new nodes that answer.
func (f *founder) findAcceptors(ctx context.Context, above *paxos.Ballot) (*poll, []ring.Member, error) {
	if len(f.g.opts.FirstNodes) == 0 {
		seeds := f.pollSeeds(ctx)
		members, err := f.findNewNodes(ctx, seeds)
		return seeds, members, err
	}
	found, err := f.findFirstNodes(ctx, above)
	return newUnanimousPoll(found), asMembers(found), err
}

// findNewNodes asks the seeds, and the nodes whose seed this one is, whether they can be first members.
// A founder that began alone would acknowledge writes from its one disk until the others had taken their
// slots over. It notes in seeds which of those are silent, and fails with a *memberError.
func (f *founder) findNewNodes(ctx context.Context, seeds *poll) (_ []ring.Member, err error) {
	if f.g.opts.HasStaleData {
		return nil, nil // it keeps its data only in the slots that it owns alone
	}
	p := newPoll([]string{f.listen}) // the node that the operator has asked is the first member
	for _, addr := range slices.Concat(seeds.addrs, f.g.delegate.Load().newcomerAddrs()) {
		p.add(addr)
	}
	maps.Copy(p.silent, seeds.silent)
	q := f.newRequest() // the zero ballot changes no acceptor
	if q.event, err = f.g.opts.foundingEvent(); err != nil {
		return nil, err
	}
	f.askAll(ctx, p, q)
	for _, addr := range seeds.addrs {
		if why := p.silent[addr]; why != nil {
			seeds.silent[addr] = why
		}
	}
	return asMembers(p.newNodes()), p.checkNoMember()
}

// newNodes returns the answers of the nodes that can be first members, in the order of the poll. Of
// several with one name, the first counts.
func (p *poll) newNodes() (found []vote) {
	for _, addr := range p.addrs {
		a := p.answers[addr]
		isTaken := slices.ContainsFunc(found, func(earlier vote) bool { return earlier.name == a.name })
		if a.weight > 0 && len(a.firstNodes) == 0 && !isTaken {
			found = append(found, a)
		}
	}
	return found
}

// runBallot runs both Paxos phases once. If it is refused, above is set to the ballot that the
// next attempt has to exceed. It fails with a *memberError if there is a cluster already.
func (f *founder) runBallot(ctx context.Context, above *paxos.Ballot) error {
	p, members, err := f.findAcceptors(ctx, above)
	if err != nil {
		return err
	}
	q := f.newRequest()
	err = f.g.onLoop(func(loop *stateLoop) (err error) {
		q.ballot, err = loop.nextBallot(*above)
		return err
	})
	if err != nil {
		return err
	}
	own, err := f.g.opts.foundingEvent(members...)
	if err != nil {
		return err
	}
	q.proposal = proposal{own, f.g.opts.Self.Actor} // no node is asked to accept it yet
	if err := f.runPhase(ctx, p, q, above); err != nil {
		return err
	}
	if nodes := p.differing(); len(nodes) > 0 {
		return &SettingsConflictError{Wanted: f.g.opts.Want.Flags(), Nodes: nodes}
	}
	q.kind, q.proposal = voteAccept, p.choose(q.proposal)
	if r, err := ring.Replay(q.event); err == nil && f.g.opts.checkSettings(r.Config()) != nil {
		return &UnfinishedInitError{With: r.Config().Flags()}
	}
	if err := f.runPhase(ctx, p.nextPhase(), q, above); err != nil {
		return err
	}
	if q.author != f.g.opts.Self.Actor && !hasMembers(q.event) {
		// The author founds the cluster now. If it is gone, this node founds the same one.
		select {
		case <-f.g.joined:
			return nil
		case <-ctx.Done():
			return errContested
		case <-time.After(authorGrace):
		}
	}
	if len(p.silent) > 0 {
		f.g.log.Warn("creating the cluster without nodes that do not answer: if one of them has data, it is in another cluster",
			"silent", strings.Join(p.unreachable(), ", "))
	}
	if len(f.g.opts.FirstNodes) > 1 {
		f.g.log.Info("all first nodes agree: creating the cluster", "nodes", strings.Join(f.g.opts.FirstNodes, ","))
	}
	return f.g.onLoop(func(loop *stateLoop) error { return loop.foundWith(q.event) })
}

// hasMembers reports whether a founding event names the first members. If not, the first node to join owns all slots.
func hasMembers(event *ring.History) bool {
	return slices.ContainsFunc(event.Events(), func(e ring.Event) bool { return e.Kind == ring.Join })
}

// runPhase sends a request to the nodes of a poll, and returns nil if a quorum has granted it.
func (f *founder) runPhase(ctx context.Context, p *poll, q vote, above *paxos.Ballot) error {
	f.askAll(ctx, p, q)
	if err := p.checkNoMember(); err != nil {
		return err
	}
	if *above = p.highestPromise(); !p.hasQuorum() {
		return f.refusalError(p, q.ballot, *above)
	}
	return nil
}

// unreachable returns the addresses that did not answer, with the reason.
func (p *poll) unreachable() (out []string) {
	for _, addr := range p.addrs {
		if err := p.silent[addr]; err != nil {
			out = append(out, fmt.Sprintf("%s (%v)", addr, err))
		}
	}
	return out
}

func (f *founder) refusalError(p *poll, own, above paxos.Ballot) error {
	if own.Before(above) || len(p.required) > 0 { // the next attempt tells which first node is missing
		return errContested
	}
	f.g.explainSilence(p.silent)
	e := &NoMajorityError{Of: len(p.addrs), Silent: p.unreachable()}
	for _, addr := range p.addrs {
		if a := p.answers[addr]; len(a.firstNodes) > 0 {
			e.Silent = append(e.Silent, fmt.Sprintf("%s (only the nodes of its %s may create the cluster)", addr, firstNodesFlag(a.firstNodes)))
		}
	}
	e.Agreed, e.Enough = p.granted()
	return e
}

// awaitJoin waits until this node has joined the existing cluster.
func (f *founder) awaitJoin(ctx context.Context, m *memberError) error {
	select {
	case <-f.g.joined:
		return nil
	case <-ctx.Done():
		why, _, _ := strings.Cut(f.g.Waiting(), howToFound)
		return fmt.Errorf("%w. This node has not joined it yet: %s", m, why)
	}
}

// hasOurName reports whether another cluster has a member of this node's name.
func (f *founder) hasOurName(ctx context.Context, o ForeignCluster) bool {
	p := newPoll(o.addrs)
	f.askAll(ctx, p, vote{kind: votePromise, from: f.listen, name: f.g.opts.Self.Name})
	for _, a := range p.answers {
		if a.cluster == o.Cluster && a.hasName { // this node itself may be among the addresses
			return true
		}
	}
	return false
}

// askAll sends a request to all nodes of a poll that are not known to be silent, and waits for
// the replies.
func (f *founder) askAll(ctx context.Context, p *poll, q vote) {
	for len(f.answers) > 0 {
		<-f.answers
	}
	type failure struct {
		addr string
		err  error
	}
	failed := make(chan failure, len(p.addrs))
	var sending sync.WaitGroup
	defer sending.Wait()
	for _, addr := range p.addrs {
		if p.silent[addr] != nil {
			continue
		}
		q := q // each has its own
		q.to = addr
		if addr == f.listen {
			a, err := f.answerLocally(&q)
			if err != nil {
				p.silent[addr] = err
			} else {
				p.answers[addr] = a
			}
			continue
		}
		sending.Go(func() {
			if err := f.send(addr, &q); err != nil {
				failed <- failure{addr, explainSendError(err)}
			}
		})
	}
	timeout := time.NewTimer(voteTimeout)
	defer timeout.Stop()
	for !p.done() {
		select {
		case a := <-f.answers:
			if a.kind == q.kind+voteAnswer && a.ballot == q.ballot && slices.Contains(p.addrs, a.to) && p.silent[a.to] == nil {
				p.answers[a.to] = a
			}
		case e := <-failed:
			p.silent[e.addr] = e.err
		case <-timeout.C:
			p.markRestSilent(errNoReply)
		case <-ctx.Done():
			p.markRestSilent(errNoReply)
		}
	}
}

// markRestSilent marks all nodes that have not answered as silent.
func (p *poll) markRestSilent(why error) {
	for _, addr := range p.addrs {
		if _, ok := p.answers[addr]; !ok && p.silent[addr] == nil {
			p.silent[addr] = why
		}
	}
}

// pollSeeds returns a poll of the addresses that --join resolves to; without --join, of this
// node's own.
func (f *founder) pollSeeds(ctx context.Context) *poll {
	p := newPoll(nil)
	for _, seed := range f.g.listed {
		addrs, err := f.g.resolveAll(ctx, seed)
		if err != nil {
			addrs, p.silent[seed] = []string{seed}, err // it counts for the majority all the same
		}
		for _, addr := range addrs {
			p.add(addr)
		}
	}
	if len(p.addrs) == 0 {
		p.addrs = []string{f.listen}
	}
	return p
}

// vote answers a Paxos request. It does not accept a cluster that this node could not join, and
// grants nothing to a proposer with other first nodes.
func (loop *stateLoop) vote(q *vote) (a vote, err error) {
	o := &loop.g.opts
	a = vote{kind: q.kind + voteAnswer, ballot: q.ballot, to: q.to}
	if loop.history == nil && slices.Equal(q.firstNodes, o.FirstNodes) {
		if a, err = loop.voteAsAcceptor(q); err != nil {
			return vote{}, err
		}
	}
	if loop.history == nil {
		if len(o.FirstNodes) > 0 || o.mayBeFirstMemberOf(q.event) {
			a.firstNodes, a.weight, a.zone, a.wants = o.FirstNodes, o.Weight, o.Zone, o.Want.Flags()
		}
	} else {
		a.cluster = loop.history.Cluster()
		a.hasName = loop.ring.SiteOf(q.name) != nil
	}
	a.actor, a.name = loop.g.self.Actor, loop.g.self.Name
	return a, nil
}

// mayBeFirstMemberOf reports whether this node could own slots from the start in the cluster of a founding event.
func (o *Options) mayBeFirstMemberOf(event *ring.History) bool {
	r, err := ring.Replay(event)
	return err == nil && !o.HasStaleData && o.checkSettings(r.Config()) == nil && (o.Site == "" || o.Site == r.Site())
}

func (loop *stateLoop) voteAsAcceptor(q *vote) (vote, error) {
	r, err := ring.Replay(q.event)
	if q.kind == voteAccept && err != nil {
		return vote{}, fmt.Errorf("not a cluster that this program can join: %w", err)
	}
	differs := q.event != nil && err == nil && loop.g.opts.checkSettings(r.Config()) != nil
	if differs && q.kind == voteAccept {
		return vote{kind: q.kind + voteAnswer, ballot: q.ballot, to: q.to, voter: loop.voter, differs: true}, nil
	}
	next := loop.voter
	a, changed := next.answer(q)
	a.differs = differs
	if !changed {
		return a, nil
	}
	return a, loop.persistVoter(next)
}

func (loop *stateLoop) persistVoter(v voter) error {
	if err := loop.g.opts.Store.PutMeta(voterKey, v.append(nil)); err != nil {
		return fmt.Errorf("store a vote on creating the cluster: %w", err)
	}
	loop.voter = v
	return nil
}

// nextBallot returns a ballot that this node has never used, higher than those that it knows
// of.
func (loop *stateLoop) nextBallot(above paxos.Ballot) (paxos.Ballot, error) {
	next := loop.voter
	next.promised = paxos.Ballot{Round: max(next.promised.Round, above.Round) + 1, Proposer: loop.g.self.Actor}
	return next.promised, loop.persistVoter(next)
}

// foundWith founds the cluster with the event that Paxos has chosen.
func (loop *stateLoop) foundWith(event *ring.History) error {
	if loop.history != nil {
		return nil
	}
	offer, err := loop.offer.Merge(event)
	if err != nil { // the offer is of another cluster than the chosen one
		offer = event
	}
	loop.offer = offer
	err = loop.joinOffered()
	loop.g.founded.Store(err == nil)
	return err
}

// HasFounded reports whether this process has founded its cluster, as opposed to having joined it.
func (g *Gossip) HasFounded() bool { return g.founded.Load() }

// The rest of this file explains why nodes that are to found a cluster do not reach each other.

var (
	// errNoReply: the request was delivered, and not answered.
	errNoReply = errors.New("it accepted the connection and did not answer: is its --cluster-secret the same, and its version?")
	// errNoRoute: the connection was neither accepted nor refused.
	errNoRoute = errors.New("no connection in time: is the address right, and does a firewall let gossip through?")
	// errRefused: nothing listens at the address.
	errRefused = errors.New("connection refused: the node has not been started yet, or listens at another address")
)

// explainSendError returns why a request could not be sent.
func explainSendError(err error) error {
	if timeout := net.Error(nil); errors.As(err, &timeout) && timeout.Timeout() {
		return errNoRoute
	}
	if errors.Is(err, syscall.ECONNREFUSED) {
		return errRefused
	}
	return rootCause(err)
}

// explainSilence replaces errNoReply with what the seed rounds have found out: the node has
// another secret, or the port is not for gossip.
func (g *Gossip) explainSilence(silent map[string]error) {
	states := g.seedResults.Load()
	if states == nil {
		return
	}
	for _, state := range *states {
		var secret *SecretError
		var port *PortError
		if silent[state.addr] == errNoReply && (errors.As(state.err, &secret) || errors.As(state.err, &port)) {
			silent[state.addr] = state.err
		}
	}
}
