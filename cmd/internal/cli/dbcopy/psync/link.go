package psync

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"strconv"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/tidwall/redcon"

	"github.com/dynaring/dynaring/cmd/internal/cli/connect"
	"github.com/dynaring/dynaring/cmd/internal/cli/dbcopy/endpoint"
	"github.com/dynaring/dynaring/resp/decode"
)

const (
	// linkTimeout is how long a master may be silent: Redis's own default for repl-timeout.
	linkTimeout = time.Minute
	// linkBuffer is the size of a read from the master.
	linkBuffer = 256 << 10
	// markLength is the length of the random mark that ends a diskless transfer.
	markLength = 40
	// valkeyVersion is the release whose snapshots are read. To a replica that names none, Valkey
	// sends an older form, and hangs up at the first key that does not fit it.
	valkeyVersion = "9.2.0"
)

// link is one replication connection to a master.
type link struct {
	conn    net.Conn
	replies decode.Reader
	release func() bool
}

// syncReply is a master's answer to PSYNC.
type syncReply struct {
	full   bool   // a snapshot comes first
	replID string // "" if a master before Redis 4 continues
	offset int64  // of the snapshot
}

// dialLink connects, and closes the connection when ctx ends.
func dialLink(ctx context.Context, master connect.Target) (*link, error) {
	conn, err := master.Dial(ctx)
	if err != nil {
		return nil, err
	}
	return &link{
		conn: conn, replies: decode.Reader{In: bufio.NewReaderSize(timedReader{conn}, linkBuffer)},
		release: context.AfterFunc(ctx, func() { conn.Close() }),
	}, nil
}

// timedReader fails when the master is silent for linkTimeout. Our own ACKs do not extend that.
type timedReader struct{ conn net.Conn }

func (r timedReader) Read(p []byte) (int, error) {
	r.conn.SetReadDeadline(time.Now().Add(linkTimeout))
	return r.conn.Read(p)
}

func (l *link) close() {
	l.release()
	l.conn.Close()
}

// requestSync asks for the stream after an offset, or with replID "" for a snapshot first.
//
// It announces no listening port. A Sentinel therefore cannot reach this replica, and never
// promotes it.
func (l *link) requestSync(replID string, offset int64) (syncReply, error) {
	for _, optional := range [][]string{
		{"CLIENT", "SETNAME", "dynaring-copy"}, {"REPLCONF", "capa", "eof", "capa", "psync2"}, {"REPLCONF", "version", valkeyVersion},
	} {
		_, err := l.call(optional...)
		// Without REPLCONF there are no ACKs, and the master would hang up.
		needed := optional[1] == "capa" && !redis.HasErrorPrefix(err, "Unrecognized")
		if err != nil && (needed || !endpoint.IsReply(err)) {
			return syncReply{}, refusal(optional[0], err)
		}
	}
	next := strconv.FormatInt(offset+1, 10)
	if replID == "" {
		replID, next = "?", "-1"
	}
	line, err := l.call("PSYNC", replID, next)
	if err != nil {
		return syncReply{}, refusal("PSYNC", err)
	}
	return parseSyncReply(line)
}

func parseSyncReply(line string) (syncReply, error) {
	switch words := strings.Fields(line); {
	case len(words) == 3 && words[0] == "+FULLRESYNC":
		if offset, err := strconv.ParseInt(words[2], 10, 64); err == nil {
			return syncReply{full: true, replID: words[1], offset: offset}, nil
		}
	case len(words) > 0 && words[0] == "+CONTINUE":
		return syncReply{replID: strings.Join(words[1:], "")}, nil
	}
	return syncReply{}, UnavailableError{fmt.Sprintf("the source answers PSYNC with %.60q", line)}
}

func (l *link) call(args ...string) (string, error) {
	if err := l.send(args...); err != nil {
		return "", err
	}
	return l.replies.Status()
}

func (l *link) send(args ...string) error {
	l.conn.SetWriteDeadline(time.Now().Add(linkTimeout))
	_, err := l.conn.Write(redcon.AppendAny(nil, args))
	return err
}

// receiveSnapshot writes the RDB file that follows +FULLRESYNC to w, and returns its size.
func (l *link) receiveSnapshot(w io.Writer) (int64, error) {
	header, err := l.replies.Status()
	if err != nil {
		return 0, err
	}
	if mark, diskless := strings.CutPrefix(header, "$EOF:"); diskless && len(mark) == markLength {
		return copyUntilMark(w, l.replies.In, []byte(mark))
	}
	size, err := strconv.ParseInt(strings.TrimPrefix(header, "$"), 10, 64)
	if err != nil || size < 0 {
		return 0, fmt.Errorf("the source begins its snapshot with %.60q", header)
	}
	return io.CopyN(w, l.replies.In, size)
}

// copyUntilMark copies a diskless transfer without its mark. The master sends nothing after the
// mark until it gets an ACK.
func copyUntilMark(w io.Writer, in *bufio.Reader, mark []byte) (size int64, err error) {
	// All of it may be buffered already. Later, what is left in the buffer is known not to be the mark.
	for need := len(mark); ; need = len(mark) + 1 {
		if _, err := in.Peek(need); err != nil {
			return size, err
		}
		got, _ := in.Peek(in.Buffered())
		n, err := w.Write(got[:len(got)-len(mark)])
		if size += int64(n); err != nil {
			return size, err
		}
		if bytes.HasSuffix(got, mark) {
			_, err := in.Discard(len(got))
			return size, err
		}
		in.Discard(n) // they are buffered
	}
}
