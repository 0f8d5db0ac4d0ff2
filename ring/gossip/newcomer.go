package gossip

import (
	"maps"
	"time"
)

const (
	// newcomerTTL is how long a new node is remembered. It asks its seeds more often, even if some do not answer.
	newcomerTTL = 10 * time.Second
	// maxNewcomers bounds the new nodes that are remembered.
	maxNewcomers = 256
)

// newcomer is a node without a cluster that has asked this member for its state.
type newcomer struct {
	Meta
	first, last time.Time
}

func (n newcomer) isGone() bool { return time.Since(n.last) > newcomerTTL }

// recordNewcomer remembers that a new node has asked. d.mu is held.
func (d *delegate) recordNewcomer(m Meta) {
	maps.DeleteFunc(d.newcomers, func(_ string, n newcomer) bool { return n.isGone() })
	n, known := d.newcomers[m.Name]
	if !known && len(d.newcomers) >= maxNewcomers {
		return
	}
	if n.Actor != m.Actor {
		n.first = time.Now()
	}
	if n.Meta, n.last = m, time.Now(); d.newcomers == nil {
		d.newcomers = map[string]newcomer{}
	}
	d.newcomers[m.Name] = n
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
		if v.Members[name].Actor == n.Actor {
			delete(d.newcomers, name)
		} else if !n.isGone() && n.last.Sub(n.first) >= logAfter {
			sites[name] = n.WantedSite
		}
	}
	return sites
}
