package wire

import (
	"bytes"
	"encoding/binary"
	"math"
	"time"

	"github.com/dynaring/dynaring/storage/codec"
	"github.com/dynaring/dynaring/storage/version"
	"github.com/dynaring/dynaring/storage/version/vclock"
)

// KindRead is a digest read: it compares cells with the requester's digests, and fetches those
// that differ.
//
//	request  flags 1 (1: without values, 2: of a fallback, 4: of collections, 8: with leaves, 16: with clock, 64: ordered),
//	         with flag 128: a revoked epoch (epochs.go), n, n × (key, digest 8; with flag 8: leaf 8;
//	         with flag 4: 32 for Exchange, 48 for ForCommand; names n, n × bytes; bytes observed)
//	answer   n, n × (status 1, and if it is Found: cell; if it is Delta: cell, bytes observed;
//	         with flag 64: age in µs; with flag 16: Unix ms)
const (
	flagStripped    = 1
	flagFallback    = 2
	flagCollections = 4
	flagLeaves      = 8
	flagExchange    = 32
	flagForCommand  = 16
	flagClock       = 16 // of a request, where flagForCommand is of a query
	flagOrdered     = 64
	flagRevoked     = 128
	minQueryBytes   = minKeyBytes + 8
)

// Query is the request for one cell.
type Query struct {
	Key    Key
	Digest uint64 // of the requester's copy; 0: it has none
	// Leaf is the hash of the key's Merkle leaf on the requester, with that copy in it; 0: not known.
	Leaf uint64
	// Observed is the dots that the requester's copy of a collection has observed. A replica
	// that has nothing beyond them answers Same.
	Observed vclock.DotSet
	// ForCommand means that the requester is about to run a command. It gets no collection
	// of Knobs.PagedBytes or more: if it lacks that much, another node should run the command. Without
	// Observed it gets no such string either, and has to ask for it again.
	ForCommand bool
	// Names restricts the answer for a large collection to these fields.
	Names [][]byte
	// Exchange means that the requester also wants to know what the replica lacks. It gets no
	// cell of Knobs.PagedBytes or more.
	Exchange bool
}

// IsUpToDate reports whether the requester has everything that a replica's cell has.
func (a *Query) IsUpToDate(cell *version.Cell) bool {
	return cell.Digest() == a.Digest || a.Observed != nil && !a.Exchange && cell != nil && !cell.HasUnobserved(a.Observed)
}

// IsBehind reports whether a replica's cell has everything that the requester has, and more.
func (a *Query) IsBehind(cell *version.Cell) bool {
	observed := cell.Observed()
	return len(a.Observed.Without(observed)) == 0 && len(observed.Without(a.Observed)) > 0
}

// Status is how a replica answers one Ask.
type Status uint8

const (
	// Same means that the replica has nothing that the requester lacks.
	Same Status = iota
	// Absent means that the replica has no such cell.
	Absent
	// Found means that the replica's cell differs. The answer contains the cell.
	Found
	// Deferred means that the answer was full, and the cell must be requested again. The first
	// cell of an answer is never deferred.
	Deferred
	// Delta means that the replica has another state of a large collection. The answer contains
	// only the writes that the requester lacks.
	Delta
	// Diverged answers ForCommand: the requester lacks more than the replica's log of recent
	// writes holds, but also has writes that the replica lacks.
	Diverged
)

// Answer is a replica's answer to one Ask.
type Answer struct {
	Status Status
	Cell   *version.Cell // for Found and Delta; a nil delta means that the requester lacks nothing
	// Observed is, for Delta, the dots that the replica has observed. It is nil if the
	// replica's log does not reach back far enough, and the collection is too large for an
	// answer: KindFields has to fetch it.
	Observed vclock.DotSet
	// Age is, in the answer to an ordered read, for how long the key has been unchanged at its slot's leader. It is 0 if the
	// replica cannot answer as that leader now.
	Age time.Duration
	// Now is that leader's clock before it has read the key, in Unix ms; 0: it was not asked for.
	Now int64
}

// IsAhead reports whether the requester lacks more than the replica's log of recent writes
// holds.
func (a *Answer) IsAhead() bool { return a.Status == Delta && a.Cell == nil && a.Observed == nil }

