package identity

import (
	"context"
	"log/slog"
	"maps"
	"slices"

	"github.com/dynaring/dynaring/antientropy"
	"github.com/dynaring/dynaring/cmd/internal/node/mesh"
	"github.com/dynaring/dynaring/replica"
	"github.com/dynaring/dynaring/ring/gossip"
	"github.com/dynaring/dynaring/storage"
)

// staleKey is set while a data directory is a copy with outdated data: from the moment
// when it is opened until forget is done.
const staleKey = "node/forget"

// MarkStaleCopy remembers, across a crash too, that this data directory is an old copy. If there are others
// to join, the node then joins under its name as one with an empty directory does: the membership
// in the copy is that of the directory that it was copied from.
func MarkStaleCopy(store *storage.Store, canRejoin bool) error {
	if !store.Copied() {
		return nil
	}
	if err := store.PutMeta(staleKey, []byte{1}); err != nil || !canRejoin {
		return err
	}
	return gossip.Unjoin(store)
}

// HasStaleData reports whether the directory is a stale copy whose data has not been dropped yet.
func HasStaleData(store *storage.Store) (bool, error) {
	mark, err := store.GetMeta(staleKey)
	return len(mark) > 0, err
}

// Seeds returns the addresses by which this node finds its cluster. After noteCopy they include the
// members that the copy knows: otherwise a node without --join would found a cluster of its own.
func Seeds(store *storage.Store, join []string) ([]string, error) {
	if stale, err := HasStaleData(store); err != nil || !stale {
		return join, err
	}
	seeds := slices.Concat(join, storedAddrs(store))
	slices.Sort(seeds)
	return slices.Compact(seeds), nil
}

// storedAddrs are the members that a directory remembers, for a node that has to find them again.
func storedAddrs(v gossip.Reader) []string {
	members, err := gossip.StoredMembers(v)
	if err != nil {
		return nil // the node finds them by --join
	}
	var out []string
	for _, name := range slices.Sorted(maps.Keys(members)) {
		out = append(out, members[name].GossipAddr)
	}
	return out
}

// DropStaleData drops outdated data from a copied data directory, before any client or other
// node can read it.
func DropStaleData(ctx context.Context, store *storage.Store, m *mesh.Mesh, r *replica.Replica, log *slog.Logger) error {
	if stale, err := HasStaleData(store); err != nil || !stale {
		return err
	}
	if err := antientropy.DropRestoredData(ctx, m.View().Ring, m.Self, r); err != nil {
		return err
	}
	log.Info("dropped the stale data of a copied data directory, in slots where other owners have the current data")
	return store.PutMeta(staleKey, nil)
}
