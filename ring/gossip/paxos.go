package gossip

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/ring/paxos"
	"github.com/dynaring/dynaring/storage/codec"
)

// This file is the pure part of single-decree Paxos, by which the nodes that --join lists
// choose the cluster's one founding event. A proposer asks all nodes for a promise, and then
// asks all to accept an event. A majority has to agree each time. Any two majorities share a
// node, which passes on what was accepted before. So a second event is never chosen, whoever
// proposes, however often, and whatever is lost or crashes in between. Nodes that found a cluster
// by themselves need a larger quorum: see first_nodes.go.

// proposal is a founding event and its author.
type proposal struct {
	event  *ring.History // a Found event, and the Join events of the first members; nil: none
	author uint64        // the actor of the node that made it
}

// voter is the state of a Paxos acceptor: what a new node has promised and accepted. It is
// stored before any reply is sent.
type voter struct {
	promised paxos.Ballot // older ballots are refused
	accepted paxos.Ballot // of the proposal, if there is one
	proposal
}

// answer returns the acceptor's reply to a request, and whether its state has changed.
func (v *voter) answer(q *vote) (a vote, changed bool) {
	a = vote{kind: q.kind + voteAnswer, ballot: q.ballot, to: q.to}
	if !q.ballot.Before(v.promised) {
		a.granted, changed = true, v.promised != q.ballot
		v.promised = q.ballot
		if q.kind == voteAccept {
			changed = changed || v.accepted != q.ballot
			v.accepted, v.proposal = q.ballot, q.proposal
		}
	}
	a.voter = *v
	return a, changed
}

// poll collects the replies of all listed nodes to one request.
type poll struct {
	addrs    []string
	answers  map[string]vote  // by the address that was asked
	silent   map[string]error // addresses that cannot be asked
	required []uint64         // the actor that must agree at each of addrs; none: any majority will do
}

func newPoll(addrs []string) *poll {
	return &poll{addrs: addrs, answers: map[string]vote{}, silent: map[string]error{}}
}

// add includes an address in the poll, once.
func (p *poll) add(addr string) {
	if !slices.Contains(p.addrs, addr) {
		p.addrs = append(p.addrs, addr)
	}
}

// nextPhase returns a poll of the same nodes, which does not wait for the silent ones again.
func (p *poll) nextPhase() *poll {
	return &poll{addrs: p.addrs, answers: map[string]vote{}, silent: p.silent, required: p.required}
}

// done reports whether every node has replied or failed.
func (p *poll) done() bool { return len(p.answers)+len(p.silent) >= len(p.addrs) }

// member returns the answer of a node that has a cluster already, nil if there is
// none.
func (p *poll) member() *vote {
	for _, addr := range p.addrs {
		if a, ok := p.answers[addr]; ok && a.cluster != 0 {
			return &a
		}
	}
	return nil
}

// checkNoMember returns a *memberError if a node has a cluster already.
func (p *poll) checkNoMember() error {
	if m := p.member(); m != nil {
		return &memberError{name: m.name, addr: m.to}
	}
	return nil
}

// granted returns how many nodes have agreed, and how many make a majority. A node that is
// listed under two addresses counts once.
func (p *poll) granted() (agreed, enough int) {
	nodes, yes := map[uint64]bool{}, map[uint64]bool{}
	for _, a := range p.answers {
		nodes[a.actor] = true
		if a.granted {
			yes[a.actor] = true
		}
	}
	all := len(p.addrs) - len(p.answers) + len(nodes)
	return len(yes), ring.Majority(all)
}

// hasMajority reports whether a majority agreed.
func (p *poll) hasMajority() bool {
	agreed, enough := p.granted()
	return agreed >= enough
}

// hasQuorum reports whether enough nodes agreed.
func (p *poll) hasQuorum() bool {
	for i, actor := range p.required {
		if a := p.answers[p.addrs[i]]; !a.granted || a.actor != actor {
			return false
		}
	}
	return p.hasMajority()
}

// highestPromise returns the highest ballot that any node has promised.
func (p *poll) highestPromise() paxos.Ballot {
	var top paxos.Ballot
	for _, a := range p.answers {
		if top.Before(a.promised) {
			top = a.promised
		}
	}
	return top
}

// choose returns the proposal to accept after a quorum has promised: the one that was
// accepted last, or own if there is none.
func (p *poll) choose(own proposal) proposal {
	var top paxos.Ballot
	for _, a := range p.answers {
		if a.event != nil && top.Before(a.accepted) {
			top, own = a.accepted, a.proposal
		}
	}
	return own
}

// differing returns the nodes that were started with other settings than the proposer. It
// returns none if an event was accepted before, because the proposer is not free to change that
// event.
func (p *poll) differing() (nodes []string) {
	for _, addr := range p.addrs {
		a := p.answers[addr]
		if a.event != nil {
			return nil
		}
		if a.differs {
			nodes = append(nodes, fmt.Sprintf("%s at %s", a.name, addr))
		}
	}
	return nodes
}

// The kinds of Paxos messages. The kind of a reply is that of its request plus voteAnswer.
const (
	votePromise = 1 // phase 1 (prepare)
	voteAccept  = 2 // phase 2 (accept)
	voteAnswer  = 4
)

