package acl

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"errors"

	"github.com/dynaring/dynaring/storage/codec"
)

// The stored form of a table. A list is a count and its items; counts and lengths are varints.
//
//	table     encodingVersion  deletions  list of (ID, length, user), by name
//	user      name  userFlags  list of SHA-256 hashes  list of selectors, the root selector first
//	selector  selector flags  list of (allow, name)  list of (permission, pattern)  list of channels
const encodingVersion = 1

// The flags of a stored selector.
const (
	storedAllCommands = 1 << iota
	storedAllKeys
	storedAllChannels

	storedSelectorFlags = storedAllCommands | storedAllKeys | storedAllChannels
)

// ErrDamaged is the error of [Decode].
var ErrDamaged = errors.New("the table of users is damaged, or from a later release")

// Encode returns the stored form of the table. Equal tables have the same bytes.
func (t *Users) Encode() []byte {
	b := appendCount(binary.AppendUvarint([]byte{encodingVersion}, t.deletions), t.sorted)
	for _, u := range t.sorted {
		b = codec.AppendBytes(binary.AppendUvarint(b, u.id), u.encoded)
	}
	return b
}

func appendUser(b []byte, u *User) []byte {
	b = append(codec.AppendBytes(b, u.name), byte(u.flags))
	b = appendCount(b, u.passwords)
	for _, hash := range u.passwords {
		b = append(b, hash[:]...)
	}
	b = appendCount(b, u.selectors)
	for i := range u.selectors {
		b = appendSelector(b, &u.selectors[i])
	}
	return b
}

func appendSelector(b []byte, s *selector) []byte {
	b = append(b, flagIf(s.commands.all, storedAllCommands)|flagIf(s.allKeys, storedAllKeys)|
		flagIf(s.allChannels, storedAllChannels))
	b = appendCount(b, s.commands.rules)
	for _, rule := range s.commands.rules {
		b = codec.AppendBytes(append(b, flagIf(rule.allow, 1)), rule.name)
	}
	b = appendCount(b, s.keys)
	for _, k := range s.keys {
		b = codec.AppendBytes(append(b, byte(k.gives)), k.pattern)
	}
	b = appendCount(b, s.channels)
	for _, pattern := range s.channels {
		b = codec.AppendBytes(b, pattern)
	}
	return b
}

func appendCount[T any](b []byte, list []T) []byte { return binary.AppendUvarint(b, uint64(len(list))) }

func flagIf(set bool, flag byte) byte {
	if set {
		return flag
	}
	return 0
}

// Decode reads what [Users.Encode] has written, in this release or another: it accepts rules about
// commands and categories that it does not know. The result does not alias b. It shares the
// unchanged users of previous, which may be nil, so that a small change of a large table is cheap.
func Decode(b []byte, previous *Users) (*Users, error) {
	r := codec.Read(b)
	r.Check(r.Byte() == encodingVersion)
	deletions := r.Uint()
	var sorted []*User
	for n := r.Count(1); n > 0 && !r.Bad; n-- {
		id := r.Uint()
		u, ok := decodeUser(r.Bytes(), cmp.Or(previous, initial))
		r.Check(ok && id <= deletions && (len(sorted) == 0 || sorted[len(sorted)-1].name < u.name))
		sorted = append(sorted, u.withID(id))
	}
	if t := newUsers(deletions, sorted); r.Done() && t.defaultUser != nil {
		return t, nil
	}
	return nil, ErrDamaged
}

func decodeUser(b []byte, previous *Users) (u *User, ok bool) {
	r := codec.Read(b)
	name := string(readWord(&r))
	if old := previous.Lookup(name); old != nil && old.encoded == string(b) {
		return old, true
	}
	u = &User{name: name, flags: userFlags(r.Byte())}
	for range r.Count(sha256.Size) {
		u.passwords = append(u.passwords, PasswordHash(r.Take(sha256.Size)))
	}
	for n := r.UpTo(1 + MaxSelectors); n > 0 && !r.Bad; n-- {
		u.selectors = append(u.selectors, readSelector(&r))
	}
	r.Check(u.name != "" && u.flags&^allUserFlags == 0 && len(u.selectors) > 0)
	r.Check(!u.NoPassword() || len(u.passwords) == 0)
	return u.seal(), r.Done()
}

func readSelector(r *codec.Reader) (s selector) {
	flags := r.UpTo(storedSelectorFlags)
	s.commands.all = flags&storedAllCommands != 0
	s.allKeys, s.allChannels = flags&storedAllKeys != 0, flags&storedAllChannels != 0
	for n := r.UpTo(MaxRules); n > 0 && !r.Bad; n-- {
		s.commands.rules = append(s.commands.rules, commandRule{r.UpTo(1) == 1, string(readWord(r))})
	}
	for n := r.UpTo(MaxRules); n > 0 && !r.Bad; n-- {
		k := keyPattern{gives: permission(r.UpTo(int(mayRead | mayWrite))), pattern: readWord(r)}
		r.Check(k.gives != 0 && !s.allKeys)
		s.keys = append(s.keys, k)
	}
	for n := r.UpTo(MaxRules); n > 0 && !r.Bad; n-- {
		r.Check(!s.allChannels)
		s.channels = append(s.channels, readWord(r))
	}
	return s
}

// readWord reads a name or a pattern. With a space in it, it would be two rules in ACL LIST.
func readWord(r *codec.Reader) []byte {
	word := r.Bytes()
	r.Check(!bytes.ContainsAny(word, separators))
	return bytes.Clone(word)
}
