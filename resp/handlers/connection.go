package handlers

import (
	"bytes"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/command/proto"
	"github.com/dynaring/dynaring/resp/dispatch"
)

func ping(c *dispatch.Caller, args [][]byte) any {
	switch {
	case len(args) < 3 && c.Session.Subscribed && c.Proto < proto.RESP3:
		return []any{"pong", bytes.Join(args[1:], nil)}
	case len(args) == 1:
		return proto.Simple("PONG")
	case len(args) == 2:
		return echo(c, args)
	}
	return command.ErrArity("ping")
}

func echo(c *dispatch.Caller, args [][]byte) any {
	return args[1]
}

func quit(c *dispatch.Caller, _ [][]byte) any {
	c.Session.Closed = true
	return proto.OK
}
