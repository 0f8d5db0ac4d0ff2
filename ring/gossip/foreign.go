package gossip

import (
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/memberlist"
)

const (
	// foreignTTL is how long a foreign cluster is reported after its last contact. A cluster
	// that looks for its nodes at another cluster's addresses retries more often than this.
	foreignTTL = 3 * reconnectMax
	// foreignTries is how many nodes of another cluster are tried at a time.
	foreignTries = 3
	// maxForeign bounds the clusters that are remembered.
	maxForeign = 8
)

// ForeignCluster is a foreign cluster that this node has been in contact with.
type ForeignCluster struct {
	Cluster uint64
	Nodes   []string // that were alive there: "n2 at 10.0.0.2:7379"
	addrs   []string
	last    time.Time
}

// recordForeign remembers a foreign cluster from the node list that one of its nodes sent. d.mu
// is held.
func (d *delegate) recordForeign(cluster uint64, peers []*memberlist.Node) {
	if _, known := d.foreign[cluster]; !known && len(d.foreign) >= maxForeign {
		return
	}
	o := ForeignCluster{Cluster: cluster, last: time.Now()}
	for _, p := range peers {
		m, err := DecodeMeta(p.Meta) // a peer may list nodes of other clusters, and this node too
		alive := p.State == memberlist.StateAlive || p.State == memberlist.StateSuspect
		if err == nil && m.Cluster == cluster && alive && p.Address() != d.listen {
			o.addrs = append(o.addrs, p.Address())
			o.Nodes = append(o.Nodes, p.Name+" at "+p.Address())
		}
	}
	slices.Sort(o.Nodes)
	if d.foreign == nil {
		d.foreign = map[uint64]ForeignCluster{}
	}
	d.foreign[cluster] = o
}

// foreignClusters returns the foreign clusters that were heard of lately.
func (d *delegate) foreignClusters() []ForeignCluster {
	d.mu.Lock()
	defer d.mu.Unlock()
	maps.DeleteFunc(d.foreign, func(_ uint64, o ForeignCluster) bool { return time.Since(o.last) > foreignTTL })
	return slices.SortedFunc(maps.Values(d.foreign), func(a, b ForeignCluster) int { return cmp.Compare(a.Cluster, b.Cluster) })
}

// misdirectedAddrs returns addresses at which this node expects its own cluster, but a foreign
// one answers: a random few for each cluster. They are tried often, so that the report lasts
// until the mistake is corrected. Other addresses of a foreign cluster are not tried, or the
// two clusters would never forget each other.
func (j *joiner) misdirectedAddrs(v *View, retries map[string]retry) (out []string) {
	own := map[string]bool{}
	for name, alive := range v.Alive {
		own[v.Members[name].GossipAddr] = !alive
	}
	for _, seed := range j.g.opts.Seeds {
		own[seed], own[retries[seed].addr] = true, true
	}
	for _, o := range j.delegate.foreignClusters() {
		addrs := slices.DeleteFunc(slices.Clone(o.addrs), func(addr string) bool { return !own[addr] })
		rand.Shuffle(len(addrs), func(i, j int) { addrs[i], addrs[j] = addrs[j], addrs[i] })
		out = append(out, addrs[:min(len(addrs), foreignTries)]...)
	}
	return out
}

// ForeignClusters returns the other clusters that this node has met lately. Clusters meet when some
// node knows addresses in both. They never merge.
func (g *Gossip) ForeignClusters() []ForeignCluster {
	if d := g.delegate.Load(); d != nil {
		return d.foreignClusters()
	}
	return nil
}

// Describe tells the operator that two clusters are in contact, and what to do about it.
func (o ForeignCluster) Describe(v *View) string {
	return fmt.Sprintf("two clusters have met: %016x (%s), which this node belongs to, and %016x (%s). "+
		"They never mix, and what is written to one is not in the other. One of them looks for its nodes at addresses of the other. "+
		"If you want both, start the nodes of both again, one after the other, each with a --join that lists its own cluster's current addresses. "+
		"If one was created by mistake, see \"Two clusters have met\" in docs/operate/troubleshooting.md",
		v.History.Cluster(), strings.Join(v.Ring.Names(), ", "), o.Cluster, strings.Join(o.Nodes, ", "))
}
