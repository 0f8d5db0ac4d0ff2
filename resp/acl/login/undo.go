package login

import (
	"context"
	"slices"
	"time"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/resp/acl"
	"github.com/dynaring/dynaring/storage/wakeup"
)

// What a client sets for the whole node outlasts its connection. So what was set under a
// provisional login is undone if a later table would have denied it.

// maxUndos is how many settings may wait to be confirmed.
const maxUndos = 1024

const errTooManyUndos = command.Fault("LOADING too many settings were changed before this node has compared its users with the cluster's")

const (
	// confirmationTimeout is how long a change that cannot be undone waits for its login to be
	// confirmed, which takes a moment after a start.
	confirmationTimeout = 2 * time.Second
	confirmationPause   = 10 * time.Millisecond
)

// ErrProvisional refuses a change that cannot be undone.
const ErrProvisional = command.Fault("NOQUORUM the cluster's settings were not changed: " +
	"this node has yet to compare its users with those of a majority of the cluster")

// undo reverts one command.
type undo struct {
	login  Login
	permit func(*acl.User) error
	revert func()
}

// permitIn returns a login as it is in a table, or why it may not run a command.
func (t *Table) permitIn(l Login, permit func(*acl.User) error) (Login, error) {
	l, ok := t.Renew(l)
	if !ok {
		return l, ErrEnded
	}
	return l, permit(l.User)
}

// SetRevertibly calls set, which changes a setting of the node, if permit accepts the login's user.
// set returns how to revert that; nil if nothing has changed. Neither may call the authenticator.
func (a *Authenticator) SetRevertibly(l Login, permit func(*acl.User) error, set func() (revert func(), err error)) error {
	a.refreshing.Lock()
	l, err := a.refresh().permitIn(l, permit)
	if err == nil && l.provisional == nil {
		a.refreshing.Unlock()
		_, err = set()
		return err
	}
	defer a.refreshing.Unlock() // no table must come between the check and the record
	if err != nil {
		return err
	} else if len(a.undos) == maxUndos {
		return errTooManyUndos
	}
	revert, err := set()
	if revert != nil {
		a.undos = append(a.undos, undo{l, permit, revert})
	}
	return err
}

// Confirm returns nil if a login is not provisional, and permit accepts its user. A change that
// cannot be undone needs that. It returns [ErrProvisional] if the login stays provisional.
func (a *Authenticator) Confirm(ctx context.Context, l Login, permit func(*acl.User) error) error {
	ctx, cancel := context.WithTimeout(ctx, confirmationTimeout)
	defer cancel()
	for {
		t := a.Refresh()
		if renewed, err := t.permitIn(l, permit); err != nil || renewed.provisional == nil {
			return err
		} else if t.State == Unjoined {
			return ErrProvisional
		}
		if wakeup.Sleep(ctx, confirmationPause) != nil {
			return ErrProvisional
		}
	}
}

// revertDenied reverts all provisional settings if a table denies one of them, and reports whether
// it did. Later ones may depend on it.
func (a *Authenticator) revertDenied(t *Table) bool {
	denied := slices.ContainsFunc(a.undos, func(u undo) bool {
		_, err := t.permitIn(u.login, u.permit)
		return err != nil
	})
	if denied {
		for _, u := range slices.Backward(a.undos) {
			u.revert()
		}
	}
	if denied || t.State == Current {
		a.undos = nil
	}
	return denied
}

// Permit checks a login against a table of the cluster that this node may not go by yet.
func (a *Authenticator) Permit(l Login, cluster *acl.Users, permit func(*acl.User) error) error {
	t := a.Current()
	_, err := newTable(cluster, Current, t.rescue, t.requirePass, t.reverts).permitIn(l, permit)
	return err
}
