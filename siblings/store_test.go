package siblings_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/dynaring/dynaring/siblings"
)

// These tests have canned replies. Those with real nodes are in the server's repository, in cmd/internal/test/goclient.

// script is a client that gives its replies in order, and then starts again. It records the commands.
type script struct {
	replies []any
	sent    []string
}

func (s *script) Process(_ context.Context, cmd redis.Cmder) error {
	reply := s.replies[len(s.sent)%len(s.replies)]
	s.sent = append(s.sent, strings.TrimSuffix(fmt.Sprintln(cmd.Args()...), "\n"))
	if err, failed := reply.(error); failed {
		return err
	}
	cmd.(interface{ SetVal(any) }).SetVal(reply)
	return nil
}

// errorReply is an error that the server has sent.
type errorReply string

func (e errorReply) Error() string { return string(e) }
func (errorReply) RedisError()     {}

const noQuorum = errorReply("NOQUORUM no owner has answered")

// found is a reply to DGET.
func found(seen any, values ...any) []any { return []any{seen, values} }

type store = siblings.Store[int]

func newStore(replies ...any) (store, *script) {
	client := &script{replies: replies}
	return store{Client: client, Resolve: slices.Max[[]int]}, client
}

func increment(n *int) error { *n++; return nil }
func deleteKey(*int) error   { return siblings.DeleteKey }

func TestCommands(t *testing.T) {
	t.Parallel()
	errOwn := errors.New("the change's own error")
	refuse := func(n *int) error { *n++; return errOwn }
	strict := errorReply("ERR this key is strict: use IFCONTEXT")
	for name, c := range map[string]struct {
		exclusive, unread bool
		ttl               time.Duration
		change            func(*int) error
		replies           []any
		writes            []string
		want              int
		err               error
	}{
		"new key":     {change: increment, replies: []any{found(nil), "c"}, writes: []string{"dput k 1"}, want: 1},
		"siblings":    {change: increment, replies: []any{found("c", "3", "7"), "d"}, writes: []string{"dput k 8 context c"}, want: 8},
		"TTL":         {ttl: time.Second, change: increment, replies: []any{found(nil), "c"}, writes: []string{"dput k 1 px 1000"}, want: 1},
		"kept TTL":    {ttl: redis.KeepTTL, change: increment, replies: []any{found("c", "1"), "d"}, writes: []string{"dput k 2 keepttl context c"}, want: 2},
		"own error":   {change: refuse, replies: []any{found("c", "1")}, err: errOwn},
		"strict key":  {change: increment, replies: []any{found(nil), strict}, writes: []string{"dput k 1"}, err: siblings.ErrStrictKey},
		"deletion":    {ttl: time.Second, change: deleteKey, replies: []any{found("c", "1"), "d"}, writes: []string{"ddel k context c"}},
		"no deletion": {change: deleteKey, replies: []any{found("c")}},

		"unreadable":             {change: increment, replies: []any{noQuorum}, err: noQuorum},
		"unread":                 {unread: true, change: increment, replies: []any{noQuorum, "c"}, writes: []string{"dput k 1"}, want: 1},
		"unread deletion":        {unread: true, change: deleteKey, replies: []any{noQuorum}, err: noQuorum},
		"unread for other cause": {unread: true, change: increment, replies: []any{io.EOF}, err: io.EOF},

		"exclusive, deleted key": {exclusive: true, change: increment, replies: []any{found("c"), "d"}, writes: []string{"dput k 1 ifcontext "}, want: 1},
		"exclusive, own error":   {exclusive: true, change: refuse, replies: []any{found("c", "1")}, err: errOwn},
		"exclusive, unread":      {exclusive: true, unread: true, change: increment, replies: []any{noQuorum}, err: noQuorum},
		"exclusive, conflict": {
			exclusive: true, change: increment, replies: []any{found("c", "1"), redis.Nil, found("d", "5"), "e"},
			writes: []string{"dput k 2 ifcontext c", "dput k 6 ifcontext d"}, want: 6,
		},
		"exclusive deletion": {
			exclusive: true, change: deleteKey, replies: []any{found("c", "1"), redis.Nil, found("d", "5"), "e"},
			writes: []string{"ddel k ifcontext c", "ddel k ifcontext d"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			s, client := newStore(c.replies...)
			s.TTL, s.WriteUnread = c.ttl, c.unread
			update := s.Update
			if c.exclusive {
				update = s.UpdateExclusive
			}
			if got, err := update(t.Context(), "k", c.change); got != c.want || !errors.Is(err, c.err) || errors.Is(err, siblings.ErrUncertain) {
				t.Errorf("got %d, %v; want %d, %v", got, err, c.want, c.err)
			}
			if writes := slices.DeleteFunc(client.sent, func(cmd string) bool { return cmd == "dget k" }); !slices.Equal(writes, c.writes) {
				t.Errorf("sent %q, want %q", writes, c.writes)
			}
		})
	}
}

