package waitq

import (
	"cmp"
	"encoding/binary"
	"errors"
	"math"
	"slices"

	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/storage/codec"
	"github.com/dynaring/dynaring/storage/version"
	"github.com/dynaring/dynaring/storage/version/hlc"
)

// Key names a key that clients wait for.
type Key struct {
	Slot uint16
	DB   uint8
	Name string
}

// Ticket orders the waiting clients of all nodes: the time of a client's arrival, and a number
// of its node that makes it unique. The zero Ticket comes before all others.
type Ticket struct {
	Since hlc.Timestamp
	Node  uint64
}

// Compare orders tickets by time, and then by node.
func (t Ticket) Compare(o Ticket) int {
	return cmp.Or(cmp.Compare(t.Since, o.Since), cmp.Compare(t.Node, o.Node))
}

// Want is what a client waits for in a key.
type Want struct {
	Kind version.Kind
	Last bool   // it pops from the end of the key's order, not from its beginning
	Most uint32 // how many elements it pops at most; 0: it only reads
	// Group is a hash of the consumer group as which it reads a stream; 0: none.
	Group uint32
}

// Change says that one client has joined, stays in or has left one key's queue.
type Change struct {
	Key Key
	Ticket
	Want
	Left bool // the client no longer waits
	// Held says that the client's last attempt was held back, perhaps at a leader that did not know it.
	Held bool
	// Seen is a state in which a stream had nothing for the client, and so needs no wakeup; 0:
	// none is known.
	Seen Fingerprint
}

// Message is what a ClientSide sends to a leader. The first message of a session lists all of
// the node's clients that wait at that leader, and later ones only the changes. If a message
// may have been lost, a new session begins.
type Message struct {
	Session uint64
	First   bool
	Changes []Change
}

// The wire form. Integers are unsigned varints unless a width is given.
//
//	session 8, first 1, n, n × (flags 1, kind 1, most, group, since 8, node 8, slot 2, db 1, key: length, bytes;
//	                            with flagSeen: seen 8)
const (
	flagLeft = 1 << iota
	flagLast
	flagSeen
	flagHeld

	minPlace    = 20 // bytes
	minChange   = minPlace + 4
	usualChange = 64
)

// ErrMalformed is the error of DecodeMessage and DecodeWakeups.
var ErrMalformed = errors.New("malformed message about waiting clients")

// Append appends the message's wire form.
func (m *Message) Append(dst []byte) []byte {
	dst = slices.Grow(dst, len(m.Changes)*usualChange)
	dst = binary.LittleEndian.AppendUint64(dst, m.Session)
	first := byte(0)
	if m.First {
		first = 1
	}
	dst = append(dst, first)
	dst = binary.AppendUvarint(dst, uint64(len(m.Changes)))
	for i := range m.Changes {
		c := &m.Changes[i]
		flags := byte(0)
		if c.Left {
			flags |= flagLeft
		}
		if c.Last {
			flags |= flagLast
		}
		if c.Seen != 0 {
			flags |= flagSeen
		}
		if c.Held {
			flags |= flagHeld
		}
		dst = append(dst, flags, byte(c.Kind))
		dst = binary.AppendUvarint(dst, uint64(c.Most))
		dst = binary.AppendUvarint(dst, uint64(c.Group))
		dst = appendPlace(dst, c.Ticket, &c.Key)
		if c.Seen != 0 {
			dst = binary.LittleEndian.AppendUint64(dst, uint64(c.Seen))
		}
	}
	return dst
}

func appendPlace(dst []byte, t Ticket, k *Key) []byte {
	dst = binary.LittleEndian.AppendUint64(dst, uint64(t.Since))
	dst = binary.LittleEndian.AppendUint64(dst, t.Node)
	dst = binary.LittleEndian.AppendUint16(dst, k.Slot)
	return codec.AppendBytes(append(dst, k.DB), k.Name)
}

func readPlace(r *codec.Reader) (t Ticket, k Key) {
	t = Ticket{hlc.Timestamp(r.Uint64()), r.Uint64()}
	k = Key{Slot: r.Uint16(), DB: r.Byte()}
	r.Check(k.Slot < ring.Slots)
	k.Name = string(r.Bytes())
	return t, k
}

// DecodeMessage reads what Append has written.
func DecodeMessage(b []byte) (m Message, err error) {
	r := codec.Read(b)
	m.Session, m.First = r.Uint64(), r.Byte() == 1
	m.Changes = make([]Change, r.Count(minChange))
	for i := range m.Changes {
		c := &m.Changes[i]
		flags := r.Byte()
		c.Left, c.Last, c.Held = flags&flagLeft != 0, flags&flagLast != 0, flags&flagHeld != 0
		c.Kind = version.Kind(r.Byte())
		most, group := r.Uint(), r.Uint()
		r.Check(most <= MaxMost && group <= math.MaxUint32)
		c.Most, c.Group = uint32(most), uint32(group)
		c.Ticket, c.Key = readPlace(&r)
		if flags&flagSeen != 0 {
			c.Seen = Fingerprint(r.Uint64())
		}
	}
	if !r.Done() {
		return Message{}, ErrMalformed
	}
	return m, nil
}

// MaxMost bounds Want.Most.
const MaxMost = 1 << 30

// AppendWakeups appends the wire form of wakeups for one node: n, n × a place, as above.
func AppendWakeups(dst []byte, wakeups []Wakeup) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(wakeups)))
	for i := range wakeups {
		dst = appendPlace(dst, wakeups[i].Ticket, &wakeups[i].Key)
	}
	return dst
}

// DecodeWakeups reads what AppendWakeups has written.
func DecodeWakeups(b []byte) ([]Wakeup, error) {
	r := codec.Read(b)
	wakeups := make([]Wakeup, r.Count(minPlace))
	for i := range wakeups {
		wakeups[i].Ticket, wakeups[i].Key = readPlace(&r)
	}
	if !r.Done() {
		return nil, ErrMalformed
	}
	return wakeups, nil
}
