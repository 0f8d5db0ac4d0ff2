package wire

import (
	"bytes"

	"github.com/dynaring/dynaring/storage/codec"
)

// KindInspect asks what a replica holds of some keys, KindCollect asks it to drop dead
// cells. Both are answered after all work that was queued before.
//
//	request    n, n × (key, digest 8)
//	inspected  n, n × (flags 1, digest 8)
//	collected  n, n × (1: gone, 0: still there)
const (
	flagDead = 1 << iota
	flagHinted
	flagRecent
	flagConfined

	minInspectedBytes = 1 + 8
)

// Inspected is what a replica holds of one cell.
type Inspected struct {
	Digest uint64 // of its own cell, 0: none
	Dead   bool   // for at least replica.ClockMargin, by this replica's clock; an absent cell is dead too
	Hinted bool   // the replica also has another copy: a hint for some owner, or a transaction's
	// Recent means that within the last MaxMessageAge + OpLifetime such a copy or a stray may have
	// come or gone, or this replica was started.
	Recent bool
	// Confined means that this replica knows of no copy beyond the owners.
	Confined bool
}

// AppendQueries appends a KindInspect or KindCollect request to dst. KindCollect drops only cells
// that still have their digests. For a digest of 0, KindInspect may leave young pins out.
func AppendQueries(dst []byte, queries []Query) []byte {
	return appendList(dst, queries, func(dst []byte, a *Query) []byte { return appendHash(appendKey(dst, &a.Key), &a.Digest) })
}

// DecodeQueries reads a KindInspect or KindCollect request. The queries do not alias body.
func DecodeQueries(body []byte) ([]Query, error) {
	r := reader{Reader: codec.Read(bytes.Clone(body))}
	queries := list(&r, minQueryBytes, func() Query { return Query{Key: r.key(), Digest: r.Uint64()} })
	return queries, r.end("cells to inspect or collect")
}

// AppendInspected appends the answer to a KindInspect request to dst.
func AppendInspected(dst []byte, found []Inspected) []byte {
	return appendList(dst, found, func(dst []byte, f *Inspected) []byte {
		flags := flagIf(f.Dead, flagDead) | flagIf(f.Hinted, flagHinted) | flagIf(f.Recent, flagRecent) | flagIf(f.Confined, flagConfined)
		return appendHash(append(dst, flags), &f.Digest)
	})
}

// DecodeInspected reads the answer to a KindInspect request of n queries.
func DecodeInspected(body []byte, n int) ([]Inspected, error) {
	r := reader{Reader: codec.Read(body)}
	found := list(&r, minInspectedBytes, func() Inspected {
		flags := r.Byte()
		r.Check(flags&^(flagDead|flagHinted|flagRecent|flagConfined) == 0)
		return Inspected{
			Digest: r.Uint64(), Dead: flags&flagDead != 0, Hinted: flags&flagHinted != 0,
			Recent: flags&flagRecent != 0, Confined: flags&flagConfined != 0,
		}
	})
	r.Check(len(found) == n)
	return found, r.end("cells that were inspected")
}

// AppendCollected appends the answer to a KindCollect request to dst.
func AppendCollected(dst []byte, gone []bool) []byte {
	return appendList(dst, gone, func(dst []byte, is *bool) []byte { return append(dst, flagIf(*is, 1)) })
}
