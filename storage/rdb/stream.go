package rdb

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"iter"
	"slices"
	"strconv"
)

// StreamData is the content of a stream.
type StreamData struct {
	Entries    []Entry // in the order of their ids
	Last       ID      // no entry ever had a higher one
	MaxDeleted ID      // the highest ID that XDEL has removed
	Added      uint64  // entries, ever
	Groups     []Group

	Idempotence *Idempotence // nil: the default
}

// ID is the id of an entry.
type ID struct{ Ms, Seq uint64 }

func (id ID) compare(o ID) int { return cmp.Or(cmp.Compare(id.Ms, o.Ms), cmp.Compare(id.Seq, o.Seq)) }

// Entry is one entry of a stream.
type Entry struct {
	ID
	Pairs [][]byte // alternating names and values; at least one pair
}

// Group is a consumer group.
type Group struct {
	Name      []byte
	Last      ID    // the highest one that was read
	Read      int64 // entries that were read; negative: unknown
	Consumers []Consumer
	Pending   []Pending // in the order of their ids
}

// Consumer is a consumer in a group.
type Consumer struct {
	Name   []byte
	Seen   int64 // Unix ms
	Active int64 // Unix ms, or -1. The forms before Redis 7.2's lack it: there it is Seen
}

// Pending is an entry that was delivered and not acknowledged. It may have been deleted from
// the stream since.
type Pending struct {
	ID
	Consumer  int   // an index in Group.Consumers
	Delivered int64 // Unix ms, the last time
	Times     uint64
}

// The type codes of streams in Redis 5.0, 7.0, 7.2, 8.6 and 8.8. Each extends the one before.
const (
	typeStream  = 15
	typeStream2 = 19
	typeStream3 = 21
	typeStream4 = 26
	typeStream5 = 27
)

// Flags of an entry.
const (
	entryDeleted    = 1
	entrySameFields = 2 // its names are those of the node
)

// The limits of a listpack node, in entries and bytes, as in Redis's default configuration.
const (
	nodeEntries = 100
	nodeBytes   = 4096
)

// appendStream appends a stream with its type, and returns the version of its payload. That is Redis 7.0's, unless
// it has idempotent producers, which take Redis 8.6's. If no listpack is safe for all servers,
// it is Redis 8.8's, which the others refuse unread.
func appendStream(dst []byte, s *StreamData) (_ []byte, version uint16) {
	var nodes [][]byte
	var first []ID
	kind, version := byte(typeStream2), uint16(streams)
	if s.Idempotence != nil {
		kind, version = typeStream4, redis86
	}
	for left := s.Entries; len(left) > 0; {
		node, n := packNode(left)
		if node.ambiguous {
			kind, version = typeStream5, redis88
		}
		first, nodes, left = append(first, left[0].ID), append(nodes, node.whole()), left[n:]
	}
	dst = append(dst, kind)
	dst = appendLength(dst, len(nodes))
	for i, node := range nodes {
		dst = appendRaw(appendRaw(dst, appendID(nil, first[i])), node)
	}
	var begin ID
	if len(s.Entries) > 0 {
		begin = s.Entries[0].ID
	}
	return appendMetadata(dst, s, len(s.Entries), begin, kind), version
}

// appendMetadata appends what follows the nodes of a stream with so many entries, from begin on.
func appendMetadata(dst []byte, s *StreamData, entries int, begin ID, kind byte) []byte {
	for _, n := range []uint64{uint64(entries), s.Last.Ms, s.Last.Seq, begin.Ms, begin.Seq, s.MaxDeleted.Ms, s.MaxDeleted.Seq, s.Added} {
		dst = AppendNumber(dst, n)
	}
	dst = appendLength(dst, len(s.Groups))
	for i := range s.Groups {
		dst = appendGroup(dst, &s.Groups[i], kind)
	}
	if kind >= typeStream4 {
		dst = s.Idempotence.Append(dst)
	}
	return dst
}

