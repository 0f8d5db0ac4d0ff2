package coordinator

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dynaring/dynaring/coordinator/command"
)

// Random members are as many as were asked for, and different, also where nearly all rows are
// of members that have expired.
func TestRandomCountsAreExact(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newMeteredCluster(t)
		n, padding := c.nodes["n1"], strings.Repeat("x", 400) // a small set would be read whole
		add := func(from, to int) {
			c.do(n, "SADD s"+strings.ReplaceAll(members(from, to, false), "member", padding))
		}
		add(0, 3000)
		c.do(n, "PEXPIRE s 10")
		time.Sleep(time.Second)
		add(3000, 3200)
		distinct := func(r command.Reply) int { return len(slices.Compact(slices.Sorted(slices.Values(flat(r))))) }
		for _, ask := range []struct {
			text string
			want int
		}{{"SRANDMEMBER s 100", 100}, {"SRANDMEMBER s 500", 200}, {"SRANDMEMBER s 3", 3}, {"SPOP s 120", 120}, {"SPOP s 70", 70}, {"SPOP s 70", 10}} {
			if got := distinct(c.do(n, ask.text)); got != ask.want {
				t.Errorf("%s answers %d different members, want %d", ask.text, got, ask.want)
			}
		}
	})
}
