package catalog

import (
	"slices"
	"strings"
	"testing"

	"github.com/dynaring/dynaring/coordinator/command"
)

// A full disk allows exactly the writes that cannot need more space.
func TestFullDiskAllows(t *testing.T) {
	table, err := NewTable()
	if err != nil {
		t.Fatal(err)
	}
	var allowed []string
	for i := range table.Rows {
		if c := &table.Rows[i]; c.Class != command.Reading && !c.Grows() && !c.Internal {
			allowed = append(allowed, c.Name)
		}
	}
	slices.Sort(allowed)
	const want = "blmpop blpop brpop bzmpop bzpopmax bzpopmin ddel del expire expireat getdel getex hdel lmpop lpop lrem ltrim persist " +
		"pexpire pexpireat rpop spop srem unlink xack xautoclaim xclaim xdel xgroup|delconsumer xgroup|destroy xgroup|setid xreadgroup xtrim zmpop zpopmax zpopmin zrem zremrangebylex zremrangebyrank zremrangebyscore"
	if got := strings.Join(allowed, " "); got != want {
		t.Errorf("allowed: %s", got)
	}
}
