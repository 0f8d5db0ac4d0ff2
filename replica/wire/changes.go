package wire

import (
	"encoding/binary"
	"math"
	"strconv"

	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/storage/codec"
)

// ChangeBatch is what a node reports to the subscribers of its change feed (package
// changefeed).
type ChangeBatch struct {
	All     ClientSet // the clients that must invalidate their whole cache
	By      uint64    // the client that has flushed all keys, as in Change; 0: none
	Changes []Change  // keys that were written here
	Events  []Event   // keyspace events of commands that ran here
}

// ClientSet selects clients by their mode of client-side caching.
type ClientSet uint8

const (
	TrackingClients  ClientSet = 1 << iota // default mode: invalidated for the keys that they have read
	BroadcastClients                       // BCAST mode: invalidated for all keys with a prefix

	AllClients = TrackingClients | BroadcastClients
)

// ByFlush is the By of deletes that are part of a flush. Broadcast clients are told once, when
// the flush ends.
const ByFlush = math.MaxUint64

// Change is one replica's report that a key has changed there.
type Change struct {
	Key Key
	By  uint64 // the only client that has written it, by a number that the client's node chose; 0: unknown
	End int64  // Unix ms at which the key expires, as in [version.Cell.KeyEnd]. It is not sent.
	// Succession is [version.Cell.Succession]. It is not sent.
	Succession int64

	// From and To are the cell's digests before and after, by which a subscriber matches the
	// reports of several replicas. To is 0 if it is unknown. For an Expiry, To is the time of
	// the expiry.
	From, To uint64
	Source   Source
	// WeakRead means that this replica has recently served a read of the slot that may have
	// missed a write on a majority.
	WeakRead bool
}

// Source says what has changed a key.
type Source uint8

const (
	Replicated Source = iota // a cell from another replica: replication, read repair, hinted handoff or anti-entropy
	Origin                   // a write that this replica has made itself
	Hint                     // a cell that is kept for another replica
	Expiry                   // the key has expired
)

// Event is a keyspace notification, with Redis's name and class.
type Event struct {
	Class Events
	Name  string
	Key   Key
	At    int64 // of "expired": the key's expiry in Unix ms; else 0
}

// KeyspaceChannel returns the channel that gets the event's name.
func (e *Event) KeyspaceChannel() []byte {
	return append([]byte("__keyspace@"+strconv.Itoa(int(e.Key.DB))+"__:"), e.Key.Key...)
}

// KeyeventChannel returns the channel that gets the event's key.
func (e *Event) KeyeventChannel() []byte {
	return []byte("__keyevent@" + strconv.Itoa(int(e.Key.DB)) + "__:" + e.Name)
}

// Events is a bit set of event classes and channels, as in notify-keyspace-events.
type Events uint32

// KindReport carries a ChangeBatch.
//
//	request  all 1, by 8, n, n × change, n, n × event
//	answer   nothing
//	change   key, by 8, from 8, to 8, source 1, flags 1 (1: weak read)
//	event    class, bytes name, key; and its time, if hasTime is set in class
const (
	hasTime = 1 << 32

	minReportOnWire = minKeyBytes + 3*8 + 2
	minEventOnWire  = 1 + 1 + minKeyBytes
)

// AppendReport appends a KindReport request to dst.
func AppendReport(dst []byte, n *ChangeBatch) []byte {
	dst = binary.LittleEndian.AppendUint64(append(dst, byte(n.All)), n.By)
	dst = appendList(dst, n.Changes, func(dst []byte, c *Change) []byte {
		dst = appendKey(dst, &c.Key)
		for _, number := range [...]uint64{c.By, c.From, c.To} {
			dst = binary.LittleEndian.AppendUint64(dst, number)
		}
		return append(dst, byte(c.Source), flagIf(c.WeakRead, 1))
	})
	return appendList(dst, n.Events, func(dst []byte, e *Event) []byte {
		class := uint64(e.Class)
		if e.At != 0 {
			class |= hasTime
		}
		if dst = appendKey(codec.AppendBytes(binary.AppendUvarint(dst, class), e.Name), &e.Key); e.At != 0 {
			dst = binary.AppendUvarint(dst, uint64(e.At))
		}
		return dst
	})
}

