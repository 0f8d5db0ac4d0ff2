package sites

import (
	"context"
	"time"

	"github.com/dynaring/dynaring/antientropy"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/ring/peer"
)

// newExchange returns the Merkle exchange with the other sites. It is the same as that within a site, between
// other pairs of nodes. What it repairs at one owner reaches the others by the exchange within their site.
func (s *Sites) newExchange() *antientropy.Exchange {
	return antientropy.NewExchange(antientropy.ExchangeOptions{
		Self: s.opts.Mesh.Self, Pace: s.throttle, Logger: s.opts.Logger, Stalls: s.opts.Stalls, Partners: s.partners, WAN: true,
	}, s.opts.Replica, exchangePeers{s}, s.opts.Mesh.Gossip)
}

// ServePull answers a KindPull request from another site.
func (s *Sites) ServePull(ctx context.Context, req *peer.Request, body []byte) {
	s.exchange.ServePull(ctx, req, body)
}

// CompareAllSoon schedules all slots for immediate comparison with the other sites.
func (s *Sites) CompareAllSoon() { s.exchange.CompareAllSoon() }

// partners returns the slots that this node compares with each node of another site: the first owners
// that are up compare a slot. A site that is loading is left to its transition.
func (s *Sites) partners(r *ring.Ring) map[string][]uint16 {
	self, up, shared := s.opts.Mesh.Self, s.opts.Mesh.Peers.Up, map[string][]uint16{}
	for _, own := range r.Ranges() {
		if r.State() == ring.Loading || firstUp(own.Preference.Owners, func(o string) bool { return o == self || up(o) }) != self {
			continue
		}
		for _, site := range r.OtherSites() {
			for slot := own.Range.Lo; slot <= own.Range.Hi && site.State() != ring.Loading; slot++ {
				owners := site.Lookup(slot).Owners
				partner := firstUp(owners, up)
				if partner == "" { // the schedule notes what it misses
					partner = owners[0]
				}
				shared[partner] = append(shared[partner], slot)
			}
		}
	}
	return shared
}

// exchangePeers are the other nodes as the exchange sees them.
type exchangePeers struct{ s *Sites }

// Up reports whether a comparison with a node should begin. It waits for hinted handoff, which costs
// what was missed, and not what is stored.
// It does not wait for hints that the site refuses: a site whose disks are full gets its deletes by the comparison.
func (p exchangePeers) Up(node string) bool {
	r := p.s.ring()
	site := r.SiteOf(node)
	return site != nil && p.s.opts.Mesh.Peers.Up(node) && r.IsLinked(site) && p.s.monitor.latest().isHandedOff(r, site)
}

// WatchConnection is [peer.Peers.WatchConnection].
func (p exchangePeers) WatchConnection(node string) (check func() error) {
	return p.s.opts.Mesh.Peers.WatchConnection(node)
}

// Call sends a request unless a suspension forbids that. Any cells in it were read before: see Sites.runSeals.
func (p exchangePeers) Call(to string, class peer.Class, kind uint8, body []byte, deadline time.Time, done func(peer.Reply)) {
	if r := p.s.ring(); r.SiteOf(to) == nil || !r.IsLinked(r.SiteOf(to)) {
		done(peer.Reply{Err: peer.ErrUnreachable})
		return
	}
	p.s.opts.Mesh.Peers.Call(to, class, kind, body, deadline, done)
}