// AppendRead appends a KindRead request to dst. With stripped, cells come
// without their values, under the same digest.
func AppendRead(dst []byte, queries []Query, stripped bool) []byte {
	return appendRead(dst, queries, flagIf(stripped, flagStripped))
}

func appendRead(dst []byte, queries []Query, flags byte) []byte {
	for i := range queries {
		a := &queries[i]
		flags |= flagIf(a.Leaf != 0, flagLeaves) | flagIf(a.Observed != nil || a.Exchange || a.ForCommand || a.Names != nil, flagCollections)
	}
	return appendList(append(dst, flags), queries, func(dst []byte, a *Query) []byte {
		if dst = appendHash(appendKey(dst, &a.Key), &a.Digest); flags&flagLeaves != 0 {
			dst = appendHash(dst, &a.Leaf)
		}
		if flags&flagCollections == 0 {
			return dst
		}
		dst = append(dst, flagIf(a.Exchange, flagExchange)|flagIf(a.ForCommand, flagExchange|flagForCommand))
		dst = appendList(dst, a.Names, func(dst []byte, name *[]byte) []byte { return codec.AppendBytes(dst, *name) })
		return appendDotSet(dst, a.Observed)
	})
}

// AppendFallbackRead appends a KindRead request to dst that asks a fallback for
// what it keeps in place of owners that do not answer.
func AppendFallbackRead(dst []byte, queries []Query) []byte {
	return appendRead(dst, queries, flagFallback)
}

// IsFallbackRead reports whether a KindRead request asks for what a fallback keeps.
func IsFallbackRead(body []byte) bool { return len(body) > 0 && body[0]&flagFallback != 0 }

// Order says what a KindRead request asks of its receiver as the leader of its slots.
type Order byte

// The values of Order. The zero value asks nothing.
const (
	WithAge   Order = flagOrdered
	WithClock Order = flagOrdered | flagClock // the answers have an Age and a Now
)

// SetOrder sets the Order of a KindRead request.
func SetOrder(body []byte, o Order) { body[0] = body[0]&^byte(WithClock) | byte(o) }

// IsOrderedRead reports whether a KindRead request has an Order.
func IsOrderedRead(body []byte) bool { return len(body) > 0 && body[0]&flagOrdered != 0 }

// AsOwnerRead returns the same request as one that asks an owner.
func AsOwnerRead(body []byte) []byte {
	out := bytes.Clone(body)
	out[0] &^= flagFallback
	return out
}

// ReadRequest decodes a KindRead request in place, so that answering it allocates no list of
// queries.
type ReadRequest struct {
	reader
	Stripped    bool
	Order       Order
	Epochs      ReadEpochs
	collections bool
	leaves      bool
	n           int // queries not yet read
}

// ParseRead begins to read a KindRead request.
func ParseRead(body []byte) ReadRequest {
	q := ReadRequest{reader: reader{Reader: codec.Read(body)}}
	flags := q.Byte()
	q.Check(flags&^(flagStripped|flagFallback|flagCollections|flagLeaves|flagClock|flagOrdered|flagRevoked) == 0)
	q.Order = Order(flags) & WithClock
	q.Check(q.Order != flagClock)
	if flags&flagRevoked != 0 {
		q.Epochs = ReadEpochs{Own: q.Uint(), Revoked: q.Uint()}
	}
	q.Stripped, q.collections, q.leaves = flags&flagStripped != 0, flags&flagCollections != 0, flags&flagLeaves != 0
	q.n = q.Count(minQueryBytes)
	return q
}

// Next returns the next query, which aliases the request. ok is false at the end and at the
// first malformed query: End tells which.
func (q *ReadRequest) Next() (a Query, ok bool) {
	if q.n == 0 {
		return Query{}, false
	}
	q.n--
	a = Query{Key: q.key(), Digest: q.Uint64()}
	if q.leaves {
		a.Leaf = q.Uint64()
	}
	if q.collections {
		flags := q.Byte()
		q.Check(flags&^(flagExchange|flagForCommand) == 0)
		a.ForCommand = flags&flagForCommand != 0
		a.Exchange = flags&flagExchange != 0 && !a.ForCommand
		a.Names, a.Observed = list(&q.reader, 1, q.Bytes), q.dotSet()
	}
	return a, !q.Bad
}

