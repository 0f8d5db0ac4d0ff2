package acl

import (
	"fmt"
	"iter"
	"slices"
	"strings"
)

// Limits of a table. Every change sends the whole table to every node.
const (
	MaxUsers      = 10_000
	MaxTableBytes = 4 << 20 // of the stored form
)

// Errors of changes to a table.
var (
	ErrRemoveDefault = error(refusal("The 'default' user cannot be removed"))
	ErrTooManyUsers  = fmt.Errorf("there can be at most %d users: delete some with ACL DELUSER", MaxUsers)
	ErrTableTooLarge = fmt.Errorf("all users together can take at most %d MiB: delete users, or shorten their rules",
		MaxTableBytes>>20)
)

// Users is a table of users. It always has the default user, and never changes.
type Users struct {
	sorted      []*User // by name
	defaultUser *User
	deletions   uint64 // how many changes have deleted users: the ID of the next new user
}

// initial is the table of a new cluster.
var initial = newUsers(0, []*User{(&User{
	name: DefaultName, flags: enabled | noPassword,
	selectors: []selector{{commands: commandRules{all: true}, allKeys: true, allChannels: true}},
}).seal()})

// Initial returns the table in which only the default user exists, who needs no password and may do
// everything.
func Initial() *Users { return initial }

func newUsers(deletions uint64, sorted []*User) *Users {
	t := &Users{sorted: sorted, deletions: deletions}
	t.defaultUser = t.Lookup(DefaultName)
	return t
}

// Default returns the default user.
func (t *Users) Default() *User { return t.defaultUser }

// Lookup returns the user with a name, or nil.
func (t *Users) Lookup(name string) *User {
	if i, found := t.search(name); found {
		return t.sorted[i]
	}
	return nil
}

func (t *Users) search(name string) (int, bool) {
	return slices.BinarySearchFunc(t.sorted, name, func(u *User, name string) int { return strings.Compare(u.name, name) })
}

// Len returns the number of users.
func (t *Users) Len() int { return len(t.sorted) }

// All yields the users in the order of their names.
func (t *Users) All() iter.Seq[*User] { return slices.Values(t.sorted) }

// Equal reports whether two tables have the same stored form.
func (t *Users) Equal(other *Users) bool {
	return t.deletions == other.deletions &&
		slices.EqualFunc(t.sorted, other.sorted, func(a, b *User) bool { return a.id == b.id && a.Equal(b) })
}

// With returns the table with the users added, each in place of the user with the same name.
func (t *Users) With(users ...*User) (*Users, error) {
	changed := t.replaceUsers(users)
	size := 0
	for _, u := range changed.sorted {
		size += len(u.encoded)
	}
	switch {
	case changed.Len() > MaxUsers:
		return nil, ErrTooManyUsers
	case size > MaxTableBytes:
		return nil, ErrTableTooLarge
	}
	return changed, nil
}

func (t *Users) replaceUsers(users []*User) *Users {
	draft := Users{sorted: slices.Clone(t.sorted)}
	for _, u := range users {
		if i, found := draft.search(u.name); found {
			draft.sorted[i] = u.withID(draft.sorted[i].id)
		} else {
			draft.sorted = slices.Insert(draft.sorted, i, u.withID(t.deletions))
		}
	}
	return newUsers(t.deletions, draft.sorted)
}

// Without returns the table without the named users. It ignores names that no user has.
func (t *Users) Without(names ...string) (*Users, error) {
	if slices.Contains(names, DefaultName) {
		return nil, ErrRemoveDefault
	}
	names = slices.Sorted(slices.Values(names))
	return t.deleteUsers(func(u *User) bool {
		_, found := slices.BinarySearch(names, u.name)
		return found
	}), nil
}

func (t *Users) deleteUsers(del func(*User) bool) *Users {
	kept := slices.DeleteFunc(slices.Clone(t.sorted), del)
	if len(kept) == len(t.sorted) {
		return t
	}
	return newUsers(t.deletions+1, kept)
}

// ReplaceAll returns the successor of t that has exactly the users of another table. Users that
// both tables have keep their IDs.
func (t *Users) ReplaceAll(other *Users) *Users {
	return t.deleteUsers(func(u *User) bool { return other.Lookup(u.name) == nil }).replaceUsers(other.sorted)
}

// Load is ReplaceAll for the users of a file. A user who loses a way to log in is deleted first,
// which ends the connections that a leaked password may have opened. The default user cannot be.
func (t *Users) Load(file *Users) *Users {
	return t.deleteUsers(func(u *User) bool {
		next := file.Lookup(u.name)
		return u.name != DefaultName && (next == nil || !next.acceptsAllOf(u))
	}).replaceUsers(file.sorted)
}

// WithDefaultPasswords returns the table in which the default user has exactly these passwords, or
// is "nopass" if there are none.
func (t *Users) WithDefaultPasswords(hashes []PasswordHash) *Users {
	u := t.defaultUser.clone()
	u.passwords, u.flags = nil, u.flags|noPassword
	for _, hash := range hashes {
		u.addPassword(hash)
	}
	return t.replaceUsers([]*User{u.seal()})
}

// WithRequirePass returns the table as it holds on a node whose requirepass the cluster has yet to
// take: the default user has this password too, and is not "nopass". An empty
// password changes nothing.
func (t *Users) WithRequirePass(password string) *Users {
	if password == "" {
		return t
	}
	return t.replaceUsers([]*User{t.defaultUser.WithPassword(password)})
}
