package login

import (
	"cmp"
	"context"
	"crypto/sha256"
	"hash/maphash"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/resp/acl"
	"github.com/dynaring/dynaring/resp/stats"
)

// The errors of a login, fit for a reply.
const (
	ErrWrongPass = command.Fault("WRONGPASS invalid username-password pair or user is disabled.")
	// ErrThrottled does not say whether the password was right.
	ErrThrottled = command.Fault("ERR too many failed logins from this address: try again in a few seconds")
	// ErrLoading takes the place of ErrWrongPass while the cluster may have users that the node
	// does not know. Clients give up after a wrong password, but retry after this.
	ErrLoading = command.Fault("LOADING this node has not yet learnt the cluster's users from the other nodes")
	// ErrEnded means that a login is no longer good.
	ErrEnded = command.Fault("ERR the connection is closed, because its user has changed")
)

// Options configure an Authenticator. All are required.
type Options struct {
	// Users returns the cluster's users as this node has them, and what it knows of them.
	Users func() (*acl.Users, State)
	// RequirePass returns the node's requirepass while those users have yet to get it, or "".
	RequirePass func() string
	// LogDenial counts a failure, and writes it to ACL LOG.
	LogDenial func(stats.Denial)
}

// Authenticator logs clients in. Its methods may be called from any goroutine.
type Authenticator struct {
	opts     Options
	throttle throttle

	refreshing sync.Mutex // orders the stores to table, so that an older one never wins; guards undos
	table      atomic.Pointer[Table]
	undos      []undo
}

// New returns an authenticator.
func New(o Options) *Authenticator {
	a := &Authenticator{opts: o, throttle: throttle{seed: maphash.MakeSeed()}}
	a.table.Store(new(Table))
	a.Refresh()
	return a
}

// Current returns the table as of the last Refresh. It is one atomic load, and the same pointer
// until the table changes.
func (a *Authenticator) Current() *Table { return a.table.Load() }

// Refresh catches up with the cluster's users and with requirepass, and returns the table.
func (a *Authenticator) Refresh() *Table {
	a.refreshing.Lock()
	defer a.refreshing.Unlock()
	return a.refresh()
}

func (a *Authenticator) refresh() *Table {
	cluster, state, password := a.read()
	t := a.Current()
	if t.cluster == cluster && t.State == state && t.requirePass == password {
		return t
	}
	if t = newTable(cluster, state, t.rescue, password, t.reverts); a.revertDenied(t) {
		t = newTable(cluster, state, t.rescue, a.opts.RequirePass(), t.reverts+1)
	}
	a.table.Store(t)
	return t
}

// read returns the cluster's users with the requirepass that goes with them. Beside other users it
// could be a revoked password, or be missing where nothing else guards the node.
func (a *Authenticator) read() (*acl.Users, State, string) {
	for {
		cluster, state := a.opts.Users()
		password := a.opts.RequirePass()
		if again, _ := a.opts.Users(); again == cluster {
			return cluster, state, password
		}
	}
}

// Users returns the users that are in force on this node.
func (a *Authenticator) Users() *acl.Users { return a.Refresh().Users }

// Anonymous logs in a client that has given no credentials, as the default user. It returns false if
// that user needs a password, or is disabled.
func (a *Authenticator) Anonymous() (Login, bool) {
	return a.Refresh().logIn(acl.DefaultName, credentials{kind: noCredentials})
}

// Attempt is a client's attempt to log in.
type Attempt struct {
	User, Password []byte
	Addr           string          // the client's, as host:port
	Gone           <-chan struct{} // closed when the client no longer waits for the result; may be nil

	// For ACL LOG.
	Command    string              // such as "AUTH"
	Context    stats.DenialContext // "": the top level
	ClientInfo func() string       // nil: only the address is shown
}

// ByPassword logs a client in. After several failures from the client's address, it takes up to
// two seconds to return an error, unless ctx ends.
func (a *Authenticator) ByPassword(ctx context.Context, at Attempt) (Login, error) {
	t := a.Refresh()
	l, right := t.logIn(string(at.User), credentials{kind: byPassword, hash: sha256.Sum256(at.Password)})
	if !t.State.Learnt() && t.Lookup(string(at.User)) == nil && (t.rescue == nil || string(at.User) != RescueUser) { // there is no password to guess
		return Login{}, ErrLoading
	}
	delay, full := a.throttle.judge(sourceOf(at.Addr, at.User), a.throttle.fingerprint(at.User, at.Password), right, time.Now())
	if right && !full {
		return l, nil
	}
	a.logFailure(&at)
	if delay > 0 {
		select {
		case <-time.After(delay):
		case <-at.Gone:
		case <-ctx.Done():
		}
	}
	switch {
	case full:
		return Login{}, ErrThrottled
	case t.State.Learnt(), t.State == Unjoined && t.requirePass != "" && string(at.User) == acl.DefaultName:
		return Login{}, ErrWrongPass
	}
	return Login{}, ErrLoading
}

// ByCertificate logs in a client from addr whose verified certificate names a user. It returns
// false if there is no such user, or the user is disabled. A certificate cannot be guessed, so it
// is never delayed.
func (a *Authenticator) ByCertificate(user, addr string) (Login, bool) {
	l, ok := a.Refresh().logIn(user, credentials{kind: byCertificate})
	if !ok {
		a.logFailure(&Attempt{User: []byte(user), Addr: addr, Command: "certificate"})
	}
	return l, ok
}

func (a *Authenticator) logFailure(at *Attempt) {
	info := "addr=" + at.Addr
	if at.ClientInfo != nil {
		info = at.ClientInfo()
	}
	a.opts.LogDenial(stats.Denial{
		Reason: stats.DeniedLogin, Context: cmp.Or(at.Context, stats.AtTopLevel),
		Object: at.Command, User: string(at.User), ClientInfo: info,
	})
}
