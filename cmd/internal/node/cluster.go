package node

import (
	"strconv"

	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/storage/version"
)

// cluster answers what clients ask about the cluster as a whole: it puts
// together what the layers know.
type cluster struct{ n *Node }

// Local returns the cell as this node's replica holds it.
func (c cluster) Local(key wire.Key) (*version.Cell, error) {
	c.n.follow.WeakRead(key.Slot)
	return c.n.replica.Held(key)
}

// Seen returns the context for a reader for whom the cell is the whole state of the key.
func (c cluster) Seen(key wire.Key, cell *version.Cell) version.Context {
	r := c.n.gossip.View().Ring
	if r == nil || r.Lookup(key.Slot).Role(c.n.cfg.Name) != ring.Owner {
		return cell.Context()
	}
	return c.n.replica.Seen(key, cell)
}

// Quorum returns the cluster's N and this node's R and W.
func (c cluster) Quorum() (n, r, w int) {
	n = c.n.cfg.N
	if v := c.n.gossip.View(); v.Ring != nil {
		n = v.Ring.Config().N
	}
	return n, c.n.cfg.R, c.n.cfg.W
}

// actorNames maps the actor ids of data directories to member names, as of one history.
type actorNames struct {
	history *ring.History
	byID    map[uint64]string
}

// ActorName returns an actor in readable form, by the name of its node: "n1", "n1/2".
func (c cluster) ActorName(a version.Actor) string {
	h := c.n.gossip.View().History
	names, _ := c.n.names.Load().(actorNames)
	if names.history != h {
		names = actorNames{history: h, byID: map[uint64]string{}}
		for _, e := range h.Events() {
			if e.Kind == ring.Join {
				names.byID[e.Actor] = e.Name
			}
		}
		c.n.names.Store(names)
	}
	name, ok := names.byID[a.ID]
	if !ok {
		return a.String()
	}
	if a.Inc > 0 {
		name += "/" + strconv.FormatUint(uint64(a.Inc), 10)
	}
	return name
}

// Expired returns how many expired keys were collected on this node's initiative. Each
// key counts on one node of the cluster only.
func (c cluster) Expired() int64 { return int64(c.n.background.collect.Status().Expired) }

// Members returns how many nodes are members.
func (c cluster) Members() int {
	if v := c.n.gossip.View(); v.Ring != nil {
		return len(v.Ring.Members())
	}
	return 1
}
