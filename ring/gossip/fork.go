package gossip

import (
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/cespare/xxhash/v2"

	"github.com/dynaring/dynaring/ring"
)

// forkKey holds the id of the last fork (8 bytes, little endian), and its word.
const forkKey = "gossip/fork"

// Fork moves a copied store into a new cluster, whose id is derived from the old id and a word.
// The same word gives the same id, so the copies of all nodes find each other again, and never
// talk to the originals. Fork is idempotent. It returns the new cluster, and fails if the node
// was not a member of any.
func Fork(store Store, word string) (cluster uint64, err error) {
	h, err := StoredHistory(store)
	if err != nil {
		return 0, err
	}
	if h.Cluster() == 0 {
		return 0, ErrNotJoined
	}
	last, err := store.GetMeta(forkKey)
	if err != nil {
		return 0, err
	}
	if cluster = forkedID(h.Cluster(), word); len(last) > 8 && string(last[8:]) == word {
		cluster = binary.LittleEndian.Uint64(last) // an earlier Fork may have been interrupted
	}
	if cluster == h.Cluster() {
		return cluster, nil
	}
	if err := store.PutMeta(forkKey, append(binary.LittleEndian.AppendUint64(nil, cluster), word...)); err != nil {
		return 0, err
	}
	events := slices.Clone(h.Events())
	for i := range events {
		if c := events[i].Config; events[i].Kind == ring.Found && c != nil {
			own := *c
			own.Cluster = cluster
			events[i].Config = &own
		}
	}
	if h, err = ring.NewHistory(events...); err != nil {
		return 0, fmt.Errorf("the cluster's history: %w", err)
	}
	// The members' addresses are those of the originals.
	if err := store.PutMeta(membersKey, nil); err != nil {
		return 0, err
	}
	return cluster, store.PutMeta(historyKey, h.Encoded())
}

// forkedID returns the id of a cluster's fork, never 0.
func forkedID(cluster uint64, word string) uint64 {
	return max(1, xxhash.Sum64(append(binary.LittleEndian.AppendUint64([]byte("fork"), cluster), word...)))
}
