package resp

import (
	"math/rand/v2"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/resp/proto"
)

const (
	errFirstDB  = fault("ERR invalid first DB index")
	errSecondDB = fault("ERR invalid second DB index")
	errSwapDB   = fault("ERR SWAPDB is not supported: the keys of two databases, which are on many nodes, cannot change places at once")
)

// keysPage is how many keys KEYS and RANDOMKEY read in one step.
const keysPage = 512

// keys answers every key that matches. If it cannot read all of them, it fails.
func keys(b *batch, args [][]byte) any {
	all := len(args[1]) == 1 && args[1][0] == '*'
	return b.spooled(func(found *spool) error {
		for at, done := (Position{}), false; !done; {
			page, err := b.scanPage(at, keysPage)
			for i := 0; i < len(page.Keys) && err == nil; i++ {
				if key := page.Keys[i].Key; all || command.Glob(args[1], key) {
					err = found.Add(command.Bulk(key))
				}
			}
			if err != nil {
				return err
			}
			at, done = page.Next, page.Done
		}
		return nil
	})
}

// randomKey reads a page of keys from a random slot on, and answers one of them at random.
// If all keys fit into a page, each has the same chance. If there are more, choosing from a
// whole page makes sure that a key after a gap is not chosen more often than its neighbours.
func randomKey(b *batch, _ [][]byte) any {
	start := Position{Slot: uint16(rand.IntN(slots))}
	var some []wire.Key
	for at, wrapped := start, false; len(some) < keysPage; {
		page, err := b.scanPage(at, keysPage-len(some))
		if err != nil {
			return err
		}
		at = page.Next
		for _, k := range page.Keys {
			if wrapped && k.Slot >= start.Slot {
				page.Done = true
				break
			}
			some = append(some, k)
		}
		if page.Done || wrapped && at.Slot >= start.Slot {
			if wrapped {
				break
			}
			at, wrapped = Position{}, true
		}
	}
	if len(some) == 0 {
		return nil
	}
	return some[rand.IntN(len(some))].Key
}

// swapDB only swaps a database with itself.
func swapDB(b *batch, args [][]byte) any {
	if b.ss.View == ClusterView {
		return command.ErrNotInCluster("SWAPDB")
	}
	for i, malformed := range []error{errFirstDB, errSecondDB} {
		if _, err := parseInt32(args[i+1]); err != nil {
			return malformed
		}
	}
	var dbs [2]uint8
	for i := range dbs {
		var err error
		if dbs[i], err = b.work.Env.ParseDB(args[i+1]); err != nil {
			return err
		}
	}
	if dbs[0] != dbs[1] {
		return errSwapDB
	}
	return proto.OK
}
