package connect

import (
	"bufio"
	"context"
	"net"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/tidwall/redcon"

	"github.com/dynaring/dynaring/resp/decode"
)

// ReplyError is an error reply on a connection of [Target.Dial]. It is a [redis.Error], so
// [Target.Explain] knows it.
type ReplyError = decode.ReplyError

// Dial returns a connection that is logged in, for exchanges that the client library does not
// know, such as SYNC. It has no deadline.
func (t Target) Dial(ctx context.Context) (net.Conn, error) {
	network := "tcp"
	if isSocket(t.Addr()) {
		network = "unix"
	}
	conn, err := t.dial(ctx, network, t.Addr())
	if err != nil {
		return nil, err
	}
	conn.SetDeadline(time.Now().Add(dialTimeout))
	if err := t.authenticate(func(args ...any) error { return exchange(conn, args) }); err != nil {
		conn.Close()
		return nil, err
	}
	conn.SetDeadline(time.Time{})
	return conn, nil
}

// authenticate logs in by one AUTH, or by two at a Redis before 6, which has no users.
func (t Target) authenticate(send func(args ...any) error) error {
	if t.flags.User == "" && t.flags.Password == "" {
		return nil
	}
	err := send("auth", t.userName(), t.flags.Password)
	if t.flags.User == "" && redis.HasErrorPrefix(err, "wrong number of arguments") {
		return send("auth", t.flags.Password)
	}
	return err
}

// exchange sends a command whose reply is one line, after which the server is silent.
func exchange(conn net.Conn, args []any) error {
	request := redcon.AppendArray(nil, len(args))
	for _, arg := range args {
		request = redcon.AppendAny(request, arg)
	}
	if _, err := conn.Write(request); err != nil {
		return err
	}
	replies := decode.Reader{In: bufio.NewReader(conn)}
	_, err := replies.Status()
	return err
}
