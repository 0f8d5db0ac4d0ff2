package catalog

import (
	"fmt"
	"strings"
	"testing"

	"github.com/dynaring/dynaring/storage/version"
)

// DGET shows when the value of a field ends: by its own expiry or by the key's, whichever is first.
func TestFieldSiblingShowsItsExpiry(t *testing.T) {
	t.Parallel()
	k := newKey(t, 10, 1000)
	k.ActorName = func(version.Actor) string { return "n1" }
	k.do("HSET", "k", "f", "v")
	for _, c := range []struct {
		line string
		end  int64
	}{{"HPEXPIREAT k 5000 FIELDS 1 f", 5000}, {"PEXPIREAT k 9000", 5000}, {"PEXPIREAT k 2000", 2000}} {
		k.do(strings.Fields(c.line)...)
		got := k.text("DGET", "k", "FIELD", "f", "WITHCLOCKS")
		if left := c.end - k.now; !strings.HasSuffix(got, fmt.Sprintf(":%d\r\n", left)) {
			t.Errorf("after %s: %q, want %d ms left", c.line, got, left)
		}
	}
}
