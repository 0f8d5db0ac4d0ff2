package dispatch

import (
	"bytes"
	"context"
	"sync"
	"sync/atomic"

	"github.com/dynaring/dynaring/resp/acl"
	"github.com/dynaring/dynaring/resp/acl/login"
	"github.com/dynaring/dynaring/resp/stats"
)

// UserTable is the cluster's table of users. Whoever implements it calls [Server.UsersChanged] after
// each change to what Users returns, except to a state in which the users are not learnt.
type UserTable interface {
	// Users returns the table, and what this node knows of the cluster's. It never waits, and
	// returns the same pointer until the table changes.
	Users() (*acl.Users, login.State)
	// ChangeUsers replaces the table by what change makes of it, unless that returns an error. It
	// may call change more than once. When it returns nil, UsersChanged has been called.
	ChangeUsers(ctx context.Context, change func(*acl.Users) (*acl.Users, error)) error
}

// LocalUsers is the UserTable of a server without a cluster. It is only in memory.
type LocalUsers struct {
	changed func()

	changing sync.Mutex
	table    atomic.Pointer[acl.Users]
}

// NewLocalUsers returns a table with only the default user, which calls changed after each change.
func NewLocalUsers(changed func()) *LocalUsers {
	l := &LocalUsers{changed: changed}
	l.table.Store(acl.Initial())
	return l
}

// Users implements [UserTable].
func (l *LocalUsers) Users() (*acl.Users, login.State) { return l.table.Load(), login.Current }

// ChangeUsers implements [UserTable].
func (l *LocalUsers) ChangeUsers(_ context.Context, change func(*acl.Users) (*acl.Users, error)) error {
	l.changing.Lock()
	defer l.changing.Unlock()
	table, err := change(l.table.Load())
	if err != nil {
		return err
	}
	l.table.Store(table)
	l.changed()
	return nil
}

// UsersChanged applies a change to the table of users: it ends the connections of deleted users,
// those with a subscription that is no longer allowed, and those whose provisional login has failed.
// Other connections get their new permissions with their next command.
func (s *Server) UsersChanged() {
	t := s.Logins.Refresh()
	for _, c := range s.Clients.All() {
		if _, ok := c.RenewLogin(s.Logins); !ok && !c.ChangingUsers.Load() {
			s.Clients.Kill(c)
		}
	}
	if t.State.Learnt() {
		s.usersApplied.Store(true)
	}
}

// UsersApplied reports whether the node has learnt the cluster's users, and has ended the
// connections that they do not allow.
func (s *Server) UsersApplied() bool { return s.usersApplied.Load() }

// LogDenial counts a denial, and writes it to ACL LOG with the current time.
func (s *Server) LogDenial(d stats.Denial) {
	d.At = s.Now().UnixMilli()
	s.Denials.Add(d, s.Settings().DenialLogLength)
}

// ChangeUsers changes the cluster's users for the client's command in args: see [UserTable]. The
// table that is changed must permit that: the client may have waited for a majority that has deleted
// its user.
func (c *Caller) ChangeUsers(args [][]byte, change func(*acl.Users) (*acl.Users, error)) error {
	l, permit := c.Session.Login(), c.permitCommand(args)
	return c.WhileChangingUsers(func() error {
		return c.Server.Users.ChangeUsers(c.Context, func(latest *acl.Users) (*acl.Users, error) {
			if err := c.Server.Logins.Permit(l, latest, permit); err != nil {
				return nil, err
			}
			return change(latest)
		})
	})
}

// SetRevertibly changes a setting of the node for the client's command in args: see
// [login.Authenticator.SetRevertibly].
func (c *Caller) SetRevertibly(args [][]byte, set func() (revert func(), err error)) error {
	return c.Server.Logins.SetRevertibly(c.Session.Login(), c.permitCommand(args), set)
}

// ConfirmLogin has to succeed before the client's command in args changes a setting of the cluster:
// see [login.Authenticator.Confirm].
func (c *Caller) ConfirmLogin(args [][]byte) error {
	return c.Server.Logins.Confirm(c.Context, c.Session.Login(), c.permitCommand(args))
}

// permitCommand returns a function that returns an error unless a user may run the command in args,
// which has neither keys nor channels.
func (c *Caller) permitCommand(args [][]byte) func(*acl.User) error {
	r := c.Server.Table.FindInternal(args)
	words := bytes.Split([]byte(r.Name), []byte("|")) // the function may outlive args
	return func(u *acl.User) error {
		if why := u.Check(r.Permission, words).Reason; why != acl.Allowed {
			return errNoPermission(r, why)
		}
		return nil
	}
}

// WhileChangingUsers calls a function that changes the users, and waits for the clients that the change
// has killed. If it ends the client's own connection, the client gets its reply first.
func (c *Caller) WhileChangingUsers(change func() error) error {
	c.Session.ChangingUsers.Store(true)
	err := change()
	c.Server.Clients.AwaitKilled(c.Session.Client)
	if c.Session.CatchUp(c.Server.Logins) {
		c.Session.ChangingUsers.Store(false)
	}
	return err
}
