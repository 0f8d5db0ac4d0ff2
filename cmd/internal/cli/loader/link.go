package loader

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/dynaring/dynaring/cmd/internal/cli/connect"
	"github.com/dynaring/dynaring/coordinator/txn"
	"github.com/dynaring/dynaring/replica/budget"
	"github.com/dynaring/dynaring/storage/wakeup"
)

const (
	// replyTimeout is how long a server may take for a pipeline before it counts as frozen. Large
	// pipelines get more time, at minBytesPerSecond.
	replyTimeout      = 10 * time.Second
	minBytesPerSecond = 256 << 10
	// stopGrace is how long a loader that stops still reads replies, to count the keys that it has sent.
	stopGrace = 2 * time.Second

	maxOutage      = 60 * time.Second // without progress at any member, before the loader gives up
	minBackoff     = 20 * time.Millisecond
	maxBackoff     = time.Second
	triesPerServer = 3 // of a server that answers, but with transient errors
)

var errTimeout = fmt.Errorf("the reply is overdue: %w", context.DeadlineExceeded)

// link is one connection, which moves on to the next address when its server fails. It is for
// one goroutine.
type link struct {
	target  connect.Target // the current server
	addrs   []string
	at      int
	onRetry func(cause error) // optional

	client   *redis.Client // nil while disconnected
	conn     *redis.Conn
	db       int
	watchdog *time.Timer
	failing  time.Time // since when attempts fail; zero after progress
}

// retry runs attempt on a connection that has selected db, until its error is not transient. The
// attempt must be idempotent. The result is nil, a refusal, or a final error.
func (k *link) retry(ctx context.Context, db int, attempt func() error) error {
	k.noteProgress()
	var cause error // the last one that was reported
	defer func() {
		if cause != nil {
			k.onRetry(nil)
		}
	}()
	for tries := 1; ; tries++ {
		err := k.try(ctx, db, attempt)
		switch {
		case err == nil || IsRefusal(err):
			return err
		case ctx.Err() != nil:
			return context.Cause(ctx)
		case !IsTransient(err):
			return k.target.Explain(err)
		case k.failing.IsZero():
			k.failing, tries = time.Now(), 1
		case time.Since(k.failing) > maxOutage:
			return fmt.Errorf("giving up after %v without progress: %w", maxOutage, k.target.Explain(err))
		}
		if k.onRetry != nil && tries > 1 && (cause == nil || isReply(err)) { // a reply says more than a dead member does
			cause = err
			k.onRetry(cause)
		}
		if addr, moved := redis.IsMovedError(err); moved {
			k.moveTo(bracketHost(addr))
		} else if !isReply(err) || tries%triesPerServer == 0 {
			k.at = (k.at + 1) % len(k.addrs)
			k.moveTo(k.addrs[k.at])
		}
		if wakeup.Sleep(ctx, min(minBackoff<<min(tries-1, 10), maxBackoff)) != nil {
			return context.Cause(ctx)
		}
	}
}

// noteProgress tells retry that a failing attempt has achieved something.
func (k *link) noteProgress() { k.failing = time.Time{} }

// try runs one attempt. The client library cannot interrupt a read, so a timeout or the end of
// ctx closes the connection.
func (k *link) try(ctx context.Context, db int, attempt func() error) error {
	if ctx.Err() != nil {
		return ctx.Err()
	}
	if k.client == nil {
		k.client = k.target.Client(-1)
		k.conn, k.db = k.client.Conn(), 0
	}
	client := k.client
	abort := func() { client.Close() }
	defer context.AfterFunc(ctx, func() { time.AfterFunc(stopGrace, abort) })()
	k.watchdog = time.AfterFunc(replyTimeout, abort)
	err := k.selectDatabase(ctx, db)
	if err == nil {
		err = attempt()
	}
	if !k.watchdog.Stop() {
		k.disconnect()
		if err != nil && !IsRefusal(err) {
			return errTimeout
		}
	}
	return err
}

