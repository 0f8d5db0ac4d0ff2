package rdbfile

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"

	"github.com/dynaring/dynaring/storage/rdb"
)

// writeBuffer is how many bytes a Writer gathers before it writes them.
const writeBuffer = 64 << 10

var (
	errClosed = errors.New("the RDB file is closed")
	errOrder  = errors.New("BeginKey, WritePage and EndKey are called out of order")
)

// Writer writes an RDB file. Errors are sticky, and after one the file gets no end mark and no
// checksum, so that no reader takes it for complete.
type Writer struct {
	dst io.Writer
	buf []byte
	crc uint64 // of all before buf
	err error

	version  int
	db       int
	keys     int64
	weakened *Promise

	inKey bool
	value rdb.Encoder
}

// NewWriter returns a Writer that has buffered the header.
func NewWriter(dst io.Writer, h Header) *Writer {
	version, release := VersionRedis70, "7.0.0"
	if h.Version == VersionRedis74 {
		version, release = VersionRedis74, "7.4.0"
	}
	w := &Writer{dst: dst, db: -1, version: version, buf: fmt.Appendf(nil, "REDIS%04d", version)}
	w.appendAux(auxRedisVersion, []byte(release))
	w.appendAuxNumber(auxBits, 64)
	if !h.Time.IsZero() {
		w.appendAuxNumber(auxCreated, h.Time.Unix())
		w.appendAuxNumber(auxTime, h.Time.UnixMilli())
	}
	w.appendAux(auxCluster, []byte(h.Cluster))
	w.appendAuxNumber(auxEstimate, h.Keys)
	w.appendPromise(h.Promise)
	return w
}

func (w *Writer) appendAux(name string, value []byte) {
	w.buf = rdb.AppendString(rdb.AppendString(append(w.buf, opAux), []byte(name)), value)
}

func (w *Writer) appendAuxNumber(name string, n int64) {
	w.appendAux(name, strconv.AppendInt(nil, n, 10))
}

func (w *Writer) appendPromise(p Promise) {
	text, _ := json.Marshal(p) // booleans and strings cannot fail
	w.appendAux(auxPromise, text)
}

// ready reports whether the Writer has no error, and is inside a key or not, as the caller needs.
func (w *Writer) ready(inKey bool) bool {
	if w.err == nil && w.inKey != inKey {
		w.err = errOrder
	}
	return w.err == nil
}

// WriteFunction writes the source of a function library.
func (w *Writer) WriteFunction(code string) error {
	if w.ready(false) {
		w.buf = rdb.AppendString(append(w.buf, opFunction), []byte(code))
	}
	return w.flushIfFull()
}

// WriteUsers writes the cluster's encoded users.
func (w *Writer) WriteUsers(encoded []byte) error {
	if w.ready(false) {
		w.appendAux(auxUsers, append([]byte{binaryMark}, encoded...))
	}
	return w.flushIfFull()
}

// WriteKey writes a key with its whole value and its siblings. Databases may come in any order.
func (w *Writer) WriteKey(k Key, v rdb.Value) error {
	if err := w.writeSiblings(&v); err != nil {
		return err
	}
	if err := w.BeginKey(k, rdb.PrologueOf(v)); err != nil {
		return err
	}
	if err := w.WritePage(v); err != nil {
		return err
	}
	return w.EndKey()
}

// BeginKey starts a key whose pages will together match a prologue.
func (w *Writer) BeginKey(k Key, p rdb.Prologue) error {
	if !w.ready(false) {
		return w.err
	}
	if k.DB != w.db {
		w.buf, w.db = rdb.AppendNumber(append(w.buf, opSelectDB), uint64(k.DB)), k.DB
	}
	code, annex := w.value.Prepare(&p, w.version)
	w.writeAuxInParts(auxFieldExpiries, annex.FieldExpiries)
	w.writeAuxInParts(auxIdempotence, annex.Idempotence)
	if k.Expiry != 0 {
		w.buf = binary.LittleEndian.AppendUint64(append(w.buf, opExpiry), uint64(k.Expiry))
	}
	w.buf = rdb.AppendString(append(w.buf, code), k.Name)
	w.buf, w.inKey = w.value.AppendHeader(w.buf), true
	return w.err
}

// writeAuxInParts writes as many AUX fields as keep each within the buffer.
func (w *Writer) writeAuxInParts(name string, value []byte) {
	for part := range slices.Chunk(value, writeBuffer) {
		w.appendAux(name, append([]byte{binaryMark}, part...))
		if w.flushIfFull() != nil {
			return
		}
	}
}

// WritePage writes the next elements of the key. The last page of a stream also has its ids and
// groups, which must not change until EndKey.
func (w *Writer) WritePage(page rdb.Value) error {
	if w.ready(true) {
		w.buf, w.err = w.value.AppendPage(w.buf, page)
	}
	return w.flushIfFull()
}

// EndKey completes the key. It fails if the pages had fewer elements than announced.
func (w *Writer) EndKey() error {
	if w.ready(true) {
		w.buf, w.err = w.value.End(w.buf)
		w.inKey = false
		w.keys++
	}
	return w.flushIfFull()
}

// KeepAlive writes an AUX field without a meaning, and flushes. It tells a reader at the other end
// of a connection that the next key is still being worked on.
func (w *Writer) KeepAlive() error {
	if w.ready(false) {
		w.appendAux(auxKeepAlive, nil)
	}
	return w.Flush()
}

// Weaken replaces the header's promise with one in the trailer.
func (w *Writer) Weaken(p Promise) { w.weakened = &p }

// Keys returns the number of keys written.
func (w *Writer) Keys() int64 { return w.keys }

func (w *Writer) flushIfFull() error {
	if len(w.buf) >= writeBuffer {
		return w.Flush()
	}
	return w.err
}

// Flush writes what is buffered.
func (w *Writer) Flush() error {
	if w.err == nil && len(w.buf) > 0 {
		w.crc = rdb.Checksum(w.crc, w.buf)
		_, w.err = w.dst.Write(w.buf)
		w.buf = w.buf[:0]
	}
	return w.err
}

// Close writes the trailer and the checksum, which declare the file complete: do not call it
// after a failure. It does not close the destination.
func (w *Writer) Close() error {
	if !w.ready(false) {
		return w.err
	}
	if w.weakened != nil {
		w.appendPromise(*w.weakened)
	}
	w.appendAuxNumber(auxKeys, w.keys)
	w.buf = append(w.buf, opEOF)
	w.buf = binary.LittleEndian.AppendUint64(w.buf, rdb.Checksum(w.crc, w.buf))
	if err := w.Flush(); err != nil {
		return err
	}
	w.err = errClosed
	return nil
}
