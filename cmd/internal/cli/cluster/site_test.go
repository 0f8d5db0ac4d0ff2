package cluster

import (
	"strings"
	"testing"

	"github.com/dynaring/dynaring/cmd/internal/node/status/report"
)

// A change that waits for nothing any more may have been overruled by a concurrent one.
func TestOverruledSiteChangeIsNoSuccess(t *testing.T) {
	t.Parallel()
	s := report.Status{Sites: []report.Site{{Name: "east", Homes: "0,2-5"}, {Name: "west", Held: true}}}
	for _, c := range []struct {
		outcome func(report.Status, []string) (string, error)
		args    string
		done    bool
	}{
		{siteAdded, "west", true}, {siteAdded, "north", false},
		{siteRemoved, "north", true}, {siteRemoved, "west", false},
		{siteSuspended, "west", true}, {siteSuspended, "east", false}, {siteSuspended, "north", false},
		{homeMoved, "0,3 east", true}, {homeMoved, "0-2 east", false}, {homeMoved, "all east", false}, {homeMoved, "0 west", false},
		{homeMoved, "1,6 NONE", true}, {homeMoved, "1-2 none", false},
	} {
		if text, err := c.outcome(s, strings.Fields(c.args)); (err == nil) != c.done {
			t.Errorf("%s: %q, %v", c.args, text, err)
		}
	}
}
