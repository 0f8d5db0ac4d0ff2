package sentinel

import (
	"bytes"
	"context"
	"fmt"
	"net"
	"strings"
	"sync"
	"time"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/command/proto"
	"github.com/dynaring/dynaring/resp/acl"
	"github.com/dynaring/dynaring/resp/dispatch"
	"github.com/dynaring/dynaring/resp/session"
)

const errLongName = command.Fault("ERR the name is too long for a Sentinel port")

// conn is a client's connection. One goroutine serves its commands. From the first subscription
// on, a second one sends events.
type conn struct {
	s      *Server
	socket net.Conn
	in     reader
	from   origin
	id     int64
	name   []byte // of CLIENT SETNAME

	startEvents func() // starts the second goroutine, once

	// mu is held from the start of a command or event until its last byte is written, so that an
	// event never comes before the confirmation of its subscription.
	mu struct {
		sync.Mutex
		protocol      int
		subscriptions [subscriptionKinds][]string
	}
}

func newConn(s *Server, socket net.Conn, byTLS bool) *conn {
	ip, _, _ := net.SplitHostPort(socket.RemoteAddr().String()) // it is a TCP address
	c := &conn{s: s, socket: socket, from: origin{ip, byTLS}, id: s.lastID.Add(1)}
	c.in = reader{socket: socket, framer: proto.NewFramer(maxCommand), permits: s.largeBuffers}
	c.mu.protocol = proto.RESP2
	return c
}

// serve answers commands until the client or ctx ends the connection.
func (c *conn) serve(ctx context.Context) {
	var events sync.WaitGroup
	defer events.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	context.AfterFunc(ctx, func() { c.socket.Close() })
	c.startEvents = sync.OnceFunc(func() {
		since := c.s.current.Load()
		events.Go(func() {
			defer cancel()
			c.sendEvents(ctx, since)
		})
	})
	defer c.in.release()
	c.socket.SetDeadline(time.Now().Add(idleTimeout))
	for {
		switch requests, err := c.in.next(); {
		case len(requests) > 0:
			if !c.serveCommand(ctx, requests[0]) {
				return
			}
		case err != nil:
			c.mu.Lock()
			c.send(err)
			c.mu.Unlock()
			return
		case !c.in.fill(ctx):
			return
		}
	}
}

// Replies that are more than one value.
type (
	// replies are sent one after the other.
	replies []any
	// lastReplies are replies after which the connection ends.
	lastReplies []any
)

// serveCommand answers a command, and reports whether the connection stays open.
func (c *conn) serveCommand(ctx context.Context, req proto.Request) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	reply := c.run(ctx, req)
	defer c.awaitCommand()
	switch reply := reply.(type) {
	case replies:
		return c.send(reply...)
	case lastReplies:
		c.send(reply...)
		return false
	}
	return c.send(reply)
}

// awaitCommand sets the deadline for the next command. c.mu is held.
func (c *conn) awaitCommand() {
	var idleUntil time.Time
	if c.in.shrink(); c.subscriptionCount() == 0 || c.in.hasPermit {
		idleUntil = time.Now().Add(idleTimeout)
	}
	c.socket.SetReadDeadline(idleUntil)
}

// send writes replies, and reports whether the client has taken them. c.mu is held.
func (c *conn) send(values ...any) bool {
	var out []byte
	for _, v := range values {
		out = proto.AppendValue(out, v, c.mu.protocol)
	}
	c.socket.SetWriteDeadline(time.Now().Add(writeTimeout))
	_, err := c.socket.Write(out)
	return err == nil
}

// handler is a command of the Sentinel port. run is called with c.mu held.
type handler struct {
	arity           int // counts the name; negative: a minimum
	run             func(c *conn, ctx context.Context, args [][]byte) any
	whileSubscribed bool // allowed in RESP2 while the client has a subscription
}

