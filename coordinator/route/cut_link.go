package route

import (
	"fmt"
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dynaring/dynaring/ring/peer"
)

// This file hides a cut link from the coordinator. Package leadership finds a prober that still reaches the peer, and
// all requests then take that relay. So the nodes go on agreeing on the leaders, and quorums consist of owners.

// relayDelay is for how long a peer stays unreachable although it has a relay. The requests that are stuck on the cut
// link poll the peer's status, and must have turned elsewhere by then.
const relayDelay = MaxHedgeDelay + 2*PollInterval

// relayHold is for how long a relay stays in use after its link was last seen down: flap damping. Each new cut would
// stall the requests until it is noticed, and move slots to another leader and back.
const relayHold = 3 * time.Second

// relayingPeers are Peers that use a relay where the direct connection is not up, or has only just come back.
type relayingPeers struct {
	Peers // the direct connections
	rt    *Router

	mu     sync.Mutex                       // held to replace relays
	relays atomic.Pointer[map[string]relay] // by peer; copy on write
}

type relay struct {
	via      string
	since    time.Time
	lastDown time.Time // when the link was last seen down
}

// isHeld reports whether the relay is used even while its link is up. The link has then failed for some time. A peer that
// wakes from a pause may get a relay too, but only for a moment.
func (r relay) isHeld() bool { return r.lastDown.Sub(r.since) >= relayDelay }

// relayTo returns the relay that a call to a peer takes.
func (p *relayingPeers) relayTo(name string) (relay, bool) {
	r, ok := (*p.relays.Load())[name]
	if !ok || !r.isHeld() && p.Peers.Up(name) || !p.Peers.Up(r.via) {
		return relay{}, false
	}
	return r, true
}

func (p *relayingPeers) isRelayed(name string) bool {
	r, ok := p.relayTo(name)
	return ok && time.Since(r.since) >= relayDelay
}

func (p *relayingPeers) Up(name string) bool { return p.Peers.Up(name) || p.isRelayed(name) }

func (p *relayingPeers) MayBePaused(name string) bool {
	return p.Peers.MayBePaused(name) && !p.isRelayed(name)
}

func (p *relayingPeers) Speaks(name string, v peer.Version) bool {
	if _, ok := p.relayTo(name); ok {
		return v <= peer.Oldest // no handshake has told more
	}
	return p.Peers.Speaks(name, v)
}

func (p *relayingPeers) Call(to string, class peer.Class, kind uint8, body []byte, deadline time.Time, done func(peer.Reply)) {
	r, ok := p.relayTo(to)
	if !ok {
		p.Peers.Call(to, class, kind, body, deadline, done)
		return
	}
	p.rt.CallThrough(r.via, to, kind, body, deadline, func(reply peer.Reply) {
		switch peer.CodeOf(reply.Err) { // as if the direct connection had failed
		case peer.CodeNotRelayed:
			if p.Peers.Up(to) { // the relay is only held, and no inquiry would replace it
				p.rt.SetRelay(to, "")
			}
			reply.Err = fmt.Errorf("%w through %s", peer.ErrUnreachable, r.via)
		case peer.CodeNoAnswer:
			reply.Err = fmt.Errorf("%w through %s", peer.ErrLost, r.via)
		}
		done(reply)
	})
}

// change replaces the relays by a changed copy.
func (p *relayingPeers) change(edit func(all map[string]relay)) {
	p.mu.Lock()
	defer p.mu.Unlock()
	all := maps.Clone(*p.relays.Load())
	edit(all)
	p.relays.Store(&all)
}

// SetRelay has another member relay the requests to a peer whose own connection is not up; "": none does.
func (rt *Router) SetRelay(to, via string) {
	if via != "" {
		rt.Direct().SuspectUntilPong(to) // or each answer to an old request would send new ones into the cut link
	}
	rt.peers.change(func(all map[string]relay) {
		switch r, ok := all[to]; {
		case via == "":
			delete(all, to)
		case !ok:
			all[to] = relay{via: via, since: time.Now()}
		default:
			r.via = via
			all[to] = r
		}
	})
}

// RelayTo returns the member that relays the requests to a peer; "": none does.
func (rt *Router) RelayTo(node string) string {
	r, _ := rt.peers.relayTo(node)
	return r.via
}

// Relays returns RelayTo for all peers that have a relay.
func (rt *Router) Relays() map[string]string {
	all := map[string]string{}
	for node := range *rt.peers.relays.Load() {
		if via := rt.RelayTo(node); via != "" {
			all[node] = via
		}
	}
	return all
}

// IsCutSince reports whether a peer has got its relay after some time. A call that was sent then is stuck on the cut link.
func (rt *Router) IsCutSince(node string, sent time.Time) bool {
	r, ok := rt.peers.relayTo(node)
	return ok && r.since.After(sent)
}

// DropIdleRelays forgets the relays to the peers whose own connections work again. It has to be called periodically.
func (rt *Router) DropIdleRelays() {
	rt.peers.change(func(all map[string]relay) {
		for node, r := range all {
			switch {
			case !rt.Direct().Up(node):
				r.lastDown = time.Now()
				all[node] = r
			case !r.isHeld() || time.Since(r.lastDown) >= relayHold:
				delete(all, node)
			}
		}
	})
}

// Direct returns the connections to the other nodes, without any relay.
func (rt *Router) Direct() Peers { return rt.peers.Peers }
