package route

import (
	"errors"
	"slices"
	"time"

	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/storage/version/hlc"
)

// This file lets an owner that runs a forwarded command use the command's origin as a relay to
// the other owners.
//
// A client's commands all go to one node, but that node may forward a SET to one owner and the
// following DEL to another. If a network partition separates these two owners, each would
// complete its quorum with fallbacks on its own side, and the DEL would not see the SET. The
// origin reaches both sides, so each owner sends through it what it cannot send directly. Then
// both quorums consist of owners, and so overlap. No node has to keep any state for this.
//
// A request is relayed
//   - if the connection to its owner is down, unless the origin says that its own is too;
//   - as a second attempt, if the owner is late or the connection breaks.
//
// Fallbacks replace an owner only if that fails too. Gossip has no say: it takes a node for down
// whenever a probe has not crossed the partition.

// maxRelayed bounds the requests that this node relays at a time. It refuses further ones, and
// fallbacks then replace their owners.
const maxRelayed = 4096

// CanRelay reports whether a request to node can be relayed: around a cut link, or by origin.
func (rt *Router) CanRelay(origin, node string) bool {
	if rt.RelayTo(node) != "" {
		return true
	}
	if origin == "" || origin == node || !rt.Direct().Up(origin) {
		return false
	}
	return !slices.Contains(rt.unreachableFrom(origin), node)
}

// unreachableFrom returns what NoteUnreachable has last recorded of an origin.
func (rt *Router) unreachableFrom(origin string) []string {
	noted, _ := rt.unreachable.Load(origin)
	nodes, _ := noted.([]string)
	return nodes
}

// NoteUnreachable records which owners an origin says that it cannot reach either.
func (rt *Router) NoteUnreachable(origin string, unreachable []string) {
	if !slices.Equal(unreachable, rt.unreachableFrom(origin)) {
		rt.unreachable.Store(origin, slices.Clone(unreachable))
	}
}

// AppendRelayed appends to dst those of nodes that can be reached only through origin. dst
// already has the nodes that can be called directly.
func (rt *Router) AppendRelayed(dst []string, origin string, nodes []string) []string {
	if origin == "" || len(dst) == len(nodes) {
		return dst
	}
	for _, n := range nodes {
		if len(dst) < MaxNodesPerRequest-1 && !slices.Contains(dst, n) && rt.CanRelay(origin, n) {
			dst = append(dst, n)
		}
	}
	return dst
}

// CallRelayed is Peers.Call through a relay, as CanRelay has promised.
func (rt *Router) CallRelayed(origin, to string, kind uint8, body []byte, deadline time.Time, done func(peer.Reply)) {
	if origin == "" || rt.RelayTo(to) != "" {
		rt.peers.Call(to, peer.Foreground, kind, body, deadline, done)
		return
	}
	rt.CallThrough(origin, to, kind, body, deadline, done)
}

// CallThrough is Peers.Call by way of a relay.
func (rt *Router) CallThrough(relay, to string, kind uint8, body []byte, deadline time.Time, done func(peer.Reply)) {
	rt.opts.OnRelayed(to, kind, body)
	request := wire.RelayRequest{To: to, Kind: kind, Left: MaxTimeLeft, Body: body}
	if !deadline.IsZero() {
		request.Left = time.Until(deadline)
	}
	rt.Direct().Call(relay, peer.Foreground, peer.KindRelay, request.Encode(), deadline, done)
}

// ServeRelay sends the request in a peer.KindRelay message to its target, and returns the answer. asker is its sender.
// ServeRelay never blocks.
func (rt *Router) ServeRelay(asker string, body []byte, sent hlc.Timestamp, from Answerer) {
	now := time.Now() // before Age: if this process is paused in between, the request counts as too old
	r, ok := wire.DecodeRelayRequest(body)
	switch {
	case !ok:
		from.Fail(peer.CodeMalformed, "a request to be relayed cannot be read")
		return
	case r.To == rt.opts.Self || !rt.Direct().Up(r.To):
		from.Fail(peer.CodeNotRelayed, r.To+" cannot be reached from here either")
		return
	case rt.relaying.Add(1) > maxRelayed:
		rt.relaying.Add(-1)
		from.Fail(peer.CodeNotRelayed, "this node relays too many requests already")
		return
	}
	left := min(r.Left, MaxTimeLeft) - rt.replica.MessageAge(sent)
	if rt.replica.IsStale(sent) {
		left = 0
	}
	relayed := wire.Relayed{From: asker, Kind: r.Kind, Body: r.Body}
	rt.Direct().Call(r.To, peer.Foreground, peer.KindRelayed, relayed.Encode(), now.Add(left), func(reply peer.Reply) {
		rt.relaying.Add(-1)
		relayReply(r.To, reply, from)
	})
}

// relayReply gives the asker the outcome of a relayed request.
func relayReply(target string, reply peer.Reply, to Answerer) {
	if reply.Delay != peer.NoDelay {
		to.Delayed(reply.Delay)
	}
	switch remote, _ := reply.Err.(*peer.RemoteError); {
	case reply.Err == nil:
		to.Reply(reply.Body)
	case remote != nil:
		to.Fail(remote.Code, remote.Text)
	case errors.Is(reply.Err, peer.ErrLate):
		to.Fail(peer.CodeStale, "the request has reached its relay too late")
	case peer.NotSent(reply.Err):
		to.Fail(peer.CodeNotRelayed, target+": "+reply.Err.Error())
	default:
		to.Fail(peer.CodeNoAnswer, target+": "+reply.Err.Error())
	}
}

// OpenRelayed returns the request in a peer.KindRelayed message, or refuses it. A node that was removed gets no further
// through a relay that does not know that yet.
func (rt *Router) OpenRelayed(body []byte, from Answerer) (r wire.Relayed, ok bool) {
	r, ok = wire.DecodeRelayed(body)
	if !ok {
		from.Fail(peer.CodeMalformed, "a relayed request cannot be read")
		return r, false
	}
	if members := rt.Ring(); members == nil || !slices.Contains(members.Names(), r.From) {
		from.Fail(peer.CodeNotRelayed, r.From+" is not known as a member here")
		return r, false
	}
	// Only a node that has found the link cut relays these kinds. If it is cut in one direction, this end would
	// notice a second or more later, since the answers to its old requests still arrive.
	if r.Kind == peer.KindTxn || r.Kind == peer.KindExec {
		rt.Direct().SuspectUntilPong(r.From)
	}
	rt.opts.OnRelayed(r.From, r.Kind, r.Body)
	return r, true
}