// Len returns how many queries are not yet read.
func (q *ReadRequest) Len() int { return q.n }

// End returns ErrMalformed unless everything was read, and nothing more.
func (q *ReadRequest) End() error { return q.end("cells to read") }

// BeginAnswer appends the answer's header to dst. Call it before Next.
func (q *ReadRequest) BeginAnswer(dst []byte) []byte { return binary.AppendUvarint(dst, uint64(q.n)) }

// DecodeRead reads a KindRead request. The queries alias body.
func DecodeRead(body []byte) (queries []Query, stripped bool, err error) {
	q := ParseRead(body)
	queries = make([]Query, 0, q.n)
	for a, ok := q.Next(); ok; a, ok = q.Next() {
		queries = append(queries, a)
	}
	return queries, q.Stripped, q.End()
}

// AppendAnswers appends the answer to a KindRead request to dst.
func AppendAnswers(dst []byte, answers []Answer) []byte {
	return appendList(dst, answers, AppendAnswer)
}

// AppendAnswer appends the answer to one query.
func AppendAnswer(dst []byte, a *Answer) []byte {
	dst = append(dst, byte(a.Status))
	if a.Status == Found || a.Status == Delta {
		dst = codec.AppendBytes(dst, a.Cell.Bytes())
	}
	if a.Status == Delta {
		dst = appendDotSet(dst, a.Observed)
	}
	return dst
}

// AppendOrder appends what follows an answer if its request has an Order.
func AppendOrder(dst []byte, a *Answer, o Order) []byte {
	if o != 0 {
		dst = AppendAge(dst, a.Age)
	}
	if o == WithClock {
		dst = binary.AppendUvarint(dst, uint64(a.Now))
	}
	return dst
}

// AppendAge appends an [Answer.Age].
func AppendAge(dst []byte, age time.Duration) []byte {
	return binary.AppendUvarint(dst, uint64(age.Microseconds()))
}

// ReadAge reads what AppendAge has appended.
func ReadAge(r *codec.Reader) time.Duration {
	return time.Duration(r.UpTo(math.MaxUint32)) * time.Microsecond
}

// DecodeAnswers appends the answers to a KindRead request of n queries to dst. The cells do not
// alias body.
func DecodeAnswers(dst []Answer, body []byte, n int) ([]Answer, error) {
	return DecodeOrderedAnswers(dst, body, n, 0)
}

// DecodeOrderedAnswers is DecodeAnswers for a request with any Order.
func DecodeOrderedAnswers(dst []Answer, body []byte, n int, o Order) ([]Answer, error) {
	r := reader{Reader: codec.Read(body)}
	r.Check(r.Uint() == uint64(n))
	for i := 0; i < n && !r.Bad; i++ {
		a := Answer{Status: Status(r.Byte())}
		r.Check(a.Status <= Diverged && (i > 0 || a.Status != Deferred))
		switch a.Status {
		case Found:
			a.Cell = r.cell(bytes.Clone(r.Bytes()))
		case Delta:
			if b := r.Bytes(); len(b) > 0 {
				a.Cell = r.cell(bytes.Clone(b))
			}
			a.Observed = r.dotSet()
		}
		if o != 0 {
			a.Age = ReadAge(&r.Reader)
		}
		if o == WithClock {
			a.Now = int64(r.UpTo(math.MaxInt64))
		}
		dst = append(dst, a)
	}
	return dst, r.end("cells that were read")
}

func appendDotSet(dst []byte, p vclock.DotSet) []byte {
	if p == nil {
		return append(dst, 0)
	}
	return version.AppendDotSet(dst, p)
}

// dotSet reads what appendDotSet has appended.
func (r *reader) dotSet() vclock.DotSet {
	b := r.Bytes()
	if len(b) == 0 {
		return nil
	}
	p, err := version.DecodeDotSet(b)
	r.Check(err == nil)
	return p
}
