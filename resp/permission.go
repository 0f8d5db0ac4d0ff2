package resp

import (
	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/resp/acl"
	"github.com/dynaring/dynaring/resp/dispatch"
	"github.com/dynaring/dynaring/resp/stats"
)

// A client's command is checked against its user's permissions when it arrives, and again after
// any wait in which they may have changed: for EXEC, for the end of CLIENT PAUSE, for a key that it
// blocks on. Package script checks the commands that scripts call. Commands that the server runs on
// its own behalf, such as the DEL of a MIGRATE, are not checked.

const (
	errNoAuth       = command.Fault("NOAUTH Authentication required.")
	errUsersLoading = command.Fault("LOADING this node has not yet learnt the cluster's users from the other nodes")
)

// authorize returns an error unless the client may send a command. It closes the session if the
// client's login has ended.
func (b *batch) authorize(r *dispatch.Command, args [][]byte) error {
	ss := b.ss
	if !ss.Authenticated {
		b.s.logInAnonymously(ss) // the default user may no longer need a password
	}
	if !ss.CatchUp(b.s.Logins) {
		return errClientGone
	}
	switch {
	case r.NoAuth:
		return nil
	case !ss.Authenticated:
		return errNoAuth
	case !ss.Users.Learnt && b.s.Users.Loading() && !servedWithoutUsers(r):
		return errUsersLoading
	case ss.Users.Learnt && ss.User.Unrestricted():
		ss.unrestrictedIn = ss.Users
		return nil
	case ss.multi != nil && r.HasFlag("no_multi"):
		return errNoMulti
	}
	b.Command = r // for ACL LOG
	if why := b.CheckPermission(ss.User, r, args, b.denialContext()); why != acl.Allowed {
		return errNoPermission(r, why)
	}
	if ss.multi != nil { // SORT's patterns are checked at EXEC
		return nil
	}
	return ss.User.CheckSort(r.Permission, args)
}

// servedWithoutUsers reports whether a command touches neither data nor other clients, and is needed
// to connect to a node or to find out what is wrong with it.
func servedWithoutUsers(r *dispatch.Command) bool {
	return r.Group == "connection" && !r.HasFlag("admin") || r.Name == "info" || r.Name == "shutdown" ||
		r.Info.Container == "dcluster" && r.HasFlag("loading")
}

// denialContext says whether the client is between MULTI and the end of EXEC.
func (b *batch) denialContext() stats.DenialContext {
	if b.ss.Queued.Load() > 0 {
		return stats.InMulti
	}
	return stats.AtTopLevel
}

// errNoPermission returns Redis's reply to a denied command.
func errNoPermission(r *dispatch.Command, why acl.Reason) error {
	const prefix = "NOPERM this user has no permissions to "
	switch why {
	case acl.DeniedKey:
		return command.Fault(prefix + "access one of the keys used as arguments")
	case acl.DeniedChannel:
		return command.Fault(prefix + "access one of the channels used as arguments")
	}
	return command.Fault(prefix + "run the '" + r.Name + "' command")
}

// authorizeQueued checks the commands of a MULTI again at EXEC. As in Redis, a command that is no
// longer allowed gets an error, and the others run.
func (b *batch) authorizeQueued(commands []dispatch.Invocation) {
	u := b.ss.User
	if u.Unrestricted() {
		return
	}
	for i := range commands {
		c := &commands[i]
		if why := b.CheckPermission(u, c.Command, c.Args, stats.InMulti); why != acl.Allowed {
			c.Denied = errRulesChanged + lostPermissions[why]
		} else {
			c.Denied = u.CheckSort(c.Command.Permission, c.Args)
		}
	}
}

const errRulesChanged = command.Fault("NOPERM ACLs rules changed between the moment the transaction was accumulated and the EXEC call. " +
	"This command is no longer allowed for the following reason: no permission to ")

var lostPermissions = [...]command.Fault{
	acl.DeniedCommand: "execute the command or subcommand",
	acl.DeniedKey:     "touch the specified keys",
	acl.DeniedChannel: "access one of the channels used as arguments",
}
