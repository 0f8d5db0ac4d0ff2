package node

import (
	"context"
	"io"

	"github.com/dynaring/dynaring/cmd/internal/node/backups"
)

// openBackups builds the scheduler of the backups that the cluster makes of itself.
func (n *Node) openBackups() (err error) {
	n.backups, err = backups.Open(backups.Options{
		Settings: n.cfg.Backups, Mesh: &n.mesh, Store: n.store, Serving: n.phase.Serving.Load, Now: n.deps.Now,
		Logger: n.log.With("part", "backups"),
		Export: func(ctx context.Context, w io.Writer) error {
			_, err := n.exporter.Export(ctx, w)
			return err
		},
	})
	return err
}

// runBackups makes backups, once the node has its data and the cluster's users.
func (n *Node) runBackups(ctx context.Context) error {
	if !await(ctx, n.ready) || !await(ctx, n.users.Learnt()) {
		return nil
	}
	return n.backups.Run(ctx)
}
