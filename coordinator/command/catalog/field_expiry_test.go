package catalog

import (
	"strings"
	"testing"
)

// DGET shows when the value of a field ends: by its own expiry or by the key's, whichever is first.
func TestFieldSiblingShowsItsExpiry(t *testing.T) {
	t.Parallel()
	k := newKey(t, 10, 1000)
	for _, c := range []struct{ line, left string }{
		{"HSET k f v", "-1"}, {"HPEXPIRE k 5000 FIELDS 1 f", "5000"}, {"PEXPIRE k 9000", "5000"}, {"PEXPIRE k 2000", "2000"},
	} {
		k.do(strings.Fields(c.line)...)
		if got := k.text("DGET", "k", "FIELD", "f", "WITHCLOCKS"); !strings.HasSuffix(got, ":"+c.left+"\r\n") {
			t.Errorf("after %s: %q, want %s ms left", c.line, got, c.left)
		}
	}
}
