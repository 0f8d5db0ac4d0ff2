package identity

import (
	"errors"
	"fmt"
	"io/fs"
	"os"

	"github.com/dynaring/dynaring/ring/gossip"
	"github.com/dynaring/dynaring/storage"
)

// Fork makes a copied data directory a member of a new cluster: see gossip.Fork.
func Fork(dir, word string) (cluster uint64, err error) {
	if _, err := os.Stat(dir); errors.Is(err, fs.ErrNotExist) {
		return 0, fmt.Errorf("there is no data directory %s", dir) // Open would create it
	}
	o, member := storage.Options{Dir: dir}, false
	err = storage.Inspect(o, func(v storage.View) error {
		h, err := gossip.StoredHistory(v)
		member = h.Cluster() != 0
		return err
	})
	if err == nil && !member {
		err = gossip.ErrNotJoined
	}
	if err != nil {
		return 0, err
	}
	store, err := storage.Open(o)
	if err != nil {
		return 0, err
	}
	cluster, err = gossip.Fork(store, word)
	for _, key := range []string{recordKey, bookKey} { // the fencing state describes the originals
		if err == nil {
			err = store.PutMeta(key, nil)
		}
	}
	return cluster, errors.Join(err, store.Close())
}