func TestWhichErrorsAreUncertain(t *testing.T) {
	t.Parallel()
	for cause, uncertain := range map[error]bool{
		errorReply("UNCERTAIN stored on 1 of 2"):                                 true,
		errorReply("ERR this node's data directory failed: see its log"):         true,
		errorReply("ERR internal error: see the node's log"):                     true,
		errorReply("ERR this node could not carry out the command: see its log"): true,

		io.EOF:           true,
		context.Canceled: true,
		&net.OpError{Op: "read", Err: os.ErrDeadlineExceeded}: true,
		&net.OpError{Op: "dial", Err: os.ErrDeadlineExceeded}: false,

		noQuorum:               false,
		errorReply("OOM full"): false,
		redis.ErrPoolTimeout:   false,
		redis.ErrPoolExhausted: false,
		redis.ErrClosed:        false,
	} {
		s, client := newStore(found(nil), cause)
		_, err := s.UpdateExclusive(t.Context(), "k", increment)
		if !errors.Is(err, cause) || errors.Is(err, siblings.ErrUncertain) != uncertain || len(client.sent) != 2 {
			t.Errorf("%q gives %q after %q; uncertain should be %t", cause, err, client.sent, uncertain)
		}
	}
}

func TestCanceledBeforeTheWrite(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithCancel(t.Context())
	s, client := newStore(found(nil))
	_, err := s.Update(ctx, "k", func(*int) error { cancel(); return nil })
	if !errors.Is(err, context.Canceled) || errors.Is(err, siblings.ErrUncertain) || len(client.sent) != 1 {
		t.Errorf("got %v after %q", err, client.sent)
	}
}

func TestConflictsHaveALimit(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s, client := newStore(found("c", "1"), redis.Nil)
		if _, err := s.UpdateExclusive(t.Context(), "k", increment); !errors.Is(err, siblings.ErrConflict) || len(client.sent) != 200 {
			t.Errorf("got %v after %d commands", err, len(client.sent))
		}
		ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
		defer cancel()
		if _, err := s.UpdateExclusive(ctx, "k", increment); !errors.Is(err, context.DeadlineExceeded) || errors.Is(err, siblings.ErrUncertain) {
			t.Errorf("got %v, want the context's error", err)
		}
	})
}

func TestBadInputWritesNothing(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		reply any
		spoil func(*store)
		want  string
	}{
		{reply: found("c", "1", "milk"), want: `decoding "k"`},
		{reply: nil, want: "DGET has not answered"}, // as in a pipeline
		{reply: found(nil, "1"), want: "DGET has not answered"},
		{reply: found("c", int64(1)), want: "DGET has not answered"},
		{spoil: func(s *store) { s.Client = nil }, want: "Store.Client"},
		{spoil: func(s *store) { s.Resolve = nil }, want: "Store.Resolve"},
		{spoil: func(s *store) { s.TTL = 30 }, want: "Store.TTL is 30ns"},
		{spoil: func(s *store) { s.TTL = -time.Hour }, want: "Store.TTL"},
	} {
		s, client := newStore(c.reply)
		if s.WriteUnread = true; c.spoil != nil {
			c.spoil(&s)
		}
		if _, err := s.Update(t.Context(), "k", increment); err == nil || !strings.Contains(err.Error(), c.want) || len(client.sent) > 1 {
			t.Errorf("got %v after %q, want %q and no write", err, client.sent, c.want)
		}
	}
}
