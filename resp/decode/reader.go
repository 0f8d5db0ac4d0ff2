package decode

import (
	"bufio"
	"bytes"
	"cmp"
	"fmt"
	"io"
	"strconv"

	"github.com/dynaring/dynaring/coordinator/command/proto"
)

const (
	maxArgs     = proto.MaxBulk // arguments that a command may announce
	maxFound    = 64            // bytes of input in a SyntaxError
	maxReserved = 16            // elements of an array that are allocated before they have arrived

	anyKind = 0 // for readLine
)

// Reader reads lines, replies and commands. Except for Status, its methods return [io.EOF] only if
// the input ends before their first byte, and [io.ErrUnexpectedEOF] if it ends later. After any
// error but a [ReplyError], the rest of the input cannot be read.
type Reader struct {
	// In is the input, which the caller may read too. The size of its buffer limits a line.
	In *bufio.Reader
	// Offset grows by the bytes that the Reader takes from In.
	Offset int64
	// MaxString limits a bulk string, in bytes; 0: [proto.MaxBulk].
	MaxString int
	// Stored, if set, returns how many more bytes are known to exist, as in a file. A long string
	// among them takes one allocation.
	Stored func() int64
}

// Line returns the next line without its CRLF. It is valid until the next read.
func (r *Reader) Line() ([]byte, error) {
	line, err := r.readLine(anyKind)
	return bytes.TrimSuffix(line, []byte(proto.CRLF)), err
}

// Status returns the first line of a reply, with its type byte, or a [ReplyError]. It skips empty
// lines, by which a master keeps a connection alive, and returns the errors of In as they are.
func (r *Reader) Status() (string, error) {
	for {
		line, err := r.In.ReadSlice('\n')
		r.Offset += int64(len(line))
		switch line = bytes.TrimRight(line, proto.CRLF); {
		case err != nil:
			return "", err
		case len(line) > 0 && line[0] == '-':
			return "", ReplyError(line[1:])
		case len(line) > 0:
			return string(line), nil
		}
	}
}

// Reply returns a string, an int64, nil, or a []any of replies that nests at most depth arrays. An
// error reply is a [ReplyError]: the error, or an element of its array.
func (r *Reader) Reply(depth int) (any, error) {
	line, err := r.readLine(anyKind)
	if err != nil {
		return nil, err
	}
	kind, text := line[0], bytes.TrimSuffix(line[1:], []byte(proto.CRLF))
	switch kind {
	case '+':
		return string(text), nil
	case '-':
		return nil, ReplyError(text)
	case '_': // the null of RESP3, which an invalidation of all keys may carry in RESP2 too
		return nil, nil
	}
	switch n, err := strconv.ParseInt(string(text), 10, 64); {
	case err != nil:
	case kind == ':':
		return n, nil
	case n < 0 && (kind == '$' || kind == '*'):
		return nil, nil
	case kind == '$' && n <= r.maxString():
		bulk, err := r.readBulk("a string", n)
		if err != nil {
			return nil, err
		}
		return string(bulk), nil
	case kind == '*' && depth > 0:
		return r.readArray(n, depth-1)
	}
	return nil, r.malformed(line, "unexpected reply %.40q", line)
}

func (r *Reader) readArray(n int64, depth int) (any, error) {
	elements := make([]any, 0, min(n, maxReserved))
	for range n {
		element, err := r.Reply(depth)
		if failed, ok := err.(ReplyError); ok {
			element = failed
		} else if err != nil {
			return nil, unexpectedEOF(err)
		}
		elements = append(elements, element)
	}
	return elements, nil
}

// Command returns an array of at least one bulk string. The caller may keep them.
func (r *Reader) Command() ([][]byte, error) {
	n, err := r.readLength('*', 1, maxArgs, "a command of %d arguments")
	if err != nil {
		return nil, err
	}
	args := make([][]byte, 0, min(n, maxReserved))
	for range n {
		var arg []byte
		size, err := r.readLength('$', 0, r.maxString(), "an argument of %d bytes")
		if err == nil {
			arg, err = r.readBulk("an argument", size)
		}
		if err != nil {
			return nil, unexpectedEOF(err)
		}
		args = append(args, arg)
	}
	return args, nil
}

func (r *Reader) maxString() int64 { return int64(cmp.Or(r.MaxString, proto.MaxBulk)) }

// readLength reads the first line of an array or of a bulk string, which the format what describes.
func (r *Reader) readLength(kind byte, atLeast, atMost int64, what string) (int64, error) {
	line, err := r.readLine(kind)
	if err != nil {
		return 0, err
	}
	text := line[:len(line)-len(proto.CRLF)]
	switch n, err := strconv.Atoi(string(text[1:])); {
	case err != nil || int64(n) < atLeast:
		return 0, r.malformed(line, "%.24q is not a valid length", text)
	case int64(n) > atMost:
		return 0, r.malformed(line, what+", more than the limit of %d", n, atMost)
	default:
		return int64(n), nil
	}
}

// readLine returns a line with its CRLF. The kind, its first byte, is checked even if the line is
// incomplete: other bytes at the end of a file are damage, and not a command that was cut off.
func (r *Reader) readLine(kind byte) ([]byte, error) {
	line, err := r.In.ReadSlice('\n')
	r.Offset += int64(len(line))
	switch n := len(line); {
	case n == 0:
		return nil, err
	case kind != anyKind && line[0] != kind:
		return nil, r.malformed(line, "found %.16q, expected %c", line, kind)
	case err == bufio.ErrBufferFull:
		return nil, r.malformed(line, "found %.16q, a line of more than %d bytes", line, n)
	case err != nil:
		return nil, unexpectedEOF(err)
	case n < 2, line[n-2] != '\r', n > 2 && line[n-3] == '\r':
		return nil, r.malformed(line, "a line does not end in one CRLF, as if the file was converted as text")
	}
	return line, nil
}

// readBulk reads n bytes and a CRLF. Beyond the bytes that are known to exist, it allocates the
// size of In's buffer, or as much as has arrived.
func (r *Reader) readBulk(what string, n int64) ([]byte, error) {
	var bulk []byte
	for size, have := n+int64(len(proto.CRLF)), int64(0); have < size; have = int64(len(bulk)) {
		more := max(have, int64(r.In.Size()))
		if have+more < size && r.Stored != nil {
			more += r.Stored()
		}
		grown := make([]byte, min(size, have+more))
		copy(grown, bulk)
		bulk = grown
		got, err := io.ReadFull(r.In, bulk[have:])
		if r.Offset += int64(got); err != nil {
			return nil, unexpectedEOF(err)
		}
	}
	if string(bulk[n:]) != proto.CRLF {
		return nil, r.malformed(bulk, "%s does not have its length of %d bytes", what, n)
	}
	return bulk[:n:n], nil
}

// malformed describes the bytes that were read last.
func (r *Reader) malformed(found []byte, format string, args ...any) error {
	return SyntaxError{fmt.Sprintf(format, args...), string(found[:min(len(found), maxFound)]), r.Offset - int64(len(found))}
}

func unexpectedEOF(err error) error {
	if err == io.EOF {
		return io.ErrUnexpectedEOF
	}
	return err
}
