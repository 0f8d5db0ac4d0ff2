package status

import (
	"fmt"
	"reflect"
	"testing"

	"github.com/dynaring/dynaring/coordinator/command/proto"
	"github.com/dynaring/dynaring/resp/acl"
)

func TestOnlyReadableKeysAreNamed(t *testing.T) {
	t.Parallel()
	users, err := acl.Parser{}.SetUser(acl.Initial(), "viewer", "%R~shop:*")
	if err != nil {
		t.Fatal(err)
	}
	for text, want := range map[string]string{
		`the key "private" is damaged`:           `the key (redacted) is damaged`,
		`key "shop:1" and key "private": no`:     `key "shop:1" and key (redacted): no`,
		fmt.Sprintf("key %q.", "a\" b\\\xff"):    `key (redacted).`,
		`row "shop:1" is damaged`:                `row (redacted) is damaged`,
		`cut in the key "priv`:                   `cut in the key (redacted)`,
		`cut in the key "priv\`:                  `cut in the key (redacted)`,
		`key ` + quoteName([]byte("shop:<a b>")): `key "shop:\x3ca\x20b\x3e"`,
		`status 403, "AccessDenied"`:             `status 403, "AccessDenied"`,
	} {
		reply := proto.Map{"count", 1, "failures", []any{proto.Map{"reason", text}}, "problems", []string{text}}
		redacted := proto.Map{"count", 1, "failures", []any{proto.Map{"reason", want}}, "problems", []any{want}}
		if got := RedactKeyNames(reply, users.Lookup("viewer")); !reflect.DeepEqual(got, redacted) {
			t.Errorf("got %q, want %q", got, want)
		}
		if got := RedactKeyNames(reply, users.Default()); !reflect.DeepEqual(got, reply) {
			t.Errorf("a user who may read all keys gets %q, want %q", got, text)
		}
	}
}
