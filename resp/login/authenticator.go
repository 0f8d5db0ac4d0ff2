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
)

// Options configure an Authenticator. All are required.
type Options struct {
	// Users returns the cluster's users as this node has them, and whether it has learnt them yet.
	Users func() (table *acl.Users, learnt bool)
	// RequirePass returns the node's own password for the default user, or "".
	RequirePass func() string
	// LogDenial counts a failure, and writes it to ACL LOG.
	LogDenial func(stats.Denial)
}

// Authenticator logs clients in. Its methods may be called from any goroutine.
type Authenticator struct {
	opts     Options
	throttle throttle

	refreshing sync.Mutex // orders the stores to table, so that an older one never wins
	table      atomic.Pointer[Table]
}

// New returns an authenticator.
func New(o Options) *Authenticator {
	a := &Authenticator{opts: o, throttle: throttle{seed: maphash.MakeSeed()}}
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
	cluster, learnt := a.opts.Users()
	password := a.opts.RequirePass()
	if t := a.Current(); t == nil || t.cluster != cluster || t.Learnt != learnt || t.requirePass != password {
		a.table.Store(&Table{Users: cluster.WithRequirePass(password), Learnt: learnt, cluster: cluster, requirePass: password})
	}
	return a.Current()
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
	l, right := a.Refresh().logIn(string(at.User), credentials{kind: byPassword, hash: sha256.Sum256(at.Password)})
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
	if full {
		return Login{}, ErrThrottled
	}
	return Login{}, ErrWrongPass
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