// DecodeReport reads a KindReport request. The keys share its memory.
func DecodeReport(body []byte) (n ChangeBatch, err error) {
	r := reader{Reader: codec.Read(body)}
	n.All, n.By = ClientSet(r.Byte()), r.Uint64()
	r.Check(n.All <= AllClients)
	n.Changes = list(&r, minReportOnWire, func() Change {
		c := Change{Key: r.key(), By: r.Uint64(), From: r.Uint64(), To: r.Uint64(), Source: Source(r.Byte())}
		flags := r.Byte()
		r.Check(c.Source <= Expiry && flags <= 1)
		c.WeakRead = flags == 1
		return c
	})
	n.Events = list(&r, minEventOnWire, func() Event {
		class := r.Uint()
		e := Event{Class: Events(class), Name: string(r.Bytes()), Key: r.key()}
		if class&hasTime != 0 {
			e.At = int64(r.Uint())
		}
		return e
	})
	return n, r.end("change batch")
}

// Subscription is a KindSubscribe request, which subscribes the sender to a node's change feed.
// An empty request is a reminder, and is answered with a Subscription.
//
//	request  flags 1 (1: of changes, 2: filtered), events; and a filter, if it has one
//	answer   number 8; and if the node is strict: a byte 1, and (slot, key 8, digest 8)…
type Subscription struct {
	Changes bool
	Events  Events // of these classes
	Filter  *ChangeFilter
}

// AppendSubscription appends a KindSubscribe request to dst.
func AppendSubscription(dst []byte, f Subscription) []byte {
	if dst = binary.AppendUvarint(append(dst, flagIf(f.Changes, 1)|flagIf(f.Filter != nil, 2)), uint64(f.Events)); f.Filter != nil {
		dst = appendChangeFilter(dst, f.Filter)
	}
	return dst
}

// DecodeSubscription reads a KindSubscribe request.
func DecodeSubscription(body []byte) (f Subscription, err error) {
	r := reader{Reader: codec.Read(body)}
	flags := r.Byte()
	r.Check(flags <= 3)
	if f.Changes, f.Events = flags&1 != 0, Events(r.Uint()); flags&2 != 0 {
		f.Filter = r.changeFilter()
	}
	return f, r.end("subscription")
}

// SubscriptionAck is the answer to a KindSubscribe request.
type SubscriptionAck struct {
	// Number is the subscription's epoch. It stays the same as long as no report has been
	// skipped.
	Number uint64
	// Strict means that the node's reports have digests, and that each read which the node has
	// recently coordinated either saw all that a majority had stored, or shows in a report as a
	// WeakRead.
	Strict bool
	// Skipped are the node's latest changes in the slots that the request has added to its filter.
	Skipped []KeyState
}

// KeyState is the digest of a cell, with a hash of its key.
type KeyState struct {
	Slot        uint16
	Key, Digest uint64
}

// AppendSubscriptionAck appends the answer to a KindSubscribe request to dst.
func AppendSubscriptionAck(dst []byte, f SubscriptionAck) []byte {
	if dst = binary.LittleEndian.AppendUint64(dst, f.Number); f.Strict {
		dst = append(dst, 1)
		for _, s := range f.Skipped {
			dst = binary.LittleEndian.AppendUint64(binary.AppendUvarint(dst, uint64(s.Slot)), s.Key)
			dst = binary.LittleEndian.AppendUint64(dst, s.Digest)
		}
	}
	return dst
}

// DecodeSubscriptionAck reads the answer to a KindSubscribe request.
func DecodeSubscriptionAck(body []byte) (f SubscriptionAck, err error) {
	r := reader{Reader: codec.Read(body)}
	f.Number = r.Uint64()
	if f.Strict = len(r.Rest) > 0; f.Strict {
		r.Check(r.Byte() == 1)
	}
	for len(r.Rest) > 0 && !r.Bad {
		f.Skipped = append(f.Skipped, KeyState{uint16(r.UpTo(ring.Slots - 1)), r.Uint64(), r.Uint64()})
	}
	return f, r.end("subscription acknowledgement")
}
