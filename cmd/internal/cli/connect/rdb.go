package connect

import (
	"context"
	"errors"
	"io"
	"time"

	"github.com/dynaring/dynaring/cmd/internal/stall"
	"github.com/dynaring/dynaring/resp/rdbsync"
)

// rdbStallTimeout is the silence after which a node that sends an RDB file counts as frozen.
const rdbStallTimeout = 30 * time.Second

// FetchRDB asks the node for an RDB file of its cluster, as redis-cli --rdb does. The reader ends
// with [io.EOF] only after the whole file, and fails when ctx ends. The node's reason for not
// sending the file, or the rest of it, is a [ReplyError]. version is that of RDB; 0: the default.
func (t Target) FetchRDB(ctx context.Context, version int) (io.ReadCloser, error) {
	conn, err := t.Dial(ctx)
	if err != nil {
		return nil, err
	}
	r := &rdbReader{conn: conn, release: context.AfterFunc(ctx, func() { conn.Close() })}
	if r.file, err = rdbsync.FetchVersion(stall.Conn{Conn: conn, Timeout: rdbStallTimeout}, version); err != nil {
		r.Close()
		return nil, asReply(err)
	}
	return r, nil
}

type rdbReader struct {
	file    io.Reader
	conn    io.Closer
	release func() bool // detaches conn from the context
}

func (r *rdbReader) Read(p []byte) (int, error) {
	n, err := r.file.Read(p)
	return n, asReply(err)
}

func (r *rdbReader) Close() error {
	r.release()
	return r.conn.Close()
}

func asReply(err error) error {
	if reply, ok := errors.AsType[rdbsync.ServerError](err); ok {
		return ReplyError(reply)
	}
	return err
}
