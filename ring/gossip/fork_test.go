package gossip

import (
	"errors"
	"testing"

	"github.com/dynaring/dynaring/ring"
)

// Copies forked with the same word form one cluster with the same members. It is distinct from
// the original cluster, and from forks with another word.
func TestFork(t *testing.T) {
	original, err := ring.NewHistory(
		ring.Event{ID: 1, Time: 1, Kind: ring.Found, Config: &ring.Config{Cluster: 7, N: 3, Placement: ring.PlacementEqual, Partitions: 16}},
		ring.Event{ID: 2, Time: 2, Kind: ring.Join, Name: "n1", Actor: 11, Weight: 1},
		ring.Event{ID: 3, Time: 3, Kind: ring.Join, Name: "n2", Actor: 12, Weight: 1},
	)
	if err != nil {
		t.Fatal(err)
	}
	clusters := map[uint64]bool{7: true}
	for _, word := range []string{"staging", "staging", "test"} {
		store := &memStore{}
		if _, err := Fork(store, word); !errors.Is(err, ErrNotJoined) {
			t.Fatalf("a directory of no cluster is forked: %v", err)
		}
		if err := errors.Join(store.PutMeta(historyKey, original.Encoded()), store.PutMeta(membersKey, []byte("addresses"))); err != nil {
			t.Fatal(err)
		}
		cluster, err := Fork(store, word)
		if err != nil {
			t.Fatal(err)
		}
		clusters[cluster] = true
		if again, err := Fork(store, word); err != nil || again != cluster {
			t.Fatalf("forked again with %s it belongs to %016x, %v", word, again, err)
		}
		h, err := StoredHistory(store)
		if err != nil || h.Cluster() != cluster || h.Len() != original.Len() || original.Cluster() != 7 {
			t.Fatalf("the history is of %016x, want %016x, with %d events, %v", h.Cluster(), cluster, h.Len(), err)
		}
		if b, _ := store.GetMeta(membersKey); len(b) > 0 {
			t.Fatal("it remembers where the originals are")
		}
	}
	if len(clusters) != 3 {
		t.Fatalf("%d clusters, want the original and two others", len(clusters))
	}
}
