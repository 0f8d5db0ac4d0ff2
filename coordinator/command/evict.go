package command

import (
	"encoding/binary"

	"github.com/dynaring/dynaring/coordinator/command/spec"
	"github.com/dynaring/dynaring/replica"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/storage/version"
)

// The internal commands by which package eviction has a slot leader delete a key. Their names and
// arguments are part of the peer protocol.
const (
	Evict         = "dynaring.evict"
	EvictStrictly = "dynaring.evictstrictly"
)

var evictCommands = []Command{
	{
		Spec: spec.Spec{Name: Evict, Arity: 3}, Internal: true,
		Class: RMW, NeedsBytes: NoBytes, Handler: evict, eventClass: eventEvicted, IgnoresIntent: true,
	},
	{
		Spec: spec.Spec{Name: EvictStrictly, Arity: 3}, Internal: true,
		Class: RMW, NeedsBytes: NoBytes, ReadsStrictly: true, Handler: evict, eventClass: eventEvicted, IgnoresIntent: true,
	},
}

// EvictRequest returns the request that evicts a key if its cell still has a digest.
func EvictRequest(k wire.Key, digest uint64) Request {
	return Request{k.DB, [][]byte{[]byte(Evict), k.Key, binary.LittleEndian.AppendUint64(nil, digest)}}
}

// EvictStrictlyRequest is [EvictRequest] for a collection that may go only because of its expiry.
// PERSIST and EXPIRE leave the elements as they are, so a tombstone that has not seen such a
// write would still remove all of them. A live collection is therefore only made to expire, which
// loses the merge against both. The same request deletes a collection that has expired.
func EvictStrictlyRequest(k wire.Key, digest uint64) Request {
	req := EvictRequest(k, digest)
	req.Args[0] = []byte(EvictStrictly)
	return req
}

// evict deletes a key unless it has changed since it was chosen, and answers whether it did. The
// write is backdated as in deleteSeen, so that a write in flight wins against it.
// A key that expired long ago is deleted too, to free its space, but that is no eviction.
func evict(tx *Tx, c *Call) Reply {
	if len(c.Args[2]) != 8 {
		return tx.Fail(ErrSyntax)
	}
	if c.Env.Strict.Has(c.Key.Key) && tx.Exists() { // it was chosen before the evictor knew the prefix
		return Int(0)
	}
	if IsFlushRecord(c.Key.Key) { // its sweep would take the flush for finished
		return Int(0)
	}
	live := tx.Exists()
	if !live && !IsLongExpired(tx.cell, tx.Now) || tx.cell.Digest() != binary.LittleEndian.Uint64(c.Args[2]) || tx.cell.IsUnfinished() {
		return Int(0)
	}
	tx.NoEvent = !live
	change := replica.Change{Kind: replica.Delete, Time: tx.cell.Context().Past.Latest() + 1}
	if kind := tx.cell.Kind(); live && kind != version.String && c.ReadsStrictly {
		change.Kind, change.Edit = replica.Edit, &version.Edit{Kind: kind, Expires: true, Expiry: version.LongAgo} // it causes no expired event
	} else if kind == version.String && tx.cell.End() != version.Forever {
		if delta, ok := tx.cell.FreeValues(); ok { // a tombstone would win against a concurrent PERSIST
			change = replica.Change{Kind: replica.Merge, Cell: delta}
		}
	}
	tx.Apply(change)
	if live && tx.wrote && c.Env.Evicted != nil {
		c.Env.Evicted()
	}
	return Int(1)
}

// IsLongExpired reports whether a cell still holds values that have all expired by every node's clock.
func IsLongExpired(c *version.Cell, now int64) bool {
	return c.End() > 0 && c.WholeDeadFrom() <= now-replica.ClockMargin.Milliseconds()
}
