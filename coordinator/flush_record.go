package coordinator

import (
	"encoding/binary"
	"slices"

	"github.com/zeebo/xxh3"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/dblock"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/storage/codec"
)

// The redo record of a flush is an ordinary string in a locked database, so that it commits with the transaction's
// other writes, and needs no replication of its own.
//
//	key    "dynaring:flush:" time ":" node, of the lock's ID
//	value  time of the commit 8, n, n × scope, digests of the kept keys
//	scope  databases 2, n, n × (first slot 2, last slot 2)

// FlushScope is what a flush deletes.
type FlushScope struct {
	DBs   wire.DBs
	Slots []ring.Range // none: all
}

func (s FlushScope) has(k wire.Key) bool {
	return s.DBs.Has(k.DB) && (len(s.Slots) == 0 || slices.ContainsFunc(s.Slots, func(r ring.Range) bool { return r.Contains(k.Slot) }))
}

// flushRecord says which keys the sweep has to delete.
type flushRecord struct {
	committed int64 // Unix ms
	scopes    []FlushScope
	kept      map[keyDigest]bool // the record itself, and the keys that the transaction has deleted, and may have written anew
}

// keyDigest stands for a key and its database.
type keyDigest [16]byte

func digestOf(k wire.Key) keyDigest { return xxh3.Hash128Seed(k.Key, uint64(k.DB)).Bytes() }

func (r *flushRecord) keep(k wire.Key) { r.kept[digestOf(k)] = true }

func (r *flushRecord) sweeps(k wire.Key) bool {
	return slices.ContainsFunc(r.scopes, func(s FlushScope) bool { return s.has(k) }) && !r.kept[digestOf(k)]
}

func flushRecordKey(c dblock.Claim) wire.Key {
	key := command.FlushRecordKey(c.Time, c.Node)
	return wire.Key{Slot: ring.Slot(key), DB: c.DBs.First(), Key: key}
}

func (r *flushRecord) encode() []byte {
	b := binary.AppendUvarint(binary.LittleEndian.AppendUint64(nil, uint64(r.committed)), uint64(len(r.scopes)))
	for _, s := range r.scopes {
		b = binary.AppendUvarint(binary.LittleEndian.AppendUint16(b, uint16(s.DBs)), uint64(len(s.Slots)))
		for _, slots := range s.Slots {
			b = binary.LittleEndian.AppendUint16(binary.LittleEndian.AppendUint16(b, slots.Lo), slots.Hi)
		}
	}
	for digest := range r.kept {
		b = append(b, digest[:]...)
	}
	return b
}

const errBadFlushRecord = command.Fault("ERR the redo record of a flush is malformed")

func decodeFlushRecord(b []byte) (*flushRecord, error) {
	d := codec.Read(b)
	r := &flushRecord{committed: int64(d.Uint64()), scopes: make([]FlushScope, d.Count(3)), kept: map[keyDigest]bool{}}
	for i := range r.scopes {
		r.scopes[i].DBs = wire.DBs(d.Uint16())
		for range d.Count(4) {
			slots := ring.Range{Lo: d.Uint16(), Hi: d.Uint16()}
			d.Check(slots.Lo <= slots.Hi && slots.Hi < ring.Slots)
			r.scopes[i].Slots = append(r.scopes[i].Slots, slots)
		}
	}
	if d.Bad || len(d.Rest)%len(keyDigest{}) != 0 {
		return nil, errBadFlushRecord
	}
	for digest := range slices.Chunk(d.Rest, len(keyDigest{})) {
		r.kept[keyDigest(digest)] = true
	}
	return r, nil
}
