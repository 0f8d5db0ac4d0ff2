package resp

import (
	"context"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/command/proto"
	"github.com/dynaring/dynaring/resp/acl"
	"github.com/dynaring/dynaring/resp/acl/login"
	"github.com/dynaring/dynaring/resp/dispatch"
)

const (
	errInProcessWrite = command.Fault("ERR an in-process client only reads")
	errInProcessPanic = command.Fault("ERR internal error: see the node's log")
)

// InProcessClient runs commands that only read, for a part of the node that acts for a user, such
// as the console. The user's permissions apply as they do on a connection. Its commands are not
// the application's, so they appear in no statistics, SLOWLOG or MONITOR, and ignore CLIENT PAUSE.
//
// Its methods may be called from any goroutine.
type InProcessClient struct {
	s     *Server
	login login.Login
	addr  string
}

// InProcessClient returns a client with a login. addr is where its user is, for ACL LOG.
func (s *Server) InProcessClient(l login.Login, addr string) InProcessClient {
	return InProcessClient{s: s, login: l, addr: addr}
}

// Run runs a command in a database, and returns its reply in RESP2. The whole reply is in memory,
// so the caller must choose commands whose replies are bounded.
func (c InProcessClient) Run(ctx context.Context, db uint8, args [][]byte) []byte {
	if row := c.s.Table.Find(args); row != nil && !onlyReads(row, args) {
		return proto.AppendError(nil, string(errInProcessWrite))
	}
	ss := c.s.newSession(c.addr, "")
	ss.inProcess = true
	ss.LogIn(c.login)
	ss.SelectDB(db)
	reply := proto.AppendError(nil, string(errInProcessPanic))
	c.s.opts.Panics.Catch(func() {
		b := c.s.getBatch(ctx, ss)
		b.run([]proto.Request{{Args: args}})
		reply, b.buf = b.buf, nil
		c.s.putBatch(b)
	})
	if len(reply) == 0 { // a connection would have been closed
		return proto.AppendError(nil, string(login.ErrEnded))
	}
	return reply
}

// Allows reports whether the user's permissions cover a command. It writes nothing to ACL LOG.
func (c InProcessClient) Allows(args [][]byte) bool {
	row, err := c.s.Table.Lookup(args)
	l, ok := c.s.Logins.Refresh().Renew(c.login)
	return err == nil && ok && l.User.Check(row.Permission, args).Reason == acl.Allowed
}

// onlyReads reports whether a command changes nothing, and does not block.
func onlyReads(row *dispatch.Command, args [][]byte) bool {
	switch {
	case row.Writes, row.IsScript:
		return false
	case row.Info.Container == "dcluster":
		return !row.HasFlag("admin")
	case row.OnKeys != nil && row.Takes(len(args)) && row.OnKeys.MayBlock(args):
		return false
	}
	return row.HasFlag("readonly") || row.Name == "info"
}
