package vm

// Buffer is a text that a native function builds. Its memory counts toward the limit.
type Buffer struct {
	// B is the text. A caller may append a few bytes itself, but must call Add or Grow in each
	// round of a loop.
	B      []byte
	th     *Thread
	pinned int
}

// smallBuffer is the size up to which a buffer is left to append, and not counted.
const smallBuffer = 4096

// NewBuffer returns an empty buffer.
func (th *Thread) NewBuffer() Buffer { return Buffer{th: th} }

// Grow makes room for n more bytes, or ends the script if they do not fit into its memory.
func (b *Buffer) Grow(n int) {
	b.th.Work(1 + n/bytesPerStep)
	if need := len(b.B) + n; need > max(b.pinned, smallBuffer) {
		size := max(need+smallBuffer, b.pinned+b.pinned/2)
		b.th.Pin(size - b.pinned)
		b.B, b.pinned = append(make([]byte, 0, size), b.B...), size
	}
}

// Add appends a string.
func (b *Buffer) Add(s string) {
	b.Grow(len(s))
	b.B = append(b.B, s...)
}

// Finish returns the text as a string. The buffer must not be used afterwards.
func (b *Buffer) Finish() Value {
	b.th.Unpin(b.pinned)
	return b.th.Bytes(b.B)
}
