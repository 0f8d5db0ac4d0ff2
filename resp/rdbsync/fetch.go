package rdbsync

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"

	"github.com/dynaring/dynaring/resp/decode"
)

const (
	requestMark     = "*3\r\n$8\r\nREPLCONF\r\n$4\r\ncapa\r\n$3\r\neof\r\n"
	requestFileOnly = "*3\r\n$8\r\nREPLCONF\r\n$8\r\nrdb-only\r\n$1\r\n1\r\n"
	requestVersion  = "*3\r\n$8\r\nREPLCONF\r\n$11\r\nrdb-version\r\n$%d\r\n%s\r\n"
	requestPartial  = "*3\r\n$8\r\nREPLCONF\r\n$11\r\nrdb-partial\r\n$1\r\n1\r\n"
	requestSync     = "*1\r\n$4\r\nSYNC\r\n"

	bufferBytes = 256 << 10
	// heldBack is how many of the bytes received may belong to a mark or a trailer.
	heldBack = maxReason + 2*markLen
)

// Fetch asks a server for its RDB file. conn must be authenticated, and is of no further use
// afterwards. The caller sets its deadlines, and closes it.
//
// The reader yields exactly the file, and [io.EOF] only if the server has sent all of it.
// Otherwise its error is the connection's, [io.ErrUnexpectedEOF], or a [decode.ReplyError]: an error
// reply, or the server's reason for not finishing the transfer.
func Fetch(conn io.ReadWriter) (io.Reader, error) { return FetchWith(conn, Options{}) }

// Options say which file a client wants.
type Options struct {
	Version int  // of RDB; 0: the server's default
	Partial bool // it may lack the slots that have no read quorum
}

// FetchWith is Fetch with options.
func FetchWith(conn io.ReadWriter, o Options) (io.Reader, error) {
	options := []string{requestMark, requestFileOnly}
	if o.Partial {
		options = append(options, requestPartial)
	}
	if text := strconv.Itoa(o.Version); o.Version != 0 {
		options = append(options, fmt.Sprintf(requestVersion, len(text), text))
	}
	replies := decode.Reader{In: bufio.NewReaderSize(conn, bufferBytes)}
	if _, err := io.WriteString(conn, strings.Join(options, "")); err != nil {
		return nil, err
	}
	for range options {
		if _, err := replies.Status(); err != nil {
			return nil, unexpectedEOF(err)
		}
	}
	if _, err := io.WriteString(conn, requestSync); err != nil {
		return nil, err
	}
	line, err := replies.Status()
	if err != nil {
		return nil, unexpectedEOF(err)
	}
	mark, ok := strings.CutPrefix(line, header)
	if !ok || len(mark) != markLen {
		return nil, fmt.Errorf("the server answered SYNC with %.60q, and not as dynaring does", line)
	}
	return &receiver{in: replies.In, mark: []byte(mark)}, nil
}

// unexpectedEOF keeps the end of the connection from being taken for the end of the file.
func unexpectedEOF(err error) error {
	if errors.Is(err, io.EOF) {
		return io.ErrUnexpectedEOF
	}
	return err
}

// receiver reads the file of a transfer.
type receiver struct {
	in    *bufio.Reader
	mark  []byte
	ready int   // how many of the buffered bytes are known to belong to the file
	err   error // what follows them; nil: not known yet
}

// Read implements [io.Reader].
func (r *receiver) Read(p []byte) (int, error) {
	for r.ready == 0 {
		if r.err != nil {
			return 0, r.err
		}
		r.receiveMore()
	}
	n, _ := r.in.Read(p[:min(len(p), r.ready)]) // from the buffer, so it cannot fail
	r.ready -= n
	return n, nil
}

// receiveMore waits for more bytes, and finds out how many of those buffered belong to the file.
func (r *receiver) receiveMore() {
	_, err := r.in.Peek(r.in.Buffered() + 1)
	got, _ := r.in.Peek(r.in.Buffered())
	switch {
	case bytes.HasSuffix(got, r.mark):
		r.ready, r.err = len(got)-markLen, io.EOF
	case err == nil:
		r.ready = max(0, len(got)-heldBack)
	default:
		file, reason, aborted := bytes.Cut(got, trailerStart(r.mark))
		if aborted {
			err = decode.ReplyError(bytes.TrimRight(reason, "\r\n"))
		}
		r.ready, r.err = len(file), unexpectedEOF(err)
	}
}
