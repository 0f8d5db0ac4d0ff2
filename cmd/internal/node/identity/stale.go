package identity

import (
	"context"
	"log/slog"
	"maps"
	"slices"

	"github.com/dynaring/dynaring/antientropy"
	"github.com/dynaring/dynaring/replica"
	"github.com/dynaring/dynaring/ring/gossip"
	"github.com/dynaring/dynaring/ring/mesh"
	"github.com/dynaring/dynaring/storage"
)

// staleKey marks a stale copy of a data directory, from when it is opened until DropStaleData
// is done.
const staleKey = "node/forget"

// MarkStaleCopy durably marks the directory if it is a stale copy. If there are members to
// rejoin, it also discards the copy's membership, which belongs to the original directory: the
// node then joins under its name as if it had lost its disk.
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

// IsJoining reports whether the directory has yet to join a cluster: it is new, or a stale copy.
func IsJoining(store *storage.Store) (bool, error) {
	if stale, err := HasStaleData(store); err != nil || stale {
		return stale, err
	}
	h, err := gossip.StoredHistory(store)
	return err == nil && h.Len() == 0, err
}

// Seeds returns the addresses through which the node finds its cluster. For a stale copy they
// include the members that the copy knows: otherwise a node without --join would found a
// cluster of its own.
func Seeds(store *storage.Store, join []string) ([]string, error) {
	if stale, err := HasStaleData(store); err != nil || !stale {
		return join, err
	}
	seeds := slices.Concat(join, storedAddrs(store))
	slices.Sort(seeds)
	return slices.Compact(seeds), nil
}

// FirstNodes returns the nodes with which this one may found a cluster by itself. A stale copy gets
// none, but the cluster that it knows: it must only rejoin that, as no operator watches.
func FirstNodes(store *storage.Store, names []string) (_ []string, formerCluster uint64, _ error) {
	if stale, err := HasStaleData(store); err != nil || !stale || len(names) == 0 {
		return names, 0, err
	}
	members, _ := gossip.StoredMembers(store) // if they are damaged, any cluster will do
	for _, m := range members {
		formerCluster = m.Cluster
	}
	return nil, formerCluster, nil
}

// storedAddrs returns the gossip addresses of the members that a directory remembers.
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

// DropStaleData drops a stale copy's data wherever other owners have the current state. It must
// finish before any client or peer can read (invariant: no resurrection).
func DropStaleData(ctx context.Context, store *storage.Store, m *mesh.Mesh, r *replica.Replica, log *slog.Logger) error {
	if stale, err := HasStaleData(store); err != nil || !stale {
		return err
	}
	if err := antientropy.DropRestoredData(ctx, m.View().Ring, m.Self, r); err != nil {
		return err
	}
	log.Info("dropped the stale data of a copied data directory, in slots where other replicas have the current data")
	return store.PutMeta(staleKey, nil)
}
