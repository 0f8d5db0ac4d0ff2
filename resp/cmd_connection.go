package resp

import (
	"bytes"
	"fmt"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/resp/proto"
)

func ping(b *batch, args [][]byte) any {
	switch {
	case len(args) < 3 && b.ss.Subscribed && b.Proto < proto.RESP3:
		return []any{"pong", bytes.Join(args[1:], nil)}
	case len(args) == 1:
		return proto.Simple("PONG")
	case len(args) == 2:
		return echo(b, args)
	}
	return errArity("ping")
}

func echo(b *batch, args [][]byte) any {
	return args[1]
}

func quit(b *batch, _ [][]byte) any {
	b.ss.Closed = true
	return proto.OK
}

func reset(b *batch, _ [][]byte) any {
	b.s.silence(b.ss.Out)
	b.s.trackNoMore(b.ss.client)
	b.ss.reset(b.s.Settings().Password == "")
	b.setProto(proto.RESP2)
	return proto.Simple("RESET")
}

func selectDB(b *batch, args [][]byte) any {
	if n, err := parseInt32(args[1]); err == nil && n != 0 && b.ss.View == ClusterView {
		return command.ErrNotInCluster("SELECT")
	}
	db, err := b.work.Env.ParseDB(args[1])
	if err != nil {
		return err
	}
	b.ss.SelectDB(db)
	return proto.OK
}

// SelectDB makes a database the one of the client's next commands.
func (ss *Session) SelectDB(db uint8) {
	ss.DB = db
	ss.client.publish(ss.profile)
}

func auth(b *batch, args [][]byte) any {
	switch {
	case len(args) > 3:
		return errSyntax
	case len(args) == 2 && b.s.Settings().Password == "":
		return errNoPassword
	case len(args) == 2 && !b.authenticate(args, defaultUser, args[1]),
		len(args) == 3 && !b.authenticate(args, string(args[1]), args[2]):
		return errWrongPass
	}
	b.ss.Authenticated = true
	return proto.OK
}

// hello negotiates the protocol, authenticates and names the connection. If a later option
// fails, the connection stays authenticated and keeps its new name, as in Redis.
func hello(b *batch, args [][]byte) any {
	protocol := b.ss.Protocol
	if len(args) > 1 {
		n, err := parseInt(args[1])
		switch {
		case err != nil:
			return errProtoNumber
		case n != proto.RESP2 && n != proto.RESP3:
			return errNoProto
		}
		protocol = int(n)
	}
	for i := 2; i < len(args); i++ {
		switch more := len(args) - 1 - i; {
		case is(args[i], "AUTH") && more >= 2:
			if !b.authenticate(args, string(args[i+1]), args[i+2]) {
				return errWrongPass
			}
			b.ss.Authenticated = true
			i += 2
		case is(args[i], "SETNAME") && more >= 1:
			if !clientName(args[i+1]) {
				return errClientName
			}
			i++
			b.ss.Name = string(args[i])
			b.ss.client.publish(b.ss.profile)
		default:
			return fault(fmt.Sprintf("ERR Syntax error in HELLO option '%s'", quoteAll(args[i])))
		}
	}
	if !b.ss.Authenticated {
		return errHelloNoAuth
	}
	b.setProto(protocol)
	return proto.Map{
		"server", "redis", "version", RedisVersion, "proto", protocol, "id", b.ss.ID, "mode", b.ss.View.Mode(), "role", "master", "modules", []any{},
	}
}

// SetProtocol sets the protocol of all later replies and pushes to the client.
func (b *batch) setProto(protocol int) {
	if b.ss.Tracking {
		b.ss.client.Cache.HoldUntilReplies()
	}
	b.ss.Protocol, b.Proto = protocol, protocol
	b.ss.Out.SetProtocol(protocol)
	b.modeChanged()
}

// clientName reports whether Redis would accept the name for a connection.
func clientName(name []byte) bool {
	for _, c := range name {
		if c < '!' || c > '~' {
			return false
		}
	}
	return true
}
