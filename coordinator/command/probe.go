package command

import (
	"github.com/cespare/xxhash/v2"

	"github.com/dynaring/dynaring/coordinator/waitq"
)

// This file has probes: plain reads with which a blocking command finds out that it has to
// wait, without the locks and the transaction of a real attempt.

const (
	probeKey       = "dynaring.fingerprint" // key: answers the key's fingerprint
	probeCommitted = "dynaring.committed"   // key: the same, at the slot leader and after the transaction that holds the slot
	ProbeStream    = "dynaring.drained"     // key id [group consumer]: answers as [Reply.Drained] reads it
)

var probeKeyArg = []byte(probeKey)

// ProbeID identifies what a client waits for in one key. Probes with the same ID get the same
// answer as long as the key does not change.
type ProbeID struct {
	key, group, consumer, id uint64 // hashes
	db                       uint8
}

// ProbeID returns the ID of the probe for the i-th key. Call it before SetLast.
func (a *Blocking) ProbeID(i int) ProbeID {
	q := ProbeID{key: xxhash.Sum64(a.keys[i]), db: a.NonBlocking.DB}
	if a.ReadsStreams() {
		q.id = xxhash.Sum64(a.read.IDs[i])
	}
	if a.read.Group != nil {
		q.group, q.consumer = xxhash.Sum64(a.read.Group), xxhash.Sum64(a.read.Consumer)
	}
	return q
}

// ConsumerID returns a hash of the consumer, the group and the streams of an XREADGROUP. ok is
// false for any other command.
func (a *Blocking) ConsumerID() (id uint64, ok bool) {
	if a.read.Group == nil {
		return 0, false
	}
	const prime = 31
	id = xxhash.Sum64(a.read.Consumer)*prime + xxhash.Sum64(a.read.Group) + uint64(a.NonBlocking.DB)
	for _, key := range a.keys {
		id = id*prime + xxhash.Sum64(key)
	}
	return id, true
}

// ProbeKey returns the command that answers the [waitq.Fingerprint] of the i-th key. It reads only the key's head.
func (a *Blocking) ProbeKey(i int) Request {
	return Request{a.NonBlocking.DB, [][]byte{probeKeyArg, a.keys[i]}}
}

// ProbeCommitted is ProbeKey for a client that a transaction may have woken. It waits for the slot's
// lock, and so sees all of that transaction's writes.
func (a *Blocking) ProbeCommitted(i int) Request {
	return Request{a.NonBlocking.DB, [][]byte{[]byte(probeCommitted), a.keys[i]}}
}

func fingerprint(tx *Tx, _ *Call) Reply { return Int(int64(waitq.FingerprintOf(tx.cell, tx.Now))) }

// ProbeStream returns the command that tells whether the i-th stream has something for the client: see [Reply.Drained].
func (a *Blocking) ProbeStream(i int) Request {
	args := [][]byte{[]byte(ProbeStream), a.keys[i], a.read.IDs[i]}
	if a.read.Group != nil {
		args = append(args, a.read.Group, a.read.Consumer)
	}
	return Request{a.NonBlocking.DB, args}
}

// Drained is a state of a stream in which a probe found no entry.
type Drained struct {
	Fingerprint waitq.Fingerprint
	Last        []byte // the stream's last id in that state
}

// Drained reads the reply to a ProbeStream. ok is false if the client would get entries or an error.
func (r *Reply) Drained() (d Drained, ok bool) {
	l := r.List()
	if len(l) != 2 {
		return d, false
	}
	return Drained{waitq.Fingerprint(l[0].Int()), append([]byte(nil), l[1].Bytes()...)}, true
}
