package login

import (
	"testing"

	"github.com/dynaring/dynaring/resp/acl"
	"github.com/dynaring/dynaring/resp/stats"
)

// A requirepass beside the default user's own passwords is no problem, unless it was one of them.
func TestKeepsRevokedPassword(t *testing.T) {
	t.Parallel()
	users, requirePass := acl.Initial(), "leaked"
	a := New(Options{
		Users:       func() (*acl.Users, State) { return users, Current },
		RequirePass: func() string { return requirePass }, LogDenial: func(stats.Denial) {},
	})
	for _, step := range []struct {
		password, requirePass string
		want                  bool
	}{
		{"other", "leaked", false},
		{"leaked", "leaked", false},
		{"new", "leaked", true},
		{"newer", "leaked", true},
		{"newer", "changed", false},
	} {
		var err error
		if users, err = (acl.Parser{}).SetUser(users, acl.DefaultName, "resetpass", ">"+step.password); err != nil {
			t.Fatal(err)
		}
		if requirePass = step.requirePass; a.KeepsRevokedPassword() != step.want {
			t.Errorf("wrong after %+v", step)
		}
	}
}
