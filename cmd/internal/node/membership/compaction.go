package membership

import (
	"context"
	"log/slog"
	"slices"
	"time"

	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/ring/mesh"
	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/storage/wakeup"
)

const (
	// compactionCheck is how often a node checks whether the history is due for compaction.
	compactionCheck = 10 * time.Second
	// confirmTimeout bounds the wait for one member's confirmation.
	confirmTimeout = 5 * time.Second
)

// Compactor compacts the membership history: ring/history_compaction.go has the rules. The first live member
// does it, and a rival does no harm. Confirmations add up, so the members need never be up all at once.
type Compactor struct {
	Mesh   *mesh.Mesh
	Logger *slog.Logger

	prefix    ring.Prefix
	confirmed map[uint64]bool // the actors that have the prefix; nil: no compaction is under way
}

// Run compacts the history whenever that is due, until ctx ends.
func (c *Compactor) Run(ctx context.Context) error {
	for wakeup.Sleep(ctx, compactionCheck) == nil {
		if err := c.compactIfDue(ctx); err != nil {
			c.Logger.Warn("cannot compact the membership history", "err", err)
		}
	}
	return nil
}

func (c *Compactor) compactIfDue(ctx context.Context) error {
	v := c.Mesh.View()
	members := v.Ring.Everyone()
	precedes := func(m ring.Member) bool { return m.Name < c.Mesh.Self && v.Alive[m.Name] }
	if slices.ContainsFunc(members, precedes) {
		return nil
	}
	if c.confirmed == nil || !v.History.HasPrefix(c.prefix) {
		prefix, isDue := v.History.DueCompaction()
		if c.confirmed = nil; !isDue {
			return nil
		}
		c.prefix, c.confirmed = prefix, map[uint64]bool{}
	}
	if !c.collectConfirmations(ctx, members) {
		return nil
	}
	snapshot, err := v.History.SnapshotOf(c.prefix)
	if err != nil || c.Mesh.View().History != v.History { // there may be another member to ask
		return err
	}
	return c.Mesh.Gossip.Add(snapshot)
}

// collectConfirmations asks the members that have not confirmed the prefix, and reports whether all have now.
func (c *Compactor) collectConfirmations(ctx context.Context, members []ring.Member) bool {
	for _, m := range members {
		if m.Name == c.Mesh.Self {
			c.confirmed[m.Actor] = true
		} else if !c.confirmed[m.Actor] && c.Mesh.Peers.Up(m.Name) {
			differs, _, err := peer.Ask(ctx, &c.Mesh.Peers, m.Name, peer.KindHistory, ring.Summary{c.prefix}.Encode(), confirmTimeout)
			c.confirmed[m.Actor] = err == nil && len(differs) == 0
		}
	}
	return !slices.ContainsFunc(members, func(m ring.Member) bool { return !c.confirmed[m.Actor] })
}
