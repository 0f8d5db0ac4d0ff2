package login

import (
	"testing"

	"github.com/dynaring/dynaring/resp/acl"
	"github.com/dynaring/dynaring/resp/stats"
)

// A user of the cluster who is called rescue gains nothing from the rescue password.
func TestRescueIsNoUserOfTheCluster(t *testing.T) {
	t.Parallel()
	users, err := acl.Parser{}.SetUser(acl.Initial(), RescueUser, "on", ">own")
	if err != nil {
		t.Fatal(err)
	}
	a := New(Options{
		Users:       func() (*acl.Users, State) { return users, Current },
		RequirePass: func() string { return "" }, LogDenial: func(stats.Denial) {},
	})
	if err := a.SetRescuePassword("s3cret"); err != nil {
		t.Fatal(err)
	}
	own, _ := a.ByPassword(t.Context(), Attempt{User: []byte(RescueUser), Password: []byte("own")})
	certified, _ := a.ByCertificate(RescueUser, "")
	rescue, _ := a.ByPassword(t.Context(), Attempt{User: []byte(RescueUser), Password: []byte("s3cret")})
	users = users.WithRequirePass("another table")
	for i, l := range []Login{rescue, own, certified} {
		if l, ok := a.Refresh().Renew(l); !ok || l.User.Unrestricted() != (i == 0) {
			t.Errorf("login %d: renewed %v, as %+v", i, ok, l)
		}
	}
	if err := a.SetRescuePassword(""); err != nil {
		t.Fatal(err)
	}
	if _, ok := a.Current().Renew(rescue); ok {
		t.Error("the login outlasts its password")
	}
}
