package dispatch

import (
	"slices"
	"strings"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/resp/acl"
	"github.com/dynaring/dynaring/resp/acl/login"
	"github.com/dynaring/dynaring/resp/stats"
	"github.com/dynaring/dynaring/ring"
)

// A client's command is checked against its user's permissions when it arrives, and again after
// any wait in which they may have changed: for EXEC, for the end of CLIENT PAUSE, for a key that it
// blocks on. So is each call of a script. Commands that the server runs on its own behalf, such as
// the DEL of a MIGRATE, are not checked.

// ErrNotInMulti refuses a command that cannot be queued.
const ErrNotInMulti = command.Fault("ERR Command not allowed inside a transaction")

const (
	errNoAuth     = command.Fault("NOAUTH Authentication required.")
	errPreloading = command.Fault("LOADING Redis is loading the dataset in memory")
	errNoSettings = command.Fault("LOADING this node has not yet learnt the cluster's settings from the other nodes")
)

// errStrangerStops refuses a client whom the cluster's users may not admit at all.
const errStrangerStops = command.Fault("LOADING this node does not know the cluster's users yet, " +
	"so only a client with a password may stop it. Send it SIGTERM")

// Authorize returns an error unless the client may send a command, whose args fit its arity. It
// closes the session if the client's login has ended.
func (c *Caller) Authorize(r *Command, args [][]byte) error {
	ss := c.Session
	if !c.Server.UsersApplied() {
		c.Server.Logins.Refresh() // the node may just have joined
	}
	if !ss.Authenticated {
		ss.LogInAnonymously(c.Server.Logins) // the default user may no longer need a password
	}
	if !ss.CatchUp(c.Server.Logins) {
		return login.ErrEnded
	}
	if ss.Users.State.Learnt() && !c.Server.UsersApplied() {
		c.Server.UsersChanged() // at once, or this client could miss messages and invalidations
	}
	where := c.DenialContext()
	switch {
	case r.NoAuth:
		return nil
	case r.Refused != "" && r.Info.Container == "module": // Redis refuses these whoever asks
		return r.Refused
	case !ss.Authenticated:
		return errNoAuth
	case !ss.Users.State.Learnt() && r.Name == "shutdown" && ss.User.NoPassword():
		return errStrangerStops
	case ss.Users.State == login.Unjoined && !servedWhileUnjoined(r):
		if c.Server.NotJoined != nil {
			return c.Server.NotJoined()
		}
		return ring.ErrLoading
	case ss.Users.State == login.Loading && !servedWhileLoading(r):
		return login.ErrLoading
	case ss.Users.State.Learnt() && c.Server.IsPreloading != nil && c.Server.IsPreloading():
		if !servedWhileLoading(r) {
			return errPreloading
		}
	case ss.Users.State.Learnt() && c.Server.HasSettings != nil && !c.Server.HasSettings():
		if !servedWhileLoading(r) {
			return errNoSettings
		}
	case ss.Users.State.Learnt() && ss.User.Unrestricted():
		ss.UnrestrictedIn = ss.Users
		return nil
	case where == stats.InMulti && r.HasFlag("no_multi"):
		return ErrNotInMulti
	}
	c.Command = r // for ACL LOG
	if why := c.checkPermission(ss.User, r, args, where); why != acl.Allowed {
		return errNoPermission(r, why)
	}
	if where == stats.InMulti { // SORT's patterns are checked at EXEC
		return nil
	}
	return ss.User.CheckSort(r.Permission, args)
}

// AuthorizeQueued checks the commands of a MULTI again at EXEC, and sets their Denied. As in Redis,
// the others still run.
func (c *Caller) AuthorizeQueued(commands []Invocation) {
	u := c.Session.User
	if u.Unrestricted() {
		return
	}
	for i := range commands {
		q := &commands[i]
		if why := c.checkPermission(u, q.Command, q.Args, stats.InMulti); why != acl.Allowed {
			q.Denied = errRulesChanged + denials[why].atExec
		} else {
			q.Denied = u.CheckSort(q.Command.Permission, q.Args)
		}
	}
}

