package userfile

import (
	"context"
	"crypto/rand"
	"slices"

	"github.com/dynaring/dynaring/resp/acl"
	"github.com/dynaring/dynaring/resp/acl/login"
)

// Without a cluster secret, a password guards the peer port too. Members cannot prove the password
// to each other, because one that was down may have missed its change. So they share a random key,
// which is stored with the users. A new node proves a password, and learns the key with them.

// maxProofs bounds the passwords that a new node tries, each on a connection of its own.
const maxProofs = 8

// noKey is what a node proves to a cluster that admits everybody.
const noKey = ""

// letsEverybodyIn reports whether anybody may run every command, so that a member has no privilege.
func letsEverybodyIn(users *acl.Users) bool {
	return isOpen(users.Default()) && users.Default().MayRunAll()
}

// memberPasswords returns the hashes of the passwords that admit a new member: those of the default
// user, and of the users who may run every command.
func memberPasswords(users *acl.Users) (keys []string) {
	for u := range users.All() {
		if !u.Enabled() || !u.MayRunAll() && u.Name() != acl.DefaultName {
			continue
		}
		for _, hash := range u.Passwords() {
			keys = append(keys, string(hash[:]))
		}
	}
	return keys
}

// peerKeys returns the keys that the node tries to prove to a peer, in order, and those that it accepts.
func (s situation) peerKeys() (prove, accept []string) {
	switch key := s.history.MemberKey; {
	case key == "":
		prove = []string{noKey}
		if hash := s.requirePass.hash(); s.requirePass.password != "" {
			prove = append(prove, string(hash[:]))
		}
		// A member may have the cluster's users, and have missed the key that was added right after them.
		prove = slices.Concat(prove, memberPasswords(s.file.users), memberPasswords(s.users))
		return firstDistinct(prove, maxProofs), []string{noKey}
	case letsEverybodyIn(s.users):
		return []string{noKey, key}, []string{noKey, key}
	default:
		return []string{key}, append(memberPasswords(s.users), key)
	}
}

// firstDistinct returns the first n different keys.
func firstDistinct(keys []string, n int) (first []string) {
	for _, key := range keys {
		if len(first) < n && !slices.Contains(first, key) {
			first = append(first, key)
		}
	}
	return first
}

// PeerKeys returns what stands in for the cluster secret where there is none: see peer.Options.Keys.
func (l *Loader) PeerKeys() (prove, accept []string) { return l.situation().peerKeys() }

// needsMemberKey reports whether the users guard the client ports, and nothing guards the peer port.
func (l *Loader) needsMemberKey(s situation) bool {
	return l.allConnected != nil && s.history.MemberKey == "" && !letsEverybodyIn(s.users)
}

// reconcileMemberKey makes the key, once all members can get it: one that is away would be locked out.
func (l *Loader) reconcileMemberKey(ctx context.Context) error {
	_, state := l.table.Users()
	if state != login.Current || !l.needsMemberKey(l.situation()) || !l.allConnected() {
		return nil
	}
	_, err := l.change(ctx, func(s situation) (situation, error) {
		if s.history.MemberKey == "" {
			s.history.MemberKey = rand.Text()
		}
		return s, nil
	})
	return err
}