// allowBytes restarts the watchdog, for an exchange of n bytes.
func (k *link) allowBytes(n int64) {
	if k.watchdog.Stop() {
		k.watchdog.Reset(replyTimeout + time.Duration(n/minBytesPerSecond)*time.Second)
	}
}

// selectDatabase waits for the reply: writes that were pipelined behind a failed SELECT would go
// to the wrong database.
func (k *link) selectDatabase(ctx context.Context, db int) error {
	if db == k.db {
		return nil
	}
	err := k.conn.Select(ctx, db).Err()
	switch {
	case err == nil:
		k.db = db
	case IsRefusal(err):
		return noDatabaseError(db, err)
	}
	return err
}

// transact sends commands in a MULTI, and returns the first error. The client library gives up a connection on which EXEC has
// answered with an error, so after one the link takes another, to the same server and database.
func (k *link) transact(ctx context.Context, queue func(redis.Pipeliner) error) error {
	err := firstError(k.conn.TxPipelined(ctx, queue))
	if !isReply(err) {
		return err
	}
	db := k.db
	k.conn.Close()
	k.conn, k.db = k.client.Conn(), 0
	if err := k.selectDatabase(ctx, db); err != nil {
		k.db = -1 // the pool may have returned the same connection
		return err
	}
	return err
}

func (k *link) moveTo(addr string) {
	k.disconnect()
	k.target = k.target.At(addr)
}

func (k *link) disconnect() {
	if k.client != nil {
		k.conn.Close()
		k.client.Close()
		k.client, k.conn = nil, nil
	}
}

func noDatabaseError(db int, reply error) error {
	if strings.Contains(reply.Error(), "cluster mode") {
		return fmt.Errorf("%w %d at a port for cluster clients: name the port of a node's --addr", ErrNoDatabase, db)
	}
	return fmt.Errorf("%w %d (%v): start all nodes with --databases %d or more", ErrNoDatabase, db, reply, db+1)
}

// refusal is the failure of one key that the loader itself has found.
type refusal struct{ error }

func (r refusal) Unwrap() error { return r.error }

const diskFullReply = "ERR nothing was stored: disk full"

// Error replies, by how they begin. Any other concerns only its key.
var (
	transientReplies = append([]string{"ERR this node", "ERR max number of clients"}, connect.TransientReplies...)
	finalReplies     = []string{
		"NOAUTH", "WRONGPASS", "READONLY", "OOM", "MISCONF", "NOREPLICAS",
		diskFullReply, "ERR unknown command",
	}
)

// isReply does not unwrap: a reply that retry has wrapped is final, whatever it says.
func isReply(err error) bool {
	_, ok := err.(redis.Error)
	return ok
}

func isReplyOf(err error, beginnings []string) bool {
	text := strings.TrimPrefix(err.Error(), "EXECABORT Transaction discarded because of: ")
	return isReply(err) && slices.ContainsFunc(beginnings, func(b string) bool { return strings.HasPrefix(text, b) })
}

// lacksMemory reports whether a node has refused a request for its --request-memory, or a transaction for its size.
func lacksMemory(err error) bool {
	return redis.HasErrorPrefix(err, budget.ErrRefused.Error()) || err != nil && err.Error() == txn.ErrTooLarge.Error()
}

// IsTransient reports whether a command may succeed if it is sent again. It may also have taken
// effect already.
func IsTransient(err error) bool {
	_, refused := errors.AsType[refusal](err)
	switch {
	case err == nil || refused || errors.Is(err, ErrNoDatabase):
		return false
	case errors.Is(err, redis.TxFailedErr):
		return true
	case isReply(err):
		return isReplyOf(err, transientReplies)
	}
	return !connect.IsTLSMismatch(err)
}

// IsRefusal reports whether an error concerns one key, so that the others can go on.
func IsRefusal(err error) bool {
	if _, ok := errors.AsType[refusal](err); ok {
		return true
	}
	if !isReply(err) || IsTransient(err) || isReplyOf(err, finalReplies) {
		return false
	}
	commandDenied := redis.HasErrorPrefix(err, "NOPERM") && strings.HasSuffix(err.Error(), "' command")
	return !commandDenied
}
