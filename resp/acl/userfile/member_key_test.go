package userfile

import (
	"slices"
	"testing"
)

// connects reports whether a node passes another one's handshake.
func connects(from, to *rig) bool {
	prove, _ := from.loader.PeerKeys()
	_, accept := to.loader.PeerKeys()
	return slices.ContainsFunc(prove, func(key string) bool { return slices.Contains(accept, key) })
}

func TestNewMemberNeedsPassword(t *testing.T) {
	t.Parallel()
	member, allConnected := newRig(t, ""), false
	member.allConnected = func() bool { return allConnected }
	wantAdmitted := func(password, file string, want bool) {
		t.Helper()
		member.must(member.reconcile())
		newcomer := newRig(t, file)
		newcomer.requirePass = password
		if newcomer.open(); connects(newcomer, member) != want {
			t.Errorf("with the password %q and the file %q, admitted: %v", password, file, !want)
		}
	}
	member.restartWithPassword("1")
	wantAdmitted("", "", true) // a member that is away has no key yet
	allConnected = true
	wantAdmitted("", "", false)
	wantAdmitted("2", "", false)
	wantAdmitted("1", "", true)

	away := newRig(t, "")
	away.register = &register{users: member.users, history: member.history}
	away.open()
	member.must(member.loader.SetPassword(t.Context(), "2"))
	member.setUser("admin", "on", ">3", "~*", "&*", "+@all")
	member.setUser("app", "on", ">4", "~*", "+@read")
	wantAdmitted("1", "", false)
	wantAdmitted("2", "", true)
	wantAdmitted("", "user admin on >3 ~* &* +@all", true)
	wantAdmitted("4", "", false)
	for _, password := range []string{"5", ""} {
		if member.must(member.loader.SetPassword(t.Context(), password)); !connects(away, member) || !connects(member, away) {
			t.Errorf("a member that has missed the password %q is locked out", password)
		}
	}
	wantAdmitted("", "", true)
}

// A member without a requirepass of its own stops between a command that sets the password and the making of the key.
func TestMemberThatMissedTheKeyProvesThePassword(t *testing.T) {
	t.Parallel()
	member := newRig(t, "")
	member.allConnected = func() bool { return true }
	member.open()
	member.must(member.loader.SetPassword(t.Context(), "1"))
	away := newRig(t, "")
	away.register = &register{users: member.users, history: member.history}
	away.open()
	member.must(member.reconcile())
	if connects(member, away) {
		t.Fatal("no key was made")
	}
	if !connects(away, member) {
		t.Error("it is locked out")
	}
}
