package command

import (
	"bytes"
	"cmp"
	"fmt"
	"io"
	"iter"
	"slices"

	"github.com/dynaring/dynaring/coordinator/command/proto"
	"github.com/dynaring/dynaring/replica/collection"
	"github.com/dynaring/dynaring/storage/version"
)

// This file encodes large replies chunk by chunk, so that they are never in memory as a whole.

const (
	// ChunkSize is about how many bytes a chunked reply writes at a time.
	ChunkSize = 128 << 10
	// MaxUnchunked is the size in bytes above which a reply, or the data that a read would load
	// for it, is streamed in chunks.
	MaxUnchunked = 1 << 20
)

// Chunked is an encoded reply that is produced while it is written. The writer may block, which
// is backpressure from a slow client. If WriteTo fails after it has written something, the
// reply is torn. WriteTo is called at most once. Close must always be called, and is
// idempotent. The command's arguments must not change before Close.
type Chunked interface {
	io.WriterTo
	io.Closer
}

// Sequence is an aggregate reply whose parts are produced one at a time. A part is valid only
// until the next is produced.
type Sequence struct {
	kind  kind
	Len   int // the number of parts; Parts is not asked for more
	Parts iter.Seq[Reply]
}

// Snapshot is a large collection in a storage snapshot. Its View can answer only from the
// collection's head, and through a [version.Source].
type Snapshot struct {
	version.View
	Rows *collection.Snapshot
}

// chunked is a Chunked that is produced on this node.
type chunked struct {
	proto int
	plan  func() (Sequence, error) // may be slow, so it runs in WriteTo
	rows  *collection.Snapshot     // the source of the parts; nil if they are in memory
}

// WriteTo implements [Chunked].
func (c *chunked) WriteTo(w io.Writer) (int64, error) {
	e := chunkEncoder{w: w, proto: c.proto, buf: make([]byte, 0, ChunkSize+ChunkSize/8)}
	s, err := c.plan()
	if err = cmp.Or(c.readErr(), err); err != nil {
		return 0, err
	}
	e.rows = c.rows
	if e.sequence(s); e.err == nil {
		e.flush()
	}
	return e.written, cmp.Or(c.readErr(), e.err)
}

func (c *chunked) readErr() error {
	if c.rows == nil {
		return nil
	}
	return c.rows.Err()
}

// Close implements [Chunked].
func (c *chunked) Close() error {
	if c.rows == nil {
		return nil
	}
	return c.rows.Close()
}

// chunkEncoder encodes replies, and writes them whenever a chunk is full.
type chunkEncoder struct {
	w       io.Writer
	proto   int
	rows    *collection.Snapshot // may be nil; once it has failed, nothing more is written
	buf     []byte
	written int64
	err     error
}

func (e *chunkEncoder) sequence(s Sequence) {
	var inPairs bool
	if e.buf, inPairs = appendHeader(e.buf, s.kind, s.Len, e.proto); s.Len == 0 {
		return
	}
	made := 0
	for part := range s.Parts {
		if inPairs && made%2 == 0 {
			e.buf = proto.AppendArray(e.buf, 2)
		}
		e.reply(&part)
		if made++; made == s.Len || e.err != nil {
			return
		}
	}
	e.err = fmt.Errorf("a reply of %d parts ended after %d", s.Len, made)
}

func (e *chunkEncoder) reply(r *Reply) {
	switch {
	case len(r.list) > 0:
		e.sequence(r.sequence())
	case r.kind == bulk && len(r.b) > ChunkSize:
		e.buf = proto.AppendBulkHeader(e.buf, len(r.b))
		for piece := range slices.Chunk(r.b, ChunkSize) {
			e.flush()
			e.buf = append(e.buf, piece...)
		}
		e.buf = append(e.buf, proto.CRLF...)
	default:
		e.buf = r.Append(e.buf, e.proto)
	}
	if len(e.buf) >= ChunkSize {
		e.flush()
	}
}

func (e *chunkEncoder) flush() {
	if e.err == nil && e.rows != nil {
		e.err = e.rows.Err()
	}
	if e.err == nil && len(e.buf) > 0 {
		var n int
		n, e.err = e.w.Write(e.buf)
		e.written += int64(n)
	}
	e.buf = e.buf[:0]
}

func (r *Reply) sequence() Sequence { return Sequence{r.kind, len(r.list), slices.Values(r.list)} }

// Size estimates the length of the encoded reply.
func (r *Reply) Size() int {
	const framing = 8
	n := framing + len(r.b)
	for i := range r.list {
		n += r.list[i].Size()
	}
	return n
}

