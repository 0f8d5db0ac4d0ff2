package login

import (
	"crypto/sha256"

	"github.com/dynaring/dynaring/resp/acl"
)

// Table is the users that are in force on this node: the cluster's, with a requirepass that
// they have yet to get. It never changes.
type Table struct {
	*acl.Users
	State State

	cluster     *acl.Users
	rescue      *acl.User // see SetRescuePassword; nil: none
	requirePass string
	reverts     int // how often provisional settings were reverted, which ends all provisional logins
}

func newTable(cluster *acl.Users, state State, rescue *acl.User, requirePass string, reverts int) *Table {
	return &Table{
		Users: cluster.WithRequirePass(requirePass), State: state,
		cluster: cluster, rescue: rescue, requirePass: requirePass, reverts: reverts,
	}
}

// HasOwnPassword reports whether the default user has a password that holds at this node alone.
func (t *Table) HasOwnPassword() bool { return t.requirePass != "" }

// Login is a successful login. The zero value is none.
type Login struct {
	User *acl.User // as of the table that has made or renewed the login

	provisional *credentials // kept to be checked again; nil once a Current table accepts them
	isRescue    bool
}

// credentials are what a client has shown.
type credentials struct {
	kind    credentialsKind
	hash    [sha256.Size]byte // of its password
	reverts int               // of the table at that time
}

type credentialsKind uint8

const (
	noCredentials credentialsKind = iota
	byPassword
	byCertificate
)

// admit reports whether the credentials are good for a user, who may be nil.
func (c *credentials) admit(u *acl.User) bool {
	if c.kind == byPassword {
		return u.AcceptsHash(c.hash)
	}
	return u != nil && u.Enabled() && (c.kind == byCertificate || u.NoPassword())
}

func (t *Table) logIn(name string, c credentials) (Login, bool) {
	if name == RescueUser && c.kind == byPassword && c.admit(t.rescue) {
		return Login{User: t.rescue, isRescue: true}, true
	}
	u := t.Lookup(name)
	switch {
	case !c.admit(u):
		return Login{}, false
	case t.State == Current:
		return Login{User: u}, true
	}
	c.reverts = t.reverts
	return Login{User: u, provisional: &c}, true
}

// Renew returns a login with its user's permissions in this table, or false if the login has ended:
// its user was deleted, even if another has the name now, or it was provisional and this table would
// not have given it. As in Redis, a login does not end because its user is disabled or loses the
// password.
func (t *Table) Renew(l Login) (Login, bool) {
	u := t.Lookup(l.User.Name())
	switch {
	case l.isRescue && l.User == t.rescue:
		return l, true
	case l.isRescue:
		return Login{}, false
	case l.provisional == nil && (u == nil || u.ID() != l.User.ID()):
		return Login{}, false
	case l.provisional == nil:
		return Login{User: u}, true
	case l.provisional.reverts != t.reverts, !l.provisional.admit(u):
		return Login{}, false
	case t.State == Current:
		return Login{User: u}, true
	}
	return Login{User: u, provisional: l.provisional}, true
}
