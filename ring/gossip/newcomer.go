package gossip

import (
	"maps"
	"slices"
	"time"

	"github.com/dynaring/dynaring/ring"
)

const (
	// newcomerTTL is how long a new node is remembered. It asks its seeds more often, even if some do not answer.
	newcomerTTL = 10 * time.Second
	// maxNewcomers bounds the new nodes that are remembered.
	maxNewcomers = 256
)

// newcomer is a node without a cluster that has exchanged states with this node.
type newcomer struct {
	Meta
	addr        string // its IP address and gossip port
	first, last time.Time
}

func (n newcomer) isGone() bool { return time.Since(n.last) > newcomerTTL }

// recordNewcomer remembers that a new node has asked. d.mu is held.
func (d *delegate) recordNewcomer(m Meta, addr string) {
	maps.DeleteFunc(d.newcomers, func(_ string, n newcomer) bool { return n.isGone() })
	n, known := d.newcomers[m.Name]
	if !known && len(d.newcomers) >= maxNewcomers {
		return
	}
	if n.Actor != m.Actor {
		n.first = time.Now()
	}
	if n.Meta, n.addr, n.last = m, addr, time.Now(); d.newcomers == nil {
		d.newcomers = map[string]newcomer{}
	}
	d.newcomers[m.Name] = n
}

// newcomerAddrs returns the gossip addresses of the new nodes that are still asking.
func (d *delegate) newcomerAddrs() (addrs []string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, n := range d.newcomers {
		if !n.isGone() {
			addrs = append(addrs, n.addr)
		}
	}
	slices.Sort(addrs)
	return addrs
}

// Newcomers returns, by name, the --site of the nodes that keep asking this member, and do not join.
func (g *Gossip) Newcomers() map[string]string {
	d, v := g.delegate.Load(), g.View()
	if d == nil {
		return nil
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	sites := map[string]string{}
	for name, n := range d.newcomers {
		if slices.ContainsFunc(v.Ring.Everyone(), func(m ring.Member) bool { return m.Actor == n.Actor }) {
			delete(d.newcomers, name)
		} else if !n.isGone() && n.last.Sub(n.first) >= logAfter {
			sites[name] = n.WantedSite
		}
	}
	return sites
}
