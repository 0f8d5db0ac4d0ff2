package route

import (
	"slices"
	"time"

	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/storage/version/hlc"
)

// This file lets an owner that runs a forwarded command use the command's origin as a proxy to
// the other owners.
//
// A client's commands all go to one node, but that node may forward a SET to one owner and the
// following DEL to another. If a network partition separates these two owners, each would
// complete its quorum with fallbacks on its own side, and the DEL would not see the SET. The
// origin reaches both sides, so each owner sends through it what it cannot send directly. Then
// both quorums consist of owners, and so overlap. No node has to keep any state for this.
//
// A request is proxied
//   - if the connection to its owner is down, unless the origin says that its own is too;
//   - as a second attempt, if the owner is late or the connection breaks.
//
// Fallbacks replace an owner only if that fails too. Gossip has no say: it takes a node for down
// whenever a probe has not crossed the partition.

// maxProxied bounds the requests that this node proxies at a time. It refuses further ones, and
// fallbacks then replace their owners.
const maxProxied = 4096

// CanProxy reports whether a request to node can be proxied by origin.
func (rt *Router) CanProxy(origin, node string) bool {
	if origin == "" || origin == node || !rt.peers.Up(origin) {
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

// AppendProxied appends to dst those of nodes that can be reached only through origin. dst
// already has the nodes that can be called directly.
func (rt *Router) AppendProxied(dst []string, origin string, nodes []string) []string {
	if origin == "" || len(dst) == len(nodes) {
		return dst
	}
	for _, n := range nodes {
		if len(dst) < MaxNodesPerRequest-1 && !slices.Contains(dst, n) && rt.CanProxy(origin, n) {
			dst = append(dst, n)
		}
	}
	return dst
}

// CallProxied is Peers.Call with origin as a proxy.
func (rt *Router) CallProxied(origin, to string, kind uint8, body []byte, deadline time.Time, done func(peer.Reply)) {
	request := wire.Proxied{To: to, Kind: kind, Left: time.Until(deadline), Body: body}
	rt.peers.Call(origin, peer.Foreground, peer.KindProxy, request.Encode(), deadline, done)
}

// ServeProxy sends the request in a peer.KindProxy message to its target, and returns the answer.
// It never blocks.
func (rt *Router) ServeProxy(body []byte, sent hlc.Timestamp, from Answerer) {
	now := time.Now() // before Age: if this process is paused in between, the request counts as too old
	r, ok := wire.DecodeProxy(body)
	switch {
	case !ok:
		from.Fail(peer.CodeMalformed, "a request to be proxied cannot be read")
		return
	case r.To == rt.opts.Self || !rt.peers.Up(r.To):
		from.Fail(peer.CodeNoAnswer, r.To+" cannot be reached from here either")
		return
	case rt.proxying.Add(1) > maxProxied:
		rt.proxying.Add(-1)
		from.Fail(peer.CodeNoAnswer, "this node passes on too many requests already")
		return
	}
	rt.peers.Call(r.To, peer.Foreground, r.Kind, r.Body, now.Add(min(r.Left, MaxTimeLeft)-rt.replica.MessageAge(sent)), func(reply peer.Reply) {
		rt.proxying.Add(-1)
		switch err := reply.Err.(type) {
		case nil:
			from.Reply(reply.Body)
		case *peer.RemoteError:
			from.Fail(err.Code, err.Text)
		default:
			from.Fail(peer.CodeNoAnswer, r.To+": "+err.Error())
		}
	})
}
