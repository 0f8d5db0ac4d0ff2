package users

import (
	"fmt"
	"testing"

	"github.com/dynaring/dynaring/resp/acl"
)

func TestDiffUsers(t *testing.T) {
	t.Parallel()
	set := func(users *acl.Users, rule string, names ...string) *acl.Users {
		for _, name := range names {
			var err error
			if users, err = (acl.Parser{}).SetUser(users, name, rule); err != nil {
				t.Fatal(err)
			}
		}
		return users
	}
	before := set(acl.Initial(), "off", "a", "b", "c", "z")
	after, err := set(before, "on", "c", "e").Without("a", "z")
	if got := fmt.Sprint(diffUsers(before, after)); err != nil || got != "[c e] [a z]" {
		t.Errorf("got %s, %v", got, err)
	}
}