// AuthorizeCall returns an error unless a script that runs as a user may call a command.
func (c *Caller) AuthorizeCall(u *acl.User, r *Command, args [][]byte) error {
	if why := c.checkPermission(u, r, args, stats.InScript); why != acl.Allowed {
		return "ERR The user executing the script " + denials[why].inScript
	}
	return u.CheckSort(r.Permission, args)
}

// checkPermission returns what a user lacks to run a command, and logs a denial.
func (c *Caller) checkPermission(u *acl.User, r *Command, args [][]byte, where stats.DenialContext) acl.Reason {
	v := u.Check(r.Permission, args)
	if v.Reason != acl.Allowed {
		c.Server.LogDenial(stats.Denial{
			Reason: denials[v.Reason].logged, Context: where,
			Object: v.Object(r.Permission, args), User: u.Name(), ClientInfo: c.ClientInfo(),
		})
	}
	return v.Reason
}

// DenialContext says whether the client is between MULTI and the end of EXEC.
func (c *Caller) DenialContext() stats.DenialContext {
	if c.Session.Queued.Load() > 0 {
		return stats.InMulti
	}
	return stats.AtTopLevel
}

// ClientInfo describes the client for ACL LOG.
func (c *Caller) ClientInfo() string { return strings.TrimSuffix(c.Describe(c.Session.Client), "\n") }

// servedWhileLoading reports whether a command touches neither data nor other clients, and is needed
// to connect to a node, to find out what is wrong with it, or to stop it. MULTI is among them, so
// that the commands after it never run outside a transaction.
func servedWhileLoading(r *Command) bool {
	return r.Group == "connection" && !r.HasFlag("admin") || r.Info.Container == "dcluster" && r.HasFlag("loading") && r.Name != "dcluster|site" ||
		slices.Contains([]string{"info", "shutdown", "multi", "exec", "discard"}, r.Name) || strings.HasSuffix(r.Name, "|help")
}

// servedWhileUnjoined reports whether a command has no effect that could outlast the client's login
// when the node joins a cluster: it touches no data, script or other node, and what it sets is
// reverted ([Caller.SetRevertibly]). Subscribers get no message until then.
func servedWhileUnjoined(r *Command) bool {
	switch r.Name {
	case "debug", "monitor", "config|rewrite", "acl|setuser", "acl|deluser", "acl|load", "acl|save":
		return false
	case "cluster|keyslot", "readonly", "readwrite", "asking", "unwatch":
		return true
	}
	return servedWhileLoading(r) || r.Group == "connection" || strings.HasSuffix(r.Name, "subscribe") ||
		r.Group == "server" && !r.HasFlag("write") && !r.HasFlag("readonly")
}

// errNoPermission returns Redis's reply to a denied command.
func errNoPermission(r *Command, why acl.Reason) error {
	const prefix = "NOPERM this user has no permissions to "
	switch why {
	case acl.DeniedKey:
		return command.Fault(prefix + "access one of the keys used as arguments")
	case acl.DeniedChannel:
		return command.Fault(prefix + "access one of the channels used as arguments")
	}
	return command.Fault(prefix + "run the '" + r.Name + "' command")
}

const errRulesChanged = command.Fault("NOPERM ACLs rules changed between the moment the transaction was accumulated " +
	"and the EXEC call. This command is no longer allowed for the following reason: no permission to ")

// denials has, for each reason of a denial, its place in ACL LOG and the ends of Redis's errors.
var denials = [...]struct {
	logged           stats.DenialReason
	atExec, inScript command.Fault
}{
	acl.DeniedCommand: {
		stats.DeniedCommand, "execute the command or subcommand", "can't run this command or subcommand",
	},
	acl.DeniedKey: {
		stats.DeniedKey, "touch the specified keys", "can't access at least one of the keys mentioned in the command arguments",
	},
	acl.DeniedChannel: {
		stats.DeniedChannel, "access one of the channels used as arguments", "can't publish to the channel mentioned in the command",
	},
}
