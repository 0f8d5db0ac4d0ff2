package userfile

import (
	"slices"

	"github.com/dynaring/dynaring/resp/acl"
)

// passwordHistory is what the cluster remembers of the passwords of the default user. It is part of
// the history, and is empty until the end of an upgrade.
type passwordHistory struct {
	Seen   []digest // the passwords that have been requirepass, the newest last
	Latest digest   `json:",omitempty"` // that of the last change; "" if that has left none, or several
	// Merged is the default user as the upgrade has left it. While it is unchanged, further members
	// add the passwords that they had under a release before 0.15.
	Merged digest `json:",omitempty"`

	Version uint64   `json:",omitempty"` // counts the changes of the passwords, whatever has made them
	Revoked []digest `json:",omitempty"` // those that the user has lost, the newest last
}

// afterChange returns the history once the passwords of the default user have changed.
func (h passwordHistory) afterChange(before, after []acl.PasswordHash) passwordHistory {
	h.Version++
	for _, hash := range before {
		if !slices.Contains(after, hash) {
			h.Revoked = appendNewest(h.Revoked, shorten(hash))
		}
	}
	return h
}

func (h passwordHistory) has(hash acl.PasswordHash) bool {
	return slices.Contains(h.Seen, shorten(hash))
}

// origin says where a node's requirepass comes from. Its values are stored.
type origin string

const (
	fromUpgrade origin = ""         // the node served clients with it under a release before 0.15
	fromNewDisk origin = "new disk" // it may be of any age
	fromRecord  origin = "record"   // the node knows which one it had before
)

// passwordRecord is what a node remembers of its own requirepass.
type passwordRecord struct {
	Origin  origin
	Last    digest `json:",omitempty"` // the last that the node has dealt with
	Ignored bool   `json:",omitempty"` // the cluster did not take that

	Pending digest `json:",omitempty"` // a changed one that the node has seen, and has yet to deal with
	// Knew is the last version of the cluster's passwords that the node has seen. It stands still
	// while a change is pending, and so tells which changes are later than that.
	Knew uint64 `json:",omitempty"`
}

// requirePass is a node's setting, and its record.
type requirePass struct {
	password  string // "": none
	record    passwordRecord
	isUndated bool // it has just changed, and the node has not seen the cluster's latest users since
}

func (r requirePass) hash() acl.PasswordHash { return acl.HashPassword(r.password) }

func (r requirePass) digest() digest {
	if r.password == "" {
		return ""
	}
	return shorten(r.hash())
}

// isDue reports whether the node has yet to deal with the setting.
func (r requirePass) isDue() bool {
	return r.record.Origin != fromRecord || r.record.Last != r.digest()
}

// noticed returns the setting once the node has recorded whether it has changed.
func (r requirePass) noticed() requirePass {
	switch {
	case r.record.Origin != fromRecord || !r.isDue():
		r.record.Pending, r.isUndated = "", false
	case r.record.Pending != r.digest():
		r.record.Pending, r.isUndated = r.digest(), true
	}
	return r
}

// dated returns the node's requirepass once the node has seen the cluster's latest users. A change to a
// password that the cluster has never had dates from now. Any other may have been made at any time
// since the node last saw them.
func (s situation) dated() requirePass {
	flag, hash := s.requirePass, s.requirePass.hash()
	isNew := flag.isUndated && !s.hasPassword(hash) && !s.isRevoked(hash)
	if flag.record.Origin == fromRecord && (!flag.isDue() || isNew) {
		flag.record.Knew = s.history.Passwords.Version
	}
	flag.isUndated = false
	return flag
}

// effect is what a node's requirepass does to the passwords of the cluster's default user.
type effect int

const (
	keepPasswords effect = iota
	addPassword
	replacePasswords
)

// passwordEffect is the rule: requirepass counts only when it changes, or where it guards a cluster
// that nothing else does. Its removal never opens the cluster.
func (s situation) passwordEffect() effect {
	flag, h, user := s.requirePass, s.history.Passwords, s.users.Default()
	switch {
	case flag.password == "", s.isOverruled():
		return keepPasswords
	case flag.record.Origin == fromRecord && flag.isDue():
		if s.hasOnlyFilePasswords() && s.hasPassword(flag.hash()) { // it only repeats one of them
			return addPassword
		}
		if s.isNewerPassword() {
			return replacePasswords
		}
	case h.has(flag.hash()), s.isRevoked(flag.hash()) && !user.NoPassword():
	case flag.record.Origin == fromNewDisk && h.Latest != "" && s.hasPassword(flag.hash()) &&
		!slices.Contains(s.file.users.Default().Passwords(), flag.hash()):
		return replacePasswords // ends a rotation among nodes that keep no disk
	case len(h.Seen) == 0 && (flag.record.Origin == fromUpgrade || user.Equal(s.file.users.Default())),
		flag.record.Origin == fromUpgrade && h.Merged == digestOfUser(user),
		flag.isDue() && user.NoPassword():
		return addPassword
	}
	return keepPasswords
}

// isOverruled reports whether the file keeps the node's requirepass from having any effect, as in
// Redis. Releases before 0.15 accepted both, so its clients may be using either.
func (s situation) isOverruled() bool {
	return s.requirePass.record.Origin != fromUpgrade && s.hasOnlyFilePasswords() &&
		!s.file.repeatsRequirePass && !slices.Contains(s.file.users.Default().Passwords(), s.requirePass.hash())
}

