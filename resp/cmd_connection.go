package resp

import (
	"bytes"
	"fmt"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/resp/proto"
)

func ping(b *batch, args [][]byte) any {
	switch {
	case len(args) < 3 && b.ss.subscribed && b.proto < proto.RESP3:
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
	b.ss.closed = true
	return proto.OK
}

func reset(b *batch, _ [][]byte) any {
	b.s.silence(b.ss.out)
	b.s.trackNoMore(b.ss.client)
	b.ss.reset(b.s.settings().Password == "")
	b.setProto(proto.RESP2)
	return proto.Simple("RESET")
}

func selectDB(b *batch, args [][]byte) any {
	if n, err := parseInt32(args[1]); err == nil && n != 0 && b.ss.view == ClusterView {
		return command.ErrNotInCluster("SELECT")
	}
	db, err := b.work.Env.ParseDB(args[1])
	if err != nil {
		return err
	}
	b.ss.use(db)
	return proto.OK
}

// use makes a database the one of the client's next commands.
func (ss *Session) use(db uint8) {
	ss.db = db
	ss.client.show(ss.profile)
}

func auth(b *batch, args [][]byte) any {
	switch {
	case len(args) > 3:
		return errSyntax
	case len(args) == 2 && b.s.settings().Password == "":
		return errNoPassword
	case len(args) == 2 && !b.authenticate(args, defaultUser, args[1]),
		len(args) == 3 && !b.authenticate(args, string(args[1]), args[2]):
		return errWrongPass
	}
	b.ss.authed = true
	return proto.OK
}

// hello negotiates the protocol, authenticates and names the connection. If a later option
// fails, the connection stays authenticated and keeps its new name, as in Redis.
func hello(b *batch, args [][]byte) any {
	protocol := b.ss.proto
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
			b.ss.authed = true
			i += 2
		case is(args[i], "SETNAME") && more >= 1:
			if !clientName(args[i+1]) {
				return errClientName
			}
			i++
			b.ss.name = string(args[i])
			b.ss.client.show(b.ss.profile)
		default:
			return fault(fmt.Sprintf("ERR Syntax error in HELLO option '%s'", quoteAll(args[i])))
		}
	}
	if !b.ss.authed {
		return errHelloNoAuth
	}
	b.setProto(protocol)
	return proto.Map{
		"server", "redis", "version", RedisVersion, "proto", protocol, "id", b.ss.id, "mode", b.ss.view.Mode(), "role", "master", "modules", []any{},
	}
}

// setProto sets the protocol of all later replies and pushes to the client.
func (b *batch) setProto(protocol int) {
	if b.ss.tracks {
		b.ss.client.cache.awaitReplies()
	}
	b.ss.proto, b.proto = protocol, protocol
	b.ss.out.setProto(protocol)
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