func appendGroup(dst []byte, g *Group, kind byte) []byte {
	dst = appendRaw(dst, g.Name)
	for _, n := range []uint64{g.Last.Ms, g.Last.Seq, uint64(g.Read), uint64(len(g.Pending))} {
		dst = AppendNumber(dst, n)
	}
	of := make([][]ID, len(g.Consumers))
	for _, p := range g.Pending {
		dst = binary.LittleEndian.AppendUint64(appendID(dst, p.ID), uint64(p.Delivered))
		dst = AppendNumber(dst, p.Times)
		of[p.Consumer] = append(of[p.Consumer], p.ID)
	}
	dst = appendLength(dst, len(g.Consumers))
	for i, c := range g.Consumers {
		dst = binary.LittleEndian.AppendUint64(appendRaw(dst, c.Name), uint64(c.Seen))
		if kind >= typeStream3 {
			dst = binary.LittleEndian.AppendUint64(dst, uint64(c.Active))
		}
		dst = appendLength(dst, len(of[i]))
		for _, id := range of[i] {
			dst = appendID(dst, id)
		}
	}
	if kind >= typeStream5 {
		dst = appendLength(dst, 0) // entries that were given back
	}
	return dst
}

func appendID(dst []byte, id ID) []byte {
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(dst, id.Ms), id.Seq)
}

// appendRaw appends a string that is written as it is, even if it looks like a number.
func appendRaw(dst, s []byte) []byte { return append(appendLength(dst, len(s)), s...) }

// AppendNumber appends a number in the form of a length.
func AppendNumber(dst []byte, n uint64) []byte {
	if n < 1<<32 {
		return appendLength(dst, int(n))
	}
	return binary.BigEndian.AppendUint64(append(dst, 0x81), n)
}

// packNode packs the first entries into one listpack node, and returns how many it took. The
// node begins with the first entry's field names, which most other entries share.
func packNode(all []Entry) (p pack, n int) {
	for size := 0; n < len(all) && n < nodeEntries && (n == 0 || size < nodeBytes); n++ {
		for _, word := range all[n].Pairs {
			size += len(word)
		}
	}
	names := p.beginNode(n, all[0])
	for _, e := range all[:n] {
		p.entry(e, all[0].ID, names)
	}
	return p, n
}

// beginNode appends the header of a node with n entries, and returns a copy of its field names.
func (p *pack) beginNode(n int, first Entry) (names [][]byte) {
	for i := 0; i < len(first.Pairs); i += 2 {
		names = append(names, bytes.Clone(first.Pairs[i]))
	}
	p.number(uint64(n))
	p.number(0) // deleted entries
	p.number(uint64(len(names)))
	p.strings(names)
	p.number(0)
	return names
}

// entry appends an entry. Its ID is encoded relative to the node's.
func (p *pack) entry(e Entry, first ID, names [][]byte) {
	same := len(e.Pairs) == 2*len(names)
	for i := range names {
		same = same && bytes.Equal(names[i], e.Pairs[2*i])
	}
	before, flags := p.n, uint64(0)
	if same {
		flags = entrySameFields
	}
	p.number(flags)
	p.number(e.Ms - first.Ms)
	p.number(e.Seq - first.Seq)
	if same {
		for i := range names {
			p.string(e.Pairs[2*i+1])
		}
	} else {
		p.number(uint64(len(e.Pairs) / 2))
		p.strings(e.Pairs)
	}
	p.number(uint64(p.n - before)) // for readers that go backwards
}

// streamPosition is how far the entries of a stream have been decoded.
type streamPosition struct {
	entries uint64
	last    ID
}

// stream reads a stream.
func (r *reader) stream(kind byte) Value {
	s := r.streamNodes()
	r.metadata(s, kind)
	return Value{Kind: Stream, Stream: s}
}

// streamNodes reads a count, and that many nodes.
func (r *reader) streamNodes() *StreamData {
	s := &StreamData{}
	for range r.number() {
		n, form := r.length()
		r.Check(form == 0 && n == idSize)
		if first := r.id(); !r.Bad {
			r.entriesOf(s, first)
		}
	}
	return s
}

// metadata reads what follows the nodes of a stream.
func (r *reader) metadata(s *StreamData, kind byte) {
	n := r.count()
	// Files of Redis 5 can have a trimmed stream whose length is too high, and Redis loads them.
	r.Check(n == r.seen.entries || kind == typeStream && n > r.seen.entries)
	s.Last, s.Added = r.lengths(), n
	if kind != typeStream {
		r.lengths() // the first id
		s.MaxDeleted, s.Added = r.lengths(), r.count()
	}
	r.Check(s.Added >= n)
	r.Check(r.seen.last.compare(s.Last) <= 0)
	names := map[string]bool{}
	for range r.number() {
		g := r.group(kind)
		if r.Check(!names[string(g.Name)]); r.Bad {
			break
		}
		names[string(g.Name)] = true
		s.Groups = append(s.Groups, g)
	}
	if kind >= typeStream4 {
		s.Idempotence = r.idempotence()
	}
}

