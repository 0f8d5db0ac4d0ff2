package users

import (
	"slices"

	"github.com/dynaring/dynaring/resp/acl"
)

func (t *Table) logChange(before, after snapshot) {
	if before.version == 0 { // a file's users are new to the cluster
		before.users = acl.Initial()
	}
	set, deleted := diffUsers(before.users, after.users)
	if before.version > 0 && set == nil && deleted == nil { // only the history has changed
		return
	}
	t.opt.Logger.Info("the cluster's users have changed", "version", after.version, "users", after.users.Len(),
		"set", acl.ListNames(set), "deleted", acl.ListNames(deleted))
}

// diffUsers returns the names of the users that are new or changed, and of those that are gone.
func diffUsers(before, after *acl.Users) (set, deleted []string) {
	old := slices.Collect(before.All()) // sorted by name, as after.All is
	for u := range after.All() {
		for ; len(old) > 0 && old[0].Name() < u.Name(); old = old[1:] {
			deleted = append(deleted, old[0].Name())
		}
		existed := len(old) > 0 && old[0].Name() == u.Name()
		if !existed || !old[0].Equal(u) {
			set = append(set, u.Name())
		}
		if existed {
			old = old[1:]
		}
	}
	for _, u := range old {
		deleted = append(deleted, u.Name())
	}
	return set, deleted
}
