package acl

import (
	"crypto/sha256"
	"crypto/subtle"
	"slices"

	"github.com/cespare/xxhash/v2"
)

// DefaultName is the name of the user that always exists, and that a new connection has.
const DefaultName = "default"

// User is a name, its passwords and its permissions. It never changes.
type User struct {
	name      string
	id        uint64
	flags     userFlags
	passwords []PasswordHash
	selectors []selector // the first is the root selector, which rules outside parentheses change

	// Set by seal.
	unrestricted bool
	encoded      string
}

// PasswordHash is all that is kept of a password.
type PasswordHash = [sha256.Size]byte

// HashPassword returns the hash of a password.
func HashPassword(password string) PasswordHash { return sha256.Sum256([]byte(password)) }

// userFlags are stored: their values must not change.
type userFlags uint8

const (
	enabled userFlags = 1 << iota
	noPassword
	// The payload of RESTORE is always checked. These two are kept only to be shown again.
	skipSanitize
	sanitize

	allUserFlags = enabled | noPassword | skipSanitize | sanitize
)

// selector allows some commands on some keys and channels.
type selector struct {
	commands    commandRules
	allKeys     bool
	keys        []keyPattern // empty with allKeys
	allChannels bool
	channels    [][]byte // patterns; empty with allChannels
}

// keyPattern gives access to the keys that match it.
type keyPattern struct {
	pattern []byte
	gives   permission
}

// permission is stored: its values must not change.
type permission uint8

const (
	mayRead permission = 1 << iota
	mayWrite
)

// Name returns the user's name.
func (u *User) Name() string { return u.name }

// ID tells a user from an earlier one with the same name: it survives every change but deletion.
// A node that has missed the table between a deletion and a new creation sees both by the ID.
func (u *User) ID() uint64 { return u.id }

// withID returns the user with an ID.
func (u *User) withID(id uint64) *User {
	if u.id == id {
		return u
	}
	c := *u
	c.id = id
	return &c
}

// Enabled reports whether the user is "on", and so may log in.
func (u *User) Enabled() bool { return u.flags&enabled != 0 }

// NoPassword reports whether the user is "nopass": any password is right.
func (u *User) NoPassword() bool { return u.flags&noPassword != 0 }

// Passwords returns a copy of the hashes of the user's passwords.
func (u *User) Passwords() []PasswordHash { return slices.Clone(u.passwords) }

// Unrestricted reports whether every check allows everything, so that callers may skip them.
func (u *User) Unrestricted() bool { return u.unrestricted }

// MayRunAll reports whether the user may run every command, and so can give itself any right.
func (u *User) MayRunAll() bool {
	for i := range u.selectors {
		if u.selectors[i].commands.allowsAll() {
			return true
		}
	}
	return false
}

// Equal reports whether two users have the same name, passwords and rules. Either may be nil.
// Different rules may still allow the same: see [Catalog.Differences].
func (u *User) Equal(other *User) bool {
	return u == other || u != nil && other != nil && u.encoded == other.encoded
}

// Digest returns a hash of what Equal compares.
func (u *User) Digest() uint64 { return xxhash.Sum64String(u.encoded) }

// nobody stands in for an unknown user, so that a login takes as long as for a known one.
var nobody = &User{passwords: make([]PasswordHash, 1)}

// Accepts reports whether the user may log in with a password. u may be nil, for an unknown user.
// The time that it takes tells neither how close the password is, nor why it was refused.
func (u *User) Accepts(password []byte) bool { return u.AcceptsHash(sha256.Sum256(password)) }

// AcceptsHash is [User.Accepts] for the SHA-256 hash of a password.
func (u *User) AcceptsHash(hash [sha256.Size]byte) bool {
	if u == nil || len(u.passwords) == 0 && !u.NoPassword() {
		u = nobody
	}
	found := 0
	for i := range u.passwords {
		found |= subtle.ConstantTimeCompare(u.passwords[i][:], hash[:])
	}
	return u.Enabled() && (found == 1 || u.NoPassword())
}

// acceptsAllOf reports whether u accepts every password that other does.
func (u *User) acceptsAllOf(other *User) bool {
	if other.Enabled() && other.NoPassword() {
		return u.Enabled() && u.NoPassword()
	}
	return !other.Enabled() || !slices.ContainsFunc(other.passwords, func(hash PasswordHash) bool { return !u.AcceptsHash(hash) })
}

// WithPassword returns the user with one more password, and without "nopass".
func (u *User) WithPassword(password string) *User {
	changed := u.clone()
	changed.addPassword(HashPassword(password))
	return changed.seal()
}

func (u *User) addPassword(hash PasswordHash) {
	u.flags &^= noPassword
	if !slices.Contains(u.passwords, hash) {
		u.passwords = append(u.passwords, hash)
	}
}

// clone returns a copy that rules may change until it is sealed.
func (u *User) clone() *User {
	c := &User{name: u.name, id: u.id, flags: u.flags, passwords: slices.Clone(u.passwords), selectors: slices.Clone(u.selectors)}
	root := &c.selectors[0] // no rule changes the others
	root.commands.rules = slices.Clone(root.commands.rules)
	root.keys, root.channels = slices.Clone(root.keys), slices.Clone(root.channels)
	return c
}

// seal computes the derived fields. The user must not change afterwards.
func (u *User) seal() *User {
	for i := range u.selectors {
		s := &u.selectors[i]
		s.commands.buildIndex()
		u.unrestricted = u.unrestricted || s.allKeys && s.allChannels && s.commands.allowsAll()
	}
	u.encoded = string(appendUser(nil, u))
	return u
}
