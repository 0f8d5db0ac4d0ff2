package dispatch

import (
	"context"
	"sync"
	"sync/atomic"

	"github.com/dynaring/dynaring/resp/acl"
	"github.com/dynaring/dynaring/resp/stats"
)

// UserTable is the cluster's table of users. Whoever implements it calls [Server.UsersChanged] after
// each change to what Users returns.
type UserTable interface {
	// Users returns the table, and whether this node has learnt it from the cluster yet. It never
	// waits, and returns the same pointer until the table changes.
	Users() (table *acl.Users, learnt bool)
	// Loading reports whether the node can reach the cluster's data although it has not learnt its
	// users. It must then serve hardly any command.
	Loading() bool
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
func (l *LocalUsers) Users() (table *acl.Users, learnt bool) { return l.table.Load(), true }

// Loading implements [UserTable].
func (l *LocalUsers) Loading() bool { return false }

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
			s.Clients.Remove(c) // at once, though its goroutine may end later
			c.Kill()
		}
	}
	if t.Learnt {
		s.loginsConfirmed.Store(true)
	}
}

// LoginsConfirmed reports whether no connection has a provisional login any more.
func (s *Server) LoginsConfirmed() bool { return s.loginsConfirmed.Load() }

// LogDenial counts a denial, and writes it to ACL LOG with the current time.
func (s *Server) LogDenial(d stats.Denial) {
	d.At = s.Now().UnixMilli()
	s.Denials.Add(d, s.Settings().DenialLogLength)
}

// ChangeUsers changes the cluster's users on behalf of the client: see [UserTable].
func (c *Caller) ChangeUsers(change func(*acl.Users) (*acl.Users, error)) error {
	return c.WhileChangingUsers(func() error { return c.Server.Users.ChangeUsers(c.Context, change) })
}

// WhileChangingUsers calls a function that changes the users. If the change ends the client's own
// connection, the client gets its reply first.
func (c *Caller) WhileChangingUsers(change func() error) error {
	c.Session.ChangingUsers.Store(true)
	err := change()
	if c.Session.CatchUp(c.Server.Logins) {
		c.Session.ChangingUsers.Store(false)
	}
	return err
}
