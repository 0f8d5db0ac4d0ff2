package node

import (
	"context"
	"errors"
	"time"

	"github.com/dynaring/dynaring/antientropy/sites"
	"github.com/dynaring/dynaring/cmd/internal/node/membership"
	"github.com/dynaring/dynaring/cmd/internal/node/status"
	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/resp/acl"
	"github.com/dynaring/dynaring/resp/admin"
	"github.com/dynaring/dynaring/resp/broadcast"
	"github.com/dynaring/dynaring/resp/script/scriptstore"
	"github.com/dynaring/dynaring/resp/topology"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/ring/gossip"
	"github.com/dynaring/dynaring/ring/mesh"
	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/storage/version"
	"github.com/dynaring/dynaring/storage/version/vclock"
)

// cluster presents the node to the RESP server and its administrative commands, which see it
// only through their own interfaces.
type cluster struct{ n *Node }

// Local returns the cell as this node's replica holds it.
func (c cluster) Local(key wire.Key) (*version.Cell, error) {
	c.n.feed.WeakRead(key.Slot)
	return c.n.replica.GetWithHints(key)
}

// Seen returns the causal context to give a reader for whom the cell is the key's complete
// state.
func (c cluster) Seen(key wire.Key, cell *version.Cell) version.Context {
	r := c.n.mesh.View().Ring
	if r == nil || r.Lookup(key.Slot).Role(c.n.cfg.Name) != ring.Owner {
		return cell.Context()
	}
	return c.n.replica.ReadContext(key, cell)
}

// Quorum returns the cluster's N and this node's R and W.
func (c cluster) Quorum() (n, r, w int) {
	n = c.n.cfg.N
	if v := c.n.mesh.View(); v.Ring != nil {
		n = v.Ring.Config().N
	}
	return n, c.n.cfg.R, c.n.cfg.W
}

// Expired returns how many expired keys were collected on this node's initiative. Each
// key counts on one node of the cluster only.
func (c cluster) Expired() int64 { return int64(c.n.workers.Collector.Status().Expired) }

func (c cluster) ExpiredFields() int64 { return c.n.expiry.Removed() }

// Members returns how many nodes are members.
func (c cluster) Members() int {
	if v := c.n.mesh.View(); v.Ring != nil {
		return len(v.Ring.Members())
	}
	return 1
}

// Loading reports whether the node cannot serve its data yet.
func (c cluster) Loading() bool {
	_, err := c.n.coordinator.Route(0, command.Reading)
	return errors.Is(err, ring.ErrLoading) || errors.Is(err, route.ErrNotOwner) || c.n.phase.Preloading.Load()
}

// The remaining methods are implemented by the node's components.

func (c cluster) Owns(slot uint16) bool            { return c.n.slots.Owns(slot) }
func (c cluster) Slots() *topology.SlotTable       { return c.n.slots.Table() }
func (c cluster) RecentSlots() *topology.SlotTable { return c.n.slots.Recent() }

func (c cluster) Upgraded(v peer.Version) bool { return c.n.gate.Upgraded(v) }
func (c cluster) Require(v peer.Version)       { c.n.gate.Require(v) }

func (c cluster) Others() []string           { return c.n.mesh.Others(c.n.mesh.View().Ring) }
func (c cluster) Reaches(member string) bool { return c.n.mesh.Reaches(member) }

func (c cluster) IsPrompt(member string) bool { return c.n.mesh.IsPrompt(member) }
func (c cluster) MayBeBypassed() bool         { return c.n.mesh.MayBeBypassed() }

// HasEnded reports whether a member's address refuses connections. One without an address may be anywhere.
func (c cluster) HasEnded(member string) bool {
	return c.n.mesh.View().Members[member].PeerAddr != "" && c.n.mesh.Peers.Presence(member) == peer.Gone
}

func (c cluster) Send(member string, message []byte) broadcast.Answer {
	return c.n.mesh.Send(member, mesh.Delivery(broadcast.IsPublication(message)), message)
}

func (c cluster) Call(member string, message []byte, done func(answer []byte)) {
	c.n.mesh.CallInOrder(member, mesh.NowOrNever, peer.KindBroadcast, message, time.Time{}, func(r peer.Reply) { done(r.Body) })
}

func (c cluster) Connection(member string) int64 { return c.n.mesh.Connection(member) }

func (c cluster) ScriptStore(k scriptstore.Kind) *scriptstore.Store { return c.n.scripts.Current(k) }
func (c cluster) StoreScripts(k scriptstore.Kind, items ...scriptstore.Item) error {
	return c.n.scripts.Publish(k, items...)
}

func (c cluster) ActorName(a vclock.Actor) string { return c.n.explainer.ActorName(a) }
func (c cluster) Explain(ctx context.Context, key wire.Key, field []byte) (any, error) {
	return c.n.explainer.Explain(ctx, key, field)
}
func (c cluster) Peek(ctx context.Context, q admin.Peek) (any, error) {
	return c.n.explainer.Peek(ctx, q)
}
func (c cluster) Backups(_ context.Context, user *acl.User) (any, error) {
	return status.RedactKeyNames(c.n.backups.Status().Reply(), user), nil
}

func (c cluster) Info() []admin.Section { return c.n.metrics.Info() }
func (c cluster) Status(ctx context.Context, user *acl.User) (any, error) {
	return c.n.status.Cluster(ctx, user)
}

func (c cluster) Settled(ctx context.Context) (any, error) { return c.n.status.Settled(ctx) }
func (c cluster) StartCompare() error                      { return c.n.status.StartCompare() }
func (c cluster) History(ctx context.Context) (any, error) { return c.n.status.History(ctx) }
func (c cluster) Ring(ctx context.Context) (any, error)    { return c.n.status.Ring(ctx) }

func (c cluster) Init(ctx context.Context) (any, error) { return c.n.membership.Init(ctx) }
func (c cluster) Change(ctx context.Context, change gossip.Change) error {
	return c.n.membership.Change(ctx, change)
}
func (c cluster) Plan(ctx context.Context, changes []gossip.Change, user *acl.User) (any, error) {
	return c.n.membership.Plan(ctx, changes, user)
}

func (c cluster) SiteRing() *ring.Ring { return c.n.mesh.View().Ring }

func (c cluster) InOtherSites() (names []string) {
	for _, site := range c.n.mesh.View().Ring.OtherSites() {
		names = append(names, site.Names()...)
	}
	return names
}

func (c cluster) ChangeSites(change sites.Change) (any, error) {
	text, err := c.n.sites.Change(change)
	return text, membership.Refusal(err)
}