// vote is a Paxos request or reply.
type vote struct {
	kind   byte
	ballot paxos.Ballot
	to     string // the acceptor's address, as the proposer knows it
	from   string // request: the gossip address for the reply
	name   string // of the sender

	firstNodes []string // of the sender, sorted; none if it is a member

	// Only replies have these.
	granted bool
	actor   uint64
	cluster uint64 // of which the node is a member: nothing is to be founded
	hasName bool   // that cluster has a member of the proposer's name
	differs bool   // the node was started with other settings than the proposal has
	weight  int    // of a node with firstNodes, or that can be a first member of the proposal's cluster; else 0
	zone    string // likewise
	wants   string // likewise: the settings that it would found a cluster with, as flags

	voter // reply: the acceptor's state; request: the proposal
}

// A vote's encoding. s is a uvarint length and that many bytes.
//
//	[format 2][kind 1B][ballot][s to][s from][s name][flags 1B][actor 8B LE][cluster 8B LE][voter]
//	flags   1: granted, 2: hasName, 4: differs
//	ballot  [round 8B LE][actor 8B LE]
//	voter   [promised ballot][accepted ballot][author 8B LE][event]   the event as a history, or nothing
//
// The first byte distinguishes it from a state, whose format is 1. A vote with first nodes or a weight has
// another format, and more fields before the voter:
//
//	[format 4] … [cluster 8B LE][u names][s name]…[u weight][s zone][s wants][voter]
const (
	voteFormat     = 2
	longVoteFormat = 4
)

// isVote reports whether a message has one of the formats of a vote.
func isVote(b []byte) bool { return len(b) > 0 && (b[0] == voteFormat || b[0] == longVoteFormat) }

const (
	voteGranted = 1 << iota
	voteHasName
	voteDiffers
)

// errBadVote: bytes that are not a vote's encoding.
var errBadVote = errors.New("bad vote encoding")

func (d *decoder) ballot() paxos.Ballot { return paxos.ReadBallot(&d.Reader) }

func (v *voter) append(dst []byte) []byte {
	dst = v.accepted.Append(v.promised.Append(dst))
	dst = binary.LittleEndian.AppendUint64(dst, v.author)
	return append(dst, v.event.Encoded()...)
}

func decodeVoter(b []byte) (v voter, err error) {
	d := decoder{codec.Read(b)}
	v.promised, v.accepted, v.author = d.ballot(), d.ballot(), d.Uint64()
	if d.Bad {
		return voter{}, errBadVote
	}
	if v.event, err = ring.DecodeHistory(d.Rest); err != nil {
		return voter{}, fmt.Errorf("%w: %w", errBadVote, err)
	}
	if v.event.Len() == 0 {
		v.event = nil
	} else if v.event.Cluster() == 0 {
		return voter{}, fmt.Errorf("%w: not a founding event", errBadVote)
	}
	return v, nil
}

func (v *vote) encode() []byte {
	format := byte(voteFormat)
	if len(v.firstNodes) > 0 || v.weight > 0 {
		format = longVoteFormat
	}
	dst := v.ballot.Append([]byte{format, v.kind})
	dst = codec.AppendBytes(codec.AppendBytes(codec.AppendBytes(dst, v.to), v.from), v.name)
	flags := byte(0)
	if v.granted {
		flags |= voteGranted
	}
	if v.hasName {
		flags |= voteHasName
	}
	if v.differs {
		flags |= voteDiffers
	}
	dst = binary.LittleEndian.AppendUint64(append(dst, flags), v.actor)
	dst = binary.LittleEndian.AppendUint64(dst, v.cluster)
	if format == longVoteFormat {
		dst = binary.AppendUvarint(dst, uint64(len(v.firstNodes)))
		for _, name := range v.firstNodes {
			dst = codec.AppendBytes(dst, name)
		}
		dst = codec.AppendBytes(binary.AppendUvarint(dst, uint64(v.weight)), v.zone)
		dst = codec.AppendBytes(dst, v.wants)
	}
	return v.voter.append(dst)
}

func decodeVote(b []byte) (v vote, err error) {
	if !isVote(b) {
		return vote{}, errBadVote
	}
	d := decoder{codec.Read(b[1:])}
	v.kind, v.ballot, v.to, v.from, v.name = d.Byte(), d.ballot(), d.string(), d.string(), d.string()
	flags := d.Byte()
	v.granted, v.hasName, v.differs = flags&voteGranted != 0, flags&voteHasName != 0, flags&voteDiffers != 0
	v.actor, v.cluster = d.Uint64(), d.Uint64()
	if b[0] == longVoteFormat {
		for range d.Count(1) {
			v.firstNodes = append(v.firstNodes, d.string())
		}
		v.weight, v.zone, v.wants = d.UpTo(ring.MaxWeight), d.string(), d.string()
	}
	if question := v.kind &^ voteAnswer; d.Bad || question != votePromise && question != voteAccept {
		return vote{}, errBadVote
	}
	if v.voter, err = decodeVoter(d.Rest); err != nil {
		return vote{}, err
	}
	if v.kind == voteAccept && v.event == nil {
		return vote{}, fmt.Errorf("%w: nothing to accept", errBadVote)
	}
	return v, nil
}
