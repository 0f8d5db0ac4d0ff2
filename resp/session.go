package resp

import (
	"time"

	"github.com/dynaring/dynaring/coordinator"
	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/command/proto"
	"github.com/dynaring/dynaring/coordinator/txn"
	"github.com/dynaring/dynaring/resp/acl"
	"github.com/dynaring/dynaring/resp/acl/login"
	"github.com/dynaring/dynaring/resp/session"
	"github.com/dynaring/dynaring/resp/topology"
)

// Errors in the words of Redis 7.
const (
	errNoPassword  = command.Fault("ERR AUTH <password> called without any password configured for the default user. Are you sure your configuration is correct?")
	errHelloNoAuth = command.Fault("NOAUTH HELLO must be called with the client already authenticated, otherwise the HELLO AUTH <user> <pass> option can be used to authenticate the client and select the RESP protocol version at the same time")
)

// connState is a client's session, with the state that only this package needs. Only the
// connection's goroutine uses it.
type connState struct {
	*session.Session

	inProcess   bool // it has no connection: see InProcessClient
	loginFailed bool // its last attempt to log in
	holdSocket  bool // the session is closed, but the socket stays open: see dispatch.HangUpLast
	window      int  // how many commands may run together; 0: initialBatchLimit

	multi    *multiQueue // since MULTI; nil: none
	watched  []txn.Watched
	blocked  *blockedClient // nil: the client is not blocked
	timedOut time.Time      // when its last wait timed out, if that timeout was coalesced
}

// batchLimit returns how many commands may run together. There is a limit because the values
// that they read are in memory at the same time.
func (ss *connState) batchLimit() int {
	if ss.window == 0 {
		return initialBatchLimit
	}
	return ss.window
}

// adaptBatchLimit sets how many commands may run together next. It expects their replies to be
// as large as those to the last commands, which had size bytes together.
func (ss *connState) adaptBatchLimit(commands, size int) {
	const growth = 4
	fits := maxReadSize / max(size/commands, 1)
	ss.window = min(max(fits, minBatchLimit), growth*ss.batchLimit(), coordinator.MaxCalls)
}

func reset(b *batch, _ [][]byte) any {
	b.s.stopPushes(b.ss.Client)
	b.ss.endMulti()
	b.ss.Reset()
	*b.ss = connState{Session: b.ss.Session}
	b.ss.LogInAnonymously(b.s.Logins)
	setProtocol(b, proto.RESP2)
	return proto.Simple("RESET")
}

func selectDB(b *batch, args [][]byte) any {
	if n, err := command.ParseInt32(args[1]); err == nil && n != 0 && b.ss.View == topology.ClusterView {
		return command.ErrNotInCluster("SELECT")
	}
	db, err := b.Keys.Env.ParseDB(args[1])
	if err != nil {
		return err
	}
	b.ss.SelectDB(db)
	return proto.OK
}

func auth(b *batch, args [][]byte) any {
	user := []byte(acl.DefaultName)
	switch users := b.s.Logins.Refresh(); {
	case len(args) > 3:
		return command.ErrSyntax
	case len(args) == 3:
		user = args[1]
	case !users.Default().NoPassword():
	case !users.State.Learnt(): // the cluster's default user may have a password
		return login.ErrLoading
	default:
		return errNoPassword
	}
	if err := authenticate(b, args[0], user, args[len(args)-1]); err != nil {
		return err
	}
	return proto.OK
}

// hello negotiates the protocol, authenticates and names the connection. If a later option
// fails, the connection stays authenticated and keeps its new name, as in Redis.
func hello(b *batch, args [][]byte) any {
	protocol, err := session.ParseHello(args, b.ss.Protocol, func(user string, password []byte) error {
		return authenticate(b, args[0], []byte(user), password)
	}, b.ss.SetName)
	if err != nil {
		return err
	}
	if !b.ss.Authenticated {
		return errHelloNoAuth
	}
	setProtocol(b, protocol)
	role := "master"
	if b.ss.AtReplica() {
		role = "replica"
	}
	return proto.Map{
		"server", "redis", "version", b.s.AnnouncedVersion(), "proto", protocol,
		"id", b.ss.ID, "mode", b.ss.View.Mode(), "role", role, "modules", []any{},
	}
}

// setProtocol sets the protocol of all later replies and pushes to the client.
func setProtocol(b *batch, protocol int) {
	if b.ss.Tracking {
		b.ss.Cache.HoldUntilReplies()
	}
	b.ss.Protocol, b.Proto = protocol, protocol
	b.ss.Out.SetProtocol(protocol)
	b.modeChanged()
}

// authenticate logs the client in with the credentials that it has given in the named command.
// After a failure the client keeps the login that it had.
func authenticate(b *batch, name, user, password []byte) error {
	if b.ss.loginFailed { // this attempt may wait, and earlier replies must not wait with it
		b.sendReplies()
	}
	if b.ss.Closed {
		return errClientGone
	}
	l, err := b.s.Logins.ByPassword(b.Context, login.Attempt{
		User: user, Password: password, Addr: b.ss.Addr, Gone: b.ss.Gone,
		Command: string(name), Context: b.DenialContext(), ClientInfo: b.ClientInfo,
	})
	if b.ss.loginFailed = err != nil; err != nil {
		b.lap() // the delay is no work, and does not belong in the slow log
		return err
	}
	b.ss.LogIn(l)
	return nil
}
