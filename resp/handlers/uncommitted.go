package handlers

import (
	"bytes"
	"slices"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/keyspace"
	"github.com/dynaring/dynaring/coordinator/quorum"
	"github.com/dynaring/dynaring/coordinator/txn"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/resp/dispatch"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/storage/rowkey"
	"github.com/dynaring/dynaring/storage/version"
)

// Read-your-writes for keyspace commands in a script or MULTI. KEYS, SCAN and DBSIZE read what
// is stored, and a transaction stores nothing before its commit. So they also look up each key
// that the transaction has written.

// readKeyspace calls read with the client's quorum. In a transaction it first takes the locks, and the quorum includes their
// leaders. So the read sees all earlier writes to the transaction's slots, and no later one. none is the result for a
// database without keys, as it is once the transaction has flushed it.
func readKeyspace[T any](c *dispatch.Caller, none T, read func(quorum.ScanQuorum) (T, error)) (T, error) {
	if err := c.Keys.UseDB(c.Context, c.Session.DB); err != nil || c.Keys.HasFlushed(c.Session.DB) {
		return none, err
	}
	t := c.Keys.Txn()
	if t == nil {
		return read(quorum.ScanQuorum{R: c.Session.R})
	}
	if err := t.LockSlots(); err != nil {
		return none, err
	}
	found, err := read(quorum.ScanQuorum{R: c.Session.R, LockedAt: t.LeadersIn, Now: t.Now()})
	if err == quorum.ErrLeaderMissed { // the slots may have another leader by then
		return none, t.Abort(txn.ErrRetry)
	}
	return found, err
}

// onEach returns one command for each key.
func onEach(name string, keys []wire.Key) []command.Request {
	commands := make([]command.Request, len(keys))
	for i, k := range keys {
		commands[i] = command.Request{DB: k.DB, Args: [][]byte{[]byte(name), k.Key}}
	}
	return commands
}

// mergeUncommitted applies the transaction's writes to a page of stored keys. The page begins
// at a position, and ends in slot last at the latest.
func mergeUncommitted(c *dispatch.Caller, page *keyspace.KeyPage, at keyspace.Position, last uint16) error {
	if !page.Done {
		last = page.Next.Slot
	}
	t := c.Keys.Txn()
	if t == nil {
		return nil
	}
	written, err := t.Written(wire.OnlyDB(c.Session.DB), at.Slot, last)
	written = slices.DeleteFunc(written, func(k wire.Key) bool {
		return !isAfter(k, at) || !page.Done && isAfter(k, page.Next)
	})
	if len(written) == 0 {
		return err
	}
	types, err := c.AskIn(onEach("type", written)...)
	if err != nil {
		return err
	}
	var now keyspace.KeyPage
	stored := 0 // how many keys of the page are dealt with
	keep := func(until int) {
		now.Keys, now.Shapes = append(now.Keys, page.Keys[stored:until]...), append(now.Shapes, page.Shapes[stored:until]...)
		stored = until
	}
	for i, k := range written {
		before, found := slices.BinarySearchFunc(page.Keys, k, wire.CompareKeys)
		if keep(before); found {
			stored++
		}
		if kind, exists := version.KindNamed(string(types[i].Bytes())); exists {
			now.Keys, now.Shapes = append(now.Keys, k), append(now.Shapes, wire.Shape{Kind: kind, Siblings: uncounted})
		}
	}
	keep(len(page.Keys))
	page.Keys, page.Shapes = now.Keys, now.Shapes
	return nil
}

// uncounted is the number of siblings of a key that the transaction has written. To count them loads their values, so it
// waits until a SCAN asks.
const uncounted = -1

// countSiblings returns how many siblings a string has, given its shape in a page.
func countSiblings(c *dispatch.Caller, k wire.Key, shape wire.Shape) (int, error) {
	if shape.Siblings != uncounted {
		return shape.Siblings, nil
	}
	replies, err := c.AskIn(onEach("dget", []wire.Key{k})...)
	if err != nil {
		return 0, err
	}
	return len(replies[0].List()[1].List()), nil
}

// isAfter reports whether a scan that starts at a position reaches a key.
func isAfter(k wire.Key, at keyspace.Position) bool {
	return k.Slot > at.Slot || k.Slot == at.Slot && bytes.Compare(rowkey.AppendCell(nil, k.Slot, k.DB, k.Key), at.After) > 0
}

// uncommittedKeys returns the keys that the transaction has written in some slots; nil: in all.
func uncommittedKeys(c *dispatch.Caller, dbs wire.DBs, ranges []ring.Range) (keys []wire.Key, err error) {
	t := c.Keys.Txn()
	if t == nil {
		return nil, nil
	}
	if ranges == nil {
		return t.Written(dbs, 0, ring.Slots-1)
	}
	for _, r := range ranges {
		some, err := t.Written(dbs, r.Lo, r.Hi)
		if err != nil {
			return nil, err
		}
		keys = append(keys, some...)
	}
	return keys, nil
}

// uncommittedKeyDelta returns by how many keys the transaction has grown the client's database.
func uncommittedKeyDelta(c *dispatch.Caller) (n int64, err error) {
	written, err := uncommittedKeys(c, wire.OnlyDB(c.Session.DB), c.LedSlots())
	if len(written) == 0 {
		return 0, err
	}
	exist, err := c.AskIn(onEach("exists", written)...)
	if err != nil {
		return 0, err
	}
	for i := range exist {
		n += exist[i].Int()
	}
	stored, err := readKeyspace(c, 0, func(q quorum.ScanQuorum) (int64, error) { return c.Server.Backend.CountLocked(c.Context, q.R, written) })
	return n - stored, err
}
