package route

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/datadriven"
)

// TestRanking replays testdata/ranking: what each owner usually takes, for how
// long, and the order in which they are asked afterwards.
func TestRanking(t *testing.T) {
	var k *ranking
	now := time.Unix(0, 0)
	datadriven.RunTest(t, "testdata/ranking", func(t *testing.T, d *datadriven.TestData) string {
		switch d.Cmd {
		case "owners":
			var owners []string
			self := ""
			for _, a := range d.CmdArgs {
				if a.Key == "self" {
					self = a.Vals[0]
					continue
				}
				owners = append(owners, a.Key)
			}
			k = newRanking(owners, self)
		case "for":
			long, err := time.ParseDuration(d.CmdArgs[0].Key)
			if err != nil {
				d.Fatalf(t, "%v", err)
			}
			end := now.Add(long)
			for ; now.Before(end); now = now.Add(rankEvery) {
				usual := make([]time.Duration, len(k.order))
				for _, a := range d.CmdArgs[1:] {
					ms, err := strconv.Atoi(a.Vals[0])
					if err != nil {
						d.Fatalf(t, "%v", err)
					}
					if i := slices.Index(k.order, a.Key); i >= 0 {
						usual[i] = time.Duration(ms) * time.Millisecond
					}
				}
				k.update(k.order, usual, now)
			}
		}
		return fmt.Sprintln(strings.Join(k.order, " "))
	})
}