// entriesOf reads a node.
func (r *reader) entriesOf(s *StreamData, first ID) {
	next, stop := iter.Pull(r.inside(r.listpack))
	defer stop()
	word := func() []byte {
		w, ok := next()
		r.Check(ok)
		return w
	}
	number := func() uint64 {
		n, err := strconv.ParseInt(string(word()), 10, 64)
		r.Check(err == nil)
		return uint64(n)
	}
	var names [][]byte
	all := number() + number() // live and deleted entries
	for n := number(); n > 0 && !r.Bad; n-- {
		names = append(names, word())
		r.fits(uint64(len(names))*overhead, r.remaining)
	}
	for number(); all > 0 && !r.Bad; all-- {
		flags := number()
		e := Entry{ID: ID{first.Ms + number(), first.Seq + number()}}
		size, n := idSize, uint64(len(names))
		if flags&entrySameFields == 0 {
			n = number()
		}
		r.Check(n > 0)
		for i := uint64(0); i < n && !r.Bad; i++ {
			var name []byte
			if flags&entrySameFields != 0 {
				name = names[i]
			} else {
				name = word()
			}
			value := word()
			size += len(name) + len(value) + 2*overhead
			e.Pairs = append(e.Pairs, name, value)
		}
		number() // the entry's length in listpack items
		if flags&entryDeleted == 0 && !r.Bad && r.take(size) {
			r.Check(r.seen.entries == 0 || r.seen.last.compare(e.ID) < 0)
			r.seen = streamPosition{r.seen.entries + 1, e.ID}
			s.Entries = append(s.Entries, e)
		}
	}
	_, more := next()
	r.Check(!more)
}

func (r *reader) group(kind byte) (g Group) {
	g.Name, g.Last, g.Read = r.name(), r.lengths(), -1
	if kind != typeStream {
		g.Read = int64(r.count())
	}
	for range r.number() {
		p := Pending{ID: r.id(), Consumer: -1, Delivered: r.signed(8), Times: r.count()}
		r.Check(len(g.Pending) == 0 || g.Pending[len(g.Pending)-1].compare(p.ID) < 0)
		if r.Bad {
			return g
		}
		g.Pending = append(g.Pending, p)
	}
	names, owned := map[string]bool{}, 0
	for n := r.number(); n > 0 && !r.Bad; n-- {
		c := Consumer{Name: r.name(), Seen: r.signed(8)}
		if c.Active = c.Seen; kind >= typeStream3 {
			c.Active = r.signed(8)
		}
		for range r.number() {
			id := r.id()
			at, ok := slices.BinarySearchFunc(g.Pending, id, func(p Pending, id ID) int { return p.compare(id) })
			if r.Check(ok && g.Pending[at].Consumer < 0); r.Bad {
				return g
			}
			g.Pending[at].Consumer = len(g.Consumers)
			owned++
		}
		r.Check(!names[string(c.Name)])
		names[string(c.Name)] = true
		g.Consumers = append(g.Consumers, c)
	}
	if kind >= typeStream5 && r.number() > 0 {
		r.refuse(ErrReleased)
	}
	r.Check(owned == len(g.Pending))
	return g
}

// name reads the name of a group or a consumer.
func (r *reader) name() []byte {
	s := r.str(r.remaining)
	r.take(len(s) + overhead)
	return s
}

const idSize = 16

func (r *reader) id() ID {
	b := r.Take(idSize)
	if r.Bad {
		return ID{}
	}
	return ID{binary.BigEndian.Uint64(b), binary.BigEndian.Uint64(b[8:])}
}

// lengths reads an id that is written as two lengths.
func (r *reader) lengths() ID { return ID{r.count(), r.count()} }

// count reads a number that is written as a length.
func (r *reader) count() uint64 {
	n, form := r.length()
	r.Check(form == 0)
	return n
}

// RaiseEntriesAdded makes a stream's count of added entries cover those that it has, and those
// that a group has read. Both sides of a network partition count only their own, and readers of
// RDB refuse such a contradiction.
func (s *StreamData) RaiseEntriesAdded(entries int) {
	s.Added = max(s.Added, uint64(entries))
	for _, g := range s.Groups {
		s.Added = max(s.Added, uint64(max(g.Read, 0)))
	}
}
