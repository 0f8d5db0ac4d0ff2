package users

import (
	"context"

	"github.com/dynaring/dynaring/resp/acl"
)

// History returns the table in force, and the history of files that is stored with it; nil: none.
func (t *Table) History() (*acl.Users, []byte) {
	s := t.now.Load()
	return s.users, s.history
}

// ChangeWithHistory replaces the cluster's users and their history by what change makes of the latest.
// change may be called several times. Its error is returned as it is; others are a [command.Fault].
func (t *Table) ChangeWithHistory(ctx context.Context, change func(*acl.Users, []byte) (*acl.Users, []byte, error)) error {
	return t.change(ctx, func(v value) (next value, err error) {
		next.users, next.history, err = change(v.users, v.history)
		return next, err
	})
}