var handlers = map[string]handler{
	"auth":         {arity: -2, run: (*conn).auth},
	"client":       {arity: -2, run: (*conn).client},
	"hello":        {arity: -1, run: (*conn).hello},
	"info":         {arity: -1, run: (*conn).info},
	"ping":         {arity: -1, run: (*conn).ping, whileSubscribed: true},
	"psubscribe":   {arity: -2, run: pattern.subscribe, whileSubscribed: true},
	"punsubscribe": {arity: -1, run: pattern.unsubscribe, whileSubscribed: true},
	"quit":         {arity: -1, run: (*conn).quit, whileSubscribed: true},
	"role":         {arity: 1, run: (*conn).role},
	"sentinel":     {arity: -2, run: (*conn).sentinel},
	"subscribe":    {arity: -2, run: channel.subscribe, whileSubscribed: true},
	"unsubscribe":  {arity: -1, run: channel.unsubscribe, whileSubscribed: true},
}

// run returns the reply to a command.
func (c *conn) run(ctx context.Context, req proto.Request) any {
	name := strings.ToLower(string(req.Args[0]))
	switch h, ok := handlers[name]; {
	case !ok:
		return command.Fault(fmt.Sprintf("ERR unknown command '%s': this is a Sentinel port. "+
			"SENTINEL GET-MASTER-ADDR-BY-NAME %s tells where to send commands", dispatch.Quote(req.Args[0], dispatch.MaxQuoted), c.s.opts.Names[0]))
	case !command.Takes(h.arity, len(req.Args)):
		return command.ErrArity(name)
	case c.onlyListens() && !h.whileSubscribed:
		return command.Fault("ERR Can't execute '" + name + "': only (P)SUBSCRIBE / (P)UNSUBSCRIBE / PING / QUIT are allowed in this context")
	default:
		return h.run(c, ctx, req.Args)
	}
}

func (c *conn) quit(context.Context, [][]byte) any { return lastReplies{proto.OK} }

func (c *conn) ping(_ context.Context, args [][]byte) any {
	switch {
	case len(args) > 2:
		return command.ErrArity("ping")
	case c.onlyListens() && len(args) == 2:
		return []any{"pong", args[1]}
	case c.onlyListens():
		return []any{"pong", ""}
	case len(args) == 2:
		return args[1]
	}
	return proto.Simple("PONG")
}

// auth checks a password although none is needed: a client that sends a wrong one should learn it.
func (c *conn) auth(ctx context.Context, args [][]byte) any {
	if len(args) > 3 {
		return command.ErrSyntax
	}
	user := acl.DefaultName
	if len(args) == 3 {
		user = string(args[1])
	}
	if err := c.s.opts.CheckPassword(ctx, c.socket.RemoteAddr().String(), user, args[len(args)-1]); err != nil {
		return err
	}
	return proto.OK
}

func (c *conn) hello(ctx context.Context, args [][]byte) any {
	protocol, err := session.ParseHello(args, c.mu.protocol, func(user string, password []byte) error {
		return c.s.opts.CheckPassword(ctx, c.socket.RemoteAddr().String(), user, password)
	}, c.setName)
	if err != nil {
		return err
	}
	c.mu.protocol = protocol
	return proto.Map{"server", "redis", "version", c.s.opts.Version, "proto", protocol, "id", c.id, "mode", "sentinel", "modules", []any{}}
}

func (c *conn) setName(name []byte) error {
	if len(name) > smallBuffer {
		return errLongName
	}
	c.name = bytes.Clone(name)
	return nil
}

// client serves what libraries send when they connect. The options of SETINFO, TRACKING and their
// like mean nothing without keys.
func (c *conn) client(_ context.Context, args [][]byte) any {
	switch sub := args[1]; {
	case command.Is(sub, "ID"):
		return c.id
	case command.Is(sub, "GETNAME") && len(c.name) == 0:
		return nil
	case command.Is(sub, "GETNAME"):
		return c.name
	case command.Is(sub, "SETNAME") && len(args) == 3:
		if err := c.setName(args[2]); err != nil {
			return err
		}
	case command.OneOf(sub, "SETINFO", "TRACKING", "NO-EVICT", "NO-TOUCH", "CAPA") < 0:
		return dispatch.ErrSubcommand(args)
	}
	return proto.OK
}
