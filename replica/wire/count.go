package wire

import (
	"encoding/binary"
	"slices"

	"github.com/dynaring/dynaring/replica/merkle"
	"github.com/dynaring/dynaring/storage/codec"
)

// KindCount asks how many keys of some slot ranges are alive, or only for the hashes of the
// ranges. Only current owners of all the slots answer it.
//
//	request  flags 1 (1: only hashes, 2: of other databases than 0), now, n, n × (first slot 2, last
//	         slot 2), and with flag 2: database 1, 0 for all others
//	answer   n, n × (hash 8, counts), with flag 2 n × (hash 8, m, m × (database 1, counts))
//	counts   live keys, those that expire, their times to live in ms together
//
// If any of the keys is a hash with fields that expire, the answer ends with the number of such
// hashes for each of its counts.
const (
	flagHashes       = 1
	flagOthers       = 2
	minDBCountOnWire = 1 + 3
)

// CountRequest asks for the keys of ranges that are alive at the Unix time Now,
// in ms, or, with Hashes, only for the hashes of the ranges.
type CountRequest struct {
	Ranges []SlotRange
	Now    int64
	Hashes bool
	// Others selects database DB or, if DB is 0, all databases but 0.
	Others bool
	DB     uint8
}

// KeyCount is how many keys are alive.
type KeyCount = merkle.KeyCount

// Counted is how many keys of a range of slots are alive, and the hash of these slots. The
// hash is taken before the count, so everything that it covers is counted.
type Counted struct {
	Hash     uint64
	KeyCount           // in database 0
	Others   []DBCount // in other databases, in order, if the request was about them
}

// DBCount is how many keys of a database are alive.
type DBCount struct {
	DB uint8
	KeyCount
}

// AddDB adds n to its database's entry in counts, which is sorted by database.
func AddDB(counts []DBCount, n DBCount) []DBCount {
	at, ok := slices.BinarySearchFunc(counts, n.DB, func(c DBCount, db uint8) int { return int(c.DB) - int(db) })
	if !ok {
		return slices.Insert(counts, at, n)
	}
	counts[at].Add(n.KeyCount)
	return counts
}

// AppendCount appends a KindCount request to dst.
func AppendCount(dst []byte, c CountRequest) []byte {
	dst = append(dst, flagIf(c.Hashes, flagHashes)|flagIf(c.Others, flagOthers))
	dst = appendRanges(binary.AppendUvarint(dst, uint64(max(c.Now, 0))), c.Ranges)
	if c.Others {
		dst = append(dst, c.DB)
	}
	return dst
}

// DecodeCount reads a KindCount request.
func DecodeCount(body []byte) (c CountRequest, err error) {
	r := reader{Reader: codec.Read(body)}
	flags := r.Byte()
	r.Check(flags&^(flagHashes|flagOthers) == 0)
	c.Hashes, c.Others = flags&flagHashes != 0, flags&flagOthers != 0
	c.Now = int64(r.Uint())
	r.Check(c.Now >= 0)
	if c.Ranges = r.ranges(); c.Others {
		c.DB = r.Byte()
	}
	return c, r.end("slots to count")
}

// AppendCounted appends the answer to a KindCount request to dst.
func AppendCounted(dst []byte, c CountRequest, counted []Counted) []byte {
	dst = appendList(dst, counted, func(dst []byte, n *Counted) []byte {
		if dst = appendHash(dst, &n.Hash); !c.Others {
			return appendKeyCount(dst, n.KeyCount)
		}
		return appendList(dst, n.Others, func(dst []byte, o *DBCount) []byte { return appendKeyCount(append(dst, o.DB), o.KeyCount) })
	})
	var subexpiry uint64
	eachKeyCount(c, counted, func(n *KeyCount) { subexpiry |= n.Subexpiry })
	if subexpiry != 0 {
		eachKeyCount(c, counted, func(n *KeyCount) { dst = binary.AppendUvarint(dst, n.Subexpiry) })
	}
	return dst
}

// eachKeyCount calls fn with the counts in the answer to a request, in order.
func eachKeyCount(c CountRequest, counted []Counted, fn func(*KeyCount)) {
	for i := range counted {
		if !c.Others {
			fn(&counted[i].KeyCount)
			continue
		}
		for j := range counted[i].Others {
			fn(&counted[i].Others[j].KeyCount)
		}
	}
}

func appendKeyCount(dst []byte, n KeyCount) []byte {
	return binary.AppendUvarint(binary.AppendUvarint(binary.AppendUvarint(dst, n.Live), n.Expiring), n.TTL)
}

func (r *reader) keyCount() KeyCount {
	return KeyCount{Live: r.Uint(), Expiring: r.Uint(), TTL: r.Uint()}
}

// DecodeCounted reads the answer to a KindCount request.
func DecodeCounted(body []byte, c CountRequest) ([]Counted, error) {
	r := reader{Reader: codec.Read(body)}
	counted := list(&r, hashBytesOnWire+1, func() (n Counted) {
		if n.Hash = r.Uint64(); c.Others {
			n.Others = list(&r, minDBCountOnWire, func() DBCount { return DBCount{r.Byte(), r.keyCount()} })
		} else {
			n.KeyCount = r.keyCount()
		}
		return n
	})
	if len(r.Rest) > 0 {
		var subexpiry uint64
		eachKeyCount(c, counted, func(n *KeyCount) {
			n.Subexpiry = r.Uint()
			subexpiry |= n.Subexpiry
		})
		r.Check(subexpiry != 0)
	}
	r.Check(len(counted) == len(c.Ranges))
	return counted, r.end("counts of slots")
}
