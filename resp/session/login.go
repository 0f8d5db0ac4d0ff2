package session

import (
	"github.com/dynaring/dynaring/resp/acl"
	"github.com/dynaring/dynaring/resp/acl/login"
	"github.com/dynaring/dynaring/resp/output"
)

// When the users change, the server renews the login of every client, and ends those that fail.
// That may miss a client that is just logging in or subscribing. So the connection renews its
// login too, whenever it finds that the table is not the one it has last seen.

// LogIn makes a login the session's.
func (s *Session) LogIn(l login.Login) {
	s.setLogin(l)
	s.Authenticated, s.User, s.Users, s.UnrestrictedIn = true, l.User, nil, nil
}

// LogInAnonymously logs the client in as the default user, if that needs no password.
func (s *Session) LogInAnonymously(logins *login.Authenticator) {
	if l, ok := logins.Anonymous(); ok {
		s.LogIn(l)
	}
}

func (c *Client) setLogin(l login.Login) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.mu.login = l
}

// Login returns the client's login; the zero value if it has none.
func (c *Client) Login() login.Login {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.mu.login
}

// UserName returns the name of the client's user. As in Redis, that is the default user until the
// client logs in.
func (c *Client) UserName() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.mu.login.User == nil {
		return acl.DefaultName
	}
	return c.mu.login.User.Name()
}

// CatchUp brings User up to date with the current users. It returns false, and closes the session,
// if the client may no longer be connected.
func (s *Session) CatchUp(logins *login.Authenticator) bool {
	t := logins.Current()
	if t == s.Users {
		return true
	}
	u, ok := s.RenewLogin(logins)
	if !ok {
		s.Closed = true
		return false
	}
	s.User, s.Users = u, t
	return true
}

// RenewLogin renews the client's login, and returns its user, or nil if it has not logged in. ok is
// false if the connection has to end: the login has ended, or the user may not keep a subscription.
func (c *Client) RenewLogin(logins *login.Authenticator) (u *acl.User, ok bool) {
	c.mu.Lock()
	l, ok := c.mu.login, true
	if l.User != nil {
		// The table is read under the mutex, so that it is not older than the login.
		if l, ok = logins.Current().Renew(l); ok {
			c.mu.login = l
		}
	}
	c.mu.Unlock()
	return l.User, ok && (l.User == nil || l.User.Unrestricted() || c.mayStaySubscribed(l.User))
}

func (c *Client) mayStaySubscribed(u *acl.User) bool {
	for kind := range output.ChannelKinds {
		mayUse := u.MayUseChannel
		if kind == output.Pattern {
			mayUse = u.MayUsePattern
		}
		for _, name := range c.Out.Subscriptions(kind) {
			if !mayUse([]byte(name)) {
				return false
			}
		}
	}
	return true
}