// Chunked returns a large aggregate as a chunked reply, and nil for any other reply. The
// encoding may be far larger than the reply in memory, because an element can be repeated.
func (r *Reply) Chunked(proto int) Chunked {
	if len(r.list) == 0 || r.Size() <= MaxUnchunked {
		return nil
	}
	s := r.sequence()
	return &chunked{proto: proto, plan: func() (Sequence, error) { return s, nil }}
}

// LoadLimit returns the Limit for the call's projection: beyond it, the call reads from a
// snapshot. 0 means that the projection must be loaded.
func (c *Call) LoadLimit() int {
	isOne := c.Window > 0 && len(c.Args) == 2 // a single random element is not an aggregate
	if c.MayChunk && (c.ChunkHandler != nil && !isOne || c.ReturnsCell) {
		return MaxUnchunked
	}
	return 0
}

// ReadChunked is Read, but leaves a large reply in c.Chunked if c.MayChunk is set.
func (c *Call) ReadChunked(cell *version.Cell, now int64, proto int) {
	if c.Read(cell, now); !c.MayChunk || c.Err != nil {
		return
	}
	if own, ok := c.Chunked.(*chunked); ok { // from ReplyLazily
		own.proto = proto
	} else {
		c.Chunked = c.Reply.Chunked(proto)
	}
}

// detached copies what a chunked reply needs of the call, because the pipeline reuses the
// call's memory.
func (c *Call) detached() *Call {
	return &Call{Command: c.Command, Request: c.Request, Options: c.Options, Amount: c.Amount}
}

// TakeReply returns the call's reply as a chunked one, which the caller has to close.
func (c *Call) TakeReply(proto int) Chunked {
	reply := c.Chunked
	if c.Chunked = nil; reply == nil {
		return inMemory{bytes.NewReader(c.Reply.Append(nil, proto))}
	}
	return reply
}

type inMemory struct{ *bytes.Reader }

func (inMemory) Close() error { return nil }

// ReadSnapshot is Read for a projection that exceeds LoadLimit. It takes ownership of the
// snapshot. The reply is in c.Chunked, unless the key has meanwhile shrunk or changed its type.
func (c *Call) ReadSnapshot(s *collection.Snapshot, now int64, proto int) {
	reply := &chunked{proto: proto, rows: s}
	c.Chunked = reply // from here on the pipeline closes the snapshot, also after a panic
	cell := s.CountedHead(now)
	c.tx = Tx{Now: now, cell: cell, env: c.Env}
	switch v := c.tx.Collection(c.Kind); {
	case !cell.IsHead() || v.Len() == 0 || c.MustWaitFor(cell): // the command needs no fields
	case cell.VisibleCountUnknown(now): // the head's element count is not exact
		cell, c.Err = s.Whole()
	default:
		call := c.detached()
		reply.plan = func() (Sequence, error) { return call.ChunkHandler(Snapshot{v.WithSource(s), s}, call) }
		return
	}
	c.Chunked = nil
	if c.Err = cmp.Or(c.Err, s.Close()); c.Err == nil {
		c.ReadChunked(cell, now, proto)
	}
}

// Release drops the reply and everything that the call has read.
func (c *Call) Release() {
	if c.Chunked != nil {
		_ = c.Chunked.Close() // fails only if the store has failed, which the store logs
	}
	c.Chunked, c.Reply, c.tx = nil, Reply{}, Tx{}
}

// ArraySeq is [Array] as a sequence of n parts.
func ArraySeq(n int, parts iter.Seq[Reply]) Sequence { return Sequence{array, n, parts} }

// SetSeq is [Set] as a sequence of n parts.
func SetSeq(n int, parts iter.Seq[Reply]) Sequence { return Sequence{members, n, parts} }

// MapSeq is [Map] as a sequence of n parts, keys and values counted separately.
func MapSeq(n int, parts iter.Seq[Reply]) Sequence { return Sequence{mapping, n, parts} }

// PairsSeq is [Pairs] as a sequence of n parts, names and values counted separately.
func PairsSeq(n int, parts iter.Seq[Reply]) Sequence { return Sequence{pairs, n, parts} }

// Collect returns the sequence as a reply in memory. Its parts must stay valid.
func (s Sequence) Collect() Reply {
	return Reply{kind: s.kind, list: slices.AppendSeq(make([]Reply, 0, s.Len), s.Parts)}
}

// ReplyLazily makes the call's reply a chunked one. plan runs when the reply is written, with a copy
// of the call that has only its request, Options and Amount.
func (c *Call) ReplyLazily(plan func(*Call) (Sequence, error)) {
	call := c.detached()
	c.Chunked = &chunked{plan: func() (Sequence, error) { return plan(call) }}
}
