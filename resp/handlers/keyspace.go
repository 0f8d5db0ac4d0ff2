package handlers

import (
	"math/rand/v2"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/command/proto"
	"github.com/dynaring/dynaring/coordinator/keyspace"
	"github.com/dynaring/dynaring/coordinator/quorum"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/resp/dispatch"
	"github.com/dynaring/dynaring/resp/output"
	"github.com/dynaring/dynaring/resp/topology"
	"github.com/dynaring/dynaring/ring"
)

const (
	errFirstDB  = command.Fault("ERR invalid first DB index")
	errSecondDB = command.Fault("ERR invalid second DB index")
	errSwapDB   = command.Fault("ERR SWAPDB is not supported: the keys of two databases, which are on many nodes, cannot change places at once")
)

const (
	// keysPage is how many keys KEYS reads in one step.
	keysPage = 512
	// sampledKeys is among how many keys RANDOMKEY chooses. Redis samples 15.
	sampledKeys = 64
)

// keys answers every key that matches. If it cannot read all of them, it fails.
func keys(c *dispatch.Caller, args [][]byte) any {
	all := len(args[1]) == 1 && args[1][0] == '*'
	prefix := command.GlobPrefix(args[1])
	mine := c.SlotsSince(max(c.Session.ConnectedAt, c.Session.SlotsCheckedAt)) // unlike with SCAN, clients expect no duplicates
	mine = slotsMatching(mine, args[1])
	return spooled(c, func(found *output.Spool) error {
		for at, done := (keyspace.Position{}), false; !done; {
			page, err := scanPage(c, mine, prefix, at, keysPage)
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

// randomKey reads a sample of keys from a random slot on, and answers one of them at random.
// If all keys fit into the sample, each has the same chance. If there are more, choosing from a
// sample makes sure that a key after a gap is not chosen far more often than its neighbours.
func randomKey(c *dispatch.Caller, _ [][]byte) any {
	start := keyspace.Position{Slot: uint16(rand.IntN(ring.Slots))}
	mine := c.LedSlots()
	var some []wire.Key
	for at, wrapped := start, false; len(some) < sampledKeys; {
		page, err := scanPage(c, mine, nil, at, sampledKeys-len(some))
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
			at, wrapped = keyspace.Position{}, true
		}
	}
	if len(some) == 0 {
		return nil
	}
	return some[rand.IntN(len(some))].Key
}

// swapDB only swaps a database with itself.
func swapDB(c *dispatch.Caller, args [][]byte) any {
	if c.Session.View == topology.ClusterView {
		return command.ErrNotInCluster("SWAPDB")
	}
	for i, malformed := range []error{errFirstDB, errSecondDB} {
		if _, err := command.ParseInt32(args[i+1]); err != nil {
			return malformed
		}
	}
	var dbs [2]uint8
	for i := range dbs {
		var err error
		if dbs[i], err = c.Keys.Env.ParseDB(args[i+1]); err != nil {
			return err
		}
	}
	if dbs[0] != dbs[1] {
		return errSwapDB
	}
	return proto.OK
}

func dbSize(c *dispatch.Caller, _ [][]byte) any {
	k, err := readKeyspace(c, wire.KeyCount{}, func(q quorum.ScanQuorum) (wire.KeyCount, error) { return c.CountKeys(c.Context, q, c.Session.DB) })
	if err != nil {
		return err
	}
	added, err := uncommittedKeyDelta(c)
	if err != nil {
		return err
	}
	return int64(k.Live) + added
}

// spooled returns the array of the strings that fill adds, or the error of fill.
func spooled(c *dispatch.Caller, fill func(*output.Spool) error) (result any) {
	p := c.NewSpool(false)
	defer func() {
		if result != any(p) { // also after a panic
			p.Close()
		}
	}()
	if err := fill(p); err != nil {
		return err
	}
	return p
}
