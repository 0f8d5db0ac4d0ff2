package psync

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/dynaring/dynaring/cmd/internal/cli/loader"
)

func TestWritesStayInChosenDatabases(t *testing.T) {
	t.Parallel()
	const leftOut, sent = "left out", "sent"
	for _, c := range []struct {
		db, keys   int
		line, want string
	}{
		{2, 1, "incr a", sent},
		{0, 1, "incr a", leftOut},
		{2, 1, "move a 3", sent},
		{0, 1, "move a 1", leftOut},
		{0, 1, "move a 3", "in doubt: [{3 a}]"},
		{2, 1, "move a 0", "in doubt: [{2 a}]"},
		{0, 2, "copy a b db 2", "in doubt: [{2 b}]"},
		{0, 0, "flushdb", leftOut},
		{2, 0, "flushdb", sent},
		{0, 0, "flushall", sent},
		{0, 0, "swapdb 0 1", leftOut},
		{0, 0, "swapdb 0 3", sent},
		{2, 0, "function flush", leftOut},
		{2, 0, "publish channel text", leftOut},
		{0, 0, "renamedflushall", "in doubt: []"},
	} {
		args := bytes.Fields([]byte(c.line))
		w, concerned := describeWrite(command{c.db, string(args[0]), args}, args[1:1+c.keys]).restrictTo(loader.Databases{2, 3})
		got := sent
		if !concerned {
			got = leftOut
		} else if w.args == nil && w.inexact {
			got = fmt.Sprint("in doubt: ", w.keys)
		}
		if got != c.want {
			t.Errorf("%s in database %d: %s, want %s", c.line, c.db, got, c.want)
		}
	}
}
