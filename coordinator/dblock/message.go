package dblock

import (
	"cmp"
	"encoding/binary"

	"github.com/dynaring/dynaring/storage/codec"
)

// The values of op and outcome are part of the peer protocol.
//
//	request  op, claim; of opList only op
//	answer   outcome; of opList: claims
//	claim    time 8, bytes node, databases 32

// op is what a request asks of a member.
type op uint8

const (
	opAcquire op = iota + 1 // grant the lock, or renew its lease
	opPrepare               // store the lock, and keep it until it is released
	opRevoke                // let the lock's flush commit no more, and renew the lease for its recovery
	opRelease               // drop the lock
	opList                  // name the prepared locks
)

// outcome is a member's answer.
type outcome uint8

const (
	unanswered outcome = iota
	granted
	draining    // commands that began before the lock still use its databases
	heldByOlder // an older lock has one of the databases
	heldByNewer // only newer locks have
	lost        // the lock has expired, or is revoked
)

// ID identifies a lock, and the flush that holds it.
type ID struct {
	Time int64  // Unix ns; no node uses one twice
	Node string // of the flush's client
}

func (id ID) isOlderThan(other ID) bool {
	return cmp.Or(cmp.Compare(id.Time, other.Time), cmp.Compare(id.Node, other.Node)) < 0
}

// Claim says which databases a lock is for.
type Claim struct {
	ID
	DBs Set
}

func (c *Claim) append(dst []byte) []byte {
	dst = codec.AppendBytes(binary.LittleEndian.AppendUint64(dst, uint64(c.Time)), c.Node)
	for _, word := range c.DBs {
		dst = binary.LittleEndian.AppendUint64(dst, word)
	}
	return dst
}

func decodeClaims(b []byte) (claims []Claim, ok bool) {
	d := codec.Read(b)
	for len(d.Rest) > 0 && !d.Bad {
		c := Claim{ID: ID{Time: int64(d.Uint64()), Node: string(d.Bytes())}}
		for i := range c.DBs {
			c.DBs[i] = d.Uint64()
		}
		claims = append(claims, c)
	}
	return claims, d.Done()
}
