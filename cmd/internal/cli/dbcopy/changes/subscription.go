package changes

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"
	"strings"
	"time"

	"github.com/dynaring/dynaring/cmd/internal/cli/connect"
	"github.com/dynaring/dynaring/cmd/internal/cli/dbcopy/endpoint"
	"github.com/dynaring/dynaring/coordinator/command/proto"
	"github.com/dynaring/dynaring/resp/decode"
	"github.com/dynaring/dynaring/storage/wakeup"
)

const (
	eventPrefix         = "__keyevent@"
	eventPattern        = eventPrefix + "*__:*"
	invalidationChannel = "__redis__:invalidate"

	// maxReplyDepth is how deeply the replies of a subscription nest.
	maxReplyDepth = 2
)

// subscription is a connection in pub/sub mode. It speaks RESP2 itself, because go-redis
// reconnects silently, and rejects the invalidation of all keys.
type subscription struct {
	conn   net.Conn
	reader decode.Reader

	pongs chan struct{}
	ended chan struct{} // closed when listen has returned
	err   error         // of listen
}

// subscribe connects, and prepares the connection with one of the subscribeTo methods.
func subscribe(ctx context.Context, server connect.Target, prepare func(*subscription) error) (*subscription, error) {
	conn, err := server.Dial(ctx)
	if err != nil {
		return nil, err
	}
	s := &subscription{conn: conn, reader: decode.Reader{In: bufio.NewReader(conn)}, pongs: make(chan struct{}, 1), ended: make(chan struct{})}
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	err = errors.Join(conn.SetDeadline(time.Now().Add(endpoint.ReplyTimeout)), prepare(s), conn.SetDeadline(time.Time{}))
	if err != nil {
		conn.Close()
		return nil, err
	}
	return s, nil
}

func (s *subscription) subscribeToEvents() error {
	_, err := s.call("PSUBSCRIBE", eventPattern)
	return err
}

// subscribeToInvalidations redirects the connection's invalidations to itself. As a subscriber it
// has an output limit, which protects the server from a copy that hangs.
func (s *subscription) subscribeToInvalidations() error {
	id, err := s.call("CLIENT", "ID")
	if err != nil {
		return err
	}
	if _, err := s.call("CLIENT", "TRACKING", "ON", "REDIRECT", fmt.Sprint(id), "BCAST"); err != nil {
		return err
	}
	_, err = s.call("SUBSCRIBE", invalidationChannel)
	return err
}

func (s *subscription) call(command ...string) (any, error) {
	if err := s.send(command...); err != nil {
		return nil, err
	}
	return s.reader.Reply(maxReplyDepth)
}

func (s *subscription) send(command ...string) error {
	_, err := s.conn.Write(proto.AppendValue(nil, command, proto.RESP2))
	return err
}

// listen adds the keys that messages name to changed, until the connection ends.
func (s *subscription) listen(changed *set) {
	defer close(s.ended)
	for {
		var reply any
		if reply, s.err = s.reader.Reply(maxReplyDepth); s.err != nil {
			return
		}
		switch m, _ := reply.([]any); {
		case len(m) == 4 && m[0] == "pmessage":
			if key, event, ok := parseEvent(m[2], m[3]); ok && event != "keymiss" {
				changed.add(key)
			}
		case len(m) == 3 && m[0] == "message":
			addInvalidated(changed, m[2])
		case len(m) == 2 && m[0] == "pong":
			wakeup.Signal(s.pongs)
		}
	}
}

// parseEvent reads a message on a channel __keyevent@DB__:EVENT.
func parseEvent(channel, message any) (key Key, event string, ok bool) {
	text, _ := channel.(string)
	number, event, _ := strings.Cut(strings.TrimPrefix(text, eventPrefix), "__:")
	db, err := strconv.Atoi(number)
	name, ok := message.(string)
	return Key{db, name}, event, ok && err == nil && db >= 0
}

func addInvalidated(changed *set, payload any) {
	if payload == nil {
		changed.addAll("the source has invalidated all keys, after a flush or a change among its nodes")
	}
	names, _ := payload.([]any)
	for _, name := range names {
		if name, ok := name.(string); ok {
			changed.add(Key{AnyDatabase, name})
		}
	}
}

// ping returns when listen has seen all messages that the server had queued before.
func (s *subscription) ping(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, endpoint.ReplyTimeout)
	defer cancel()
	if err := s.send("PING"); err != nil {
		return err
	}
	select {
	case <-s.pongs:
		return nil
	case <-s.ended:
		return s.err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// countEvents counts the queued events of writes to a key, and drops all others.
func (s *subscription) countEvents(name string) (count int, err error) {
	for reply, err := s.call("PING"); ; reply, err = s.reader.Reply(maxReplyDepth) {
		m, _ := reply.([]any)
		if err != nil || len(m) != 4 {
			return count, err
		}
		if key, event, _ := parseEvent(m[2], m[3]); key.Name == name && event != "new" && event != "keymiss" {
			count++
		}
	}
}
