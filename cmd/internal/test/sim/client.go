package sim

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/gomodule/redigo/redis"

	"github.com/dynaring/dynaring/ring/gossip/memnet"
)

// Errors of a client's request. After ErrNotSent the request cannot have had
// an effect; after ErrLost it may have.
var (
	ErrNotSent = errors.New("not sent")
	ErrLost    = errors.New("no answer")
)

// Client talks to one node at a time, over the simulated network. It is for one
// goroutine.
type Client struct {
	host    *memnet.Host
	addr    string
	timeout time.Duration
	conn    redis.Conn
}

// NewClient returns a client on a host, for the node at addr. Each request,
// connecting included, takes at most timeout.
func NewClient(host *memnet.Host, addr string, timeout time.Duration) *Client {
	return &Client{host: host, addr: addr, timeout: timeout}
}

// Close hangs up. The next request connects again.
func (c *Client) Close() {
	if c.conn != nil {
		c.conn.Close()
		c.conn = nil
	}
}

// Do sends a command and returns its reply: nil, string, int64 or []any. An
// error is a redis.Error, or wraps ErrNotSent or ErrLost.
func (c *Client) Do(args ...string) (any, error) {
	replies, err := c.Pipeline(args)
	if err != nil {
		return nil, err
	}
	if e, ok := replies[0].(redis.Error); ok {
		return nil, e
	}
	return replies[0], nil
}

// Pipeline sends commands at once and returns their replies, errors among
// them. If an error is returned, any of them may have been executed, or, after
// ErrNotSent, none.
func (c *Client) Pipeline(commands ...[]string) ([]any, error) {
	deadline := time.Now().Add(c.timeout)
	if err := c.connect(deadline); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrNotSent, err)
	}
	replies, err := c.exchange(commands, deadline)
	if err != nil {
		c.Close()
		return nil, fmt.Errorf("%w: %w", ErrLost, err)
	}
	return replies, nil
}

// Transaction is Pipeline between MULTI and EXEC. If a command is not queued, it returns that error, of which EXECABORT says nothing.
func (c *Client) Transaction(commands ...[]string) ([]any, error) {
	all := append(append([][]string{{"MULTI"}}, commands...), []string{"EXEC"})
	replies, err := c.Pipeline(all...)
	if err != nil {
		return nil, err
	}
	switch said := replies[len(replies)-1].(type) {
	case redis.Error:
		return nil, firstError(replies)
	case []any:
		if len(said) == len(commands) {
			return said, nil
		}
	}
	return nil, fmt.Errorf("%sto EXEC: %v", unexpected, replies[len(replies)-1])
}

func firstError(replies []any) error {
	for _, reply := range replies {
		if list, ok := reply.([]any); ok {
			reply = firstError(list)
		}
		if err, ok := reply.(error); ok {
			return err
		}
	}
	return nil
}

func (c *Client) connect(deadline time.Time) (err error) {
	if c.conn != nil {
		return nil
	}
	ctx, cancel := context.WithDeadline(context.Background(), deadline)
	defer cancel()
	conn, err := c.host.Dial(ctx, c.addr)
	if err == nil {
		c.conn = redis.NewConn(conn, c.timeout, c.timeout)
	}
	return err
}

func (c *Client) exchange(commands [][]string, deadline time.Time) ([]any, error) {
	for _, args := range commands {
		if err := c.conn.Send(args[0], redis.Args{}.AddFlat(args[1:])...); err != nil {
			return nil, err
		}
	}
	if err := c.conn.Flush(); err != nil {
		return nil, err
	}
	replies := make([]any, len(commands))
	for i := range replies {
		reply, err := redis.ReceiveWithTimeout(c.conn, max(time.Until(deadline), 1))
		if said := redis.Error(""); errors.As(err, &said) {
			reply = said
		} else if err != nil {
			return nil, err
		}
		replies[i] = text(reply)
	}
	return replies, nil
}

// text returns a reply with its byte slices converted to strings.
func text(reply any) any {
	switch r := reply.(type) {
	case []byte:
		return string(r)
	case []any:
		for i := range r {
			r[i] = text(r[i])
		}
	}
	return reply
}

// FormatReply prints a reply as redis-cli does, in one line.
func FormatReply(reply any, err error) string {
	if err != nil {
		if said, ok := errors.AsType[redis.Error](err); ok {
			return "-" + said.Error()
		}
		if errors.Is(err, ErrNotSent) {
			return "not sent"
		}
		return "no answer"
	}
	switch r := reply.(type) {
	case nil:
		return "(nil)"
	case string:
		return r
	case int64:
		return fmt.Sprintf("(integer) %d", r)
	case redis.Error:
		return "-" + r.Error()
	case []any:
		items := make([]string, len(r))
		for i := range r {
			items[i] = FormatReply(r[i], nil)
		}
		return "[" + strings.Join(items, " ") + "]"
	}
	return fmt.Sprint(reply)
}
