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

// ChangeWithHistory is ChangeUsers for the users and their history, which change at once.
func (t *Table) ChangeWithHistory(ctx context.Context, change func(*acl.Users, []byte) (*acl.Users, []byte)) error {
	return t.change(ctx, func(v value) (next value, _ error) {
		next.users, next.history = change(v.users, v.history)
		return next, nil
	})
}