// hasOnlyFilePasswords reports whether the file guards the default user, and nothing else admits to it.
// A password that has been requirepass, as in a saved file, remains that setting's to replace.
func (s situation) hasOnlyFilePasswords() bool {
	user, inFile := s.users.Default(), s.file.users.Default()
	if user.NoPassword() || inFile.NoPassword() {
		return false
	}
	return !slices.ContainsFunc(user.Passwords(), func(hash acl.PasswordHash) bool {
		return !slices.Contains(inFile.Passwords(), hash) || s.history.Passwords.has(hash)
	})
}

// isNewerPassword reports whether a changed requirepass is news to the cluster. It is not if another
// node has made the same change, or if the passwords have changed since, except to add this one. A
// revoked password returns only in a rollback, from the present requirepass to an earlier one.
func (s situation) isNewerPassword() bool {
	flag, h, valid := s.dated(), s.history.Passwords, s.users.Default().Passwords()
	switch {
	case flag.record.Knew != h.Version:
		return flag.digest() != h.Latest && len(valid) > 0 && valid[len(valid)-1] == flag.hash()
	case s.users.Default().NoPassword():
		return true
	case s.isRevoked(flag.hash()):
		hadPresent := slices.ContainsFunc(valid, func(hash acl.PasswordHash) bool { return shorten(hash) == flag.record.Last })
		return hadPresent && flag.record.Last == h.Latest && h.has(flag.hash())
	}
	return flag.digest() != h.Latest
}

// isRevoked reports whether the default user has had a password, and has lost it.
func (s situation) isRevoked(hash acl.PasswordHash) bool {
	h := s.history.Passwords
	return !s.hasPassword(hash) && (h.has(hash) || slices.Contains(h.Revoked, shorten(hash)))
}

func (s situation) hasPassword(hash acl.PasswordHash) bool {
	return slices.Contains(s.users.Default().Passwords(), hash)
}

// afterRequirePass returns the situation once the node's requirepass has had its effect.
func (s situation) afterRequirePass() situation {
	flag := s.requirePass
	switch s.passwordEffect() {
	case addPassword:
		isMerge := flag.record.Origin == fromUpgrade && s.history.Passwords.Merged != ""
		s = s.withPasswords(flag, s.users.Default().Passwords())
		if isMerge {
			s.history.Passwords.Latest = ""
		}
		s.history.Passwords.Merged = digestOfUser(s.users.Default())
	case replacePasswords:
		s = s.withPasswords(flag, nil)
	}
	if flag.isDue() {
		isIgnored := flag.password != "" && s.users.Default().Enabled() &&
			flag.digest() != s.history.Passwords.Latest && !s.hasPassword(flag.hash())
		s.requirePass.record = passwordRecord{Origin: fromRecord, Last: flag.digest(), Ignored: isIgnored, Knew: s.history.Passwords.Version}
	}
	return s
}

// withPasswords returns the situation in which the default user has a requirepass and the other
// passwords, or needs none if there are none. That does not count as a command.
func (s situation) withPasswords(next requirePass, others []acl.PasswordHash) situation {
	wasCommanded, seen := s.isCommanded(), s.history.Passwords.Seen
	if next.password != "" {
		others, seen = append(others, next.hash()), appendNewest(seen, next.digest())
	}
	s.users = s.users.WithDefaultPasswords(others)
	h := &s.history.Passwords
	h.Seen, h.Latest, h.Merged = seen, next.digest(), ""
	if !wasCommanded {
		s.history.Table = digestOf(s.users)
	}
	return s
}

// fileUsers returns the users that the file asks for. As in Redis, its passwords of the default user
// replace all others. But a file neither brings back a replaced requirepass, nor opens a cluster that
// has one: the present requirepass then stands in.
func (s situation) fileUsers() *acl.Users {
	h, user, inFile := s.history.Passwords, s.users.Default(), s.file.users.Default()
	admitsNobody := !inFile.NoPassword() && len(inFile.Passwords()) == 0 && !s.file.repeatsRequirePass
	if len(h.Seen) == 0 || user.NoPassword() || admitsNobody {
		return s.file.users
	}
	passwords := slices.DeleteFunc(inFile.Passwords(), func(hash acl.PasswordHash) bool { return h.has(hash) && !s.hasPassword(hash) })
	if len(passwords) == 0 || s.file.repeatsRequirePass {
		passwords = append(passwords, slices.DeleteFunc(user.Passwords(), func(hash acl.PasswordHash) bool { return !h.has(hash) })...)
	}
	switch {
	case len(passwords) > 0:
		return s.file.users.WithDefaultPasswords(passwords)
	case len(user.Passwords()) > 0:
		return s.file.users.WithDefaultPasswords(user.Passwords())
	}
	return s.file.users
}

// fileRevokesRequirePass reports whether the node's requirepass is valid only until the file is next applied.
func (s situation) fileRevokesRequirePass() bool {
	hash := s.requirePass.hash()
	return s.history.Passwords.has(hash) && s.hasPassword(hash) && s.users.Default().Enabled() && !s.fileUsers().Default().AcceptsHash(hash)
}
