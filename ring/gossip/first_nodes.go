package gossip

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/ring/paxos"
)

// This file lets the nodes in Options.FirstNodes found a cluster without an operator (invariant:
// one cluster). They run the Paxos of Init with another quorum. A majority is not enough, because
// an acceptor that loses its disk forgets its vote, and no operator vouches that none has.
//
// A poll of all seeds first finds the data directories (actors) of the first nodes. Both phases
// then need the vote of each of these actors. An actor never forgets a cluster or a vote. So at
// one moment between the phases, none of the first nodes was a member, and the proposer knew all
// that they had accepted. While one of them keeps its disk, no second cluster can be chosen.

// errNotFirst: all first nodes answer, and this node is not one of them.
var errNotFirst = errors.New("all first nodes answer, and are about to create it")

// firstNodes returns the answers of the named nodes, in the order of names, which is sorted. It
// fails with a *FirstNodesError unless each name has answered from exactly one actor, no node was
// started with other first nodes, and the first nodes want the same settings, defaults included.
func (p *poll) firstNodes(names []string) ([]vote, error) {
	var e FirstNodesError
	byName := map[string]vote{}
	for _, addr := range p.addrs {
		a, ok := p.answers[addr]
		isFirst := slices.Contains(names, a.name)
		if !ok || !isFirst && len(a.firstNodes) == 0 {
			continue
		}
		switch other, seen := byName[a.name]; {
		case seen && other.actor == a.actor: // one node at two addresses
		case seen && isFirst:
			e.Conflicts = append(e.Conflicts, fmt.Sprintf("the nodes at %s and %s are both called %s: give each node its own --name", other.to, addr, a.name))
		case !slices.Equal(a.firstNodes, names):
			e.Conflicts = append(e.Conflicts, fmt.Sprintf("%s at %s has %s: start all nodes with the same", a.name, addr, firstNodesFlag(a.firstNodes)))
		}
		byName[a.name] = a
	}
	var found []vote
	for _, name := range names {
		if a, ok := byName[name]; ok {
			found = append(found, a)
		} else {
			e.Missing = append(e.Missing, name)
		}
	}
	for _, a := range found {
		if a.wants != found[0].wants && len(a.firstNodes) > 0 && len(found[0].firstNodes) > 0 {
			e.Conflicts = append(e.Conflicts, fmt.Sprintf("%s has other settings (%s) than %s (%s): they never change, so start all first nodes with the same",
				a.name, a.wants, found[0].name, found[0].wants))
		}
	}
	if len(e.Missing)+len(e.Conflicts) > 0 {
		return nil, &e
	}
	return found, nil
}

func firstNodesFlag(names []string) string {
	if len(names) == 0 {
		return "no --first-nodes, or the data of an earlier membership"
	}
	return "--first-nodes " + strings.Join(names, ",")
}

// newUnanimousPoll returns a poll that needs the vote of every actor that gave these answers.
func newUnanimousPoll(answers []vote) *poll {
	p := newPoll(nil)
	for _, a := range answers {
		p.addrs, p.required = append(p.addrs, a.to), append(p.required, a.actor)
	}
	return p
}

// findFirstNodes asks all seeds who they are, and returns the answers of the first nodes. It
// sets above to the highest ballot that they have promised. It fails with a *memberError, a
// *FirstNodesError, errNotFirst or errContested.
func (f *founder) findFirstNodes(ctx context.Context, above *paxos.Ballot) ([]vote, error) {
	p := f.pollSeeds(ctx)
	for _, addr := range append(f.callers.addrs(), f.listen) {
		p.add(addr)
	}
	f.askAll(ctx, p, f.newRequest()) // the zero ballot changes no acceptor
	if err := p.checkNoMember(); err != nil {
		return nil, err
	}
	found, err := p.firstNodes(f.g.opts.FirstNodes)
	if err != nil {
		return nil, err
	}
	if !slices.Contains(f.g.opts.FirstNodes, f.g.opts.Self.Name) {
		return nil, errNotFirst
	}
	if *above = p.highestPromise(); f.yieldsTo(above.Proposer) {
		return nil, errContested
	}
	return found, nil
}

// yieldsTo reports whether the proposer of the highest ballot is another node, and still has time to finish. A ballot
// needs every vote, so many nodes that propose whenever they can would pre-empt each other for ever.
func (f *founder) yieldsTo(proposer uint64) bool {
	if proposer != f.leader {
		f.leader, f.leaderSince = proposer, time.Now()
	}
	return proposer != 0 && proposer != f.g.opts.Self.Actor && time.Since(f.leaderSince) < 2*voteTimeout
}

// foundByItself makes one attempt to found the cluster with the first nodes, and returns why
// there is none yet.
func (f *founder) foundByItself(ctx context.Context) error {
	select {
	case f.token <- struct{}{}:
		defer func() { <-f.token }()
		return f.runBallot(ctx, new(paxos.Ballot))
	default:
		return errContested
	}
}

// asMembers returns the nodes that gave these answers.
func asMembers(answers []vote) (members []ring.Member) {
	for _, a := range answers {
		members = append(members, ring.Member{Name: a.name, Actor: a.actor, Weight: a.weight, Zone: a.zone})
	}
	return members
}

// callers remembers from where the other first nodes have asked, so that it is enough if one of
// them is in the --join of all.
type callers struct {
	mu     sync.Mutex
	byName map[string]string // gossip addresses
}

func (c *callers) add(name, addr string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.byName == nil {
		c.byName = map[string]string{}
	}
	c.byName[name] = addr
}

func (c *callers) addrs() []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Sorted(maps.Values(c.byName))
}
