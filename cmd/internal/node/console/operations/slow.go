package operations

import (
	"cmp"
	"slices"
	"strconv"
	"time"

	"github.com/dynaring/dynaring/cmd/internal/node/console/frame"
)

// listedCommands is how many slow commands the page lists.
const listedCommands = 100

// slowPage is the data of slow.html.
type slowPage struct {
	Commands   []slowCommand
	ByDuration bool // else the latest comes first
	Longest    time.Duration
	Unanswered string // which nodes are left out, and why
}

type slowCommand struct {
	Node               string
	ID                 int64 // unique on the node
	Time               *moment
	Duration           time.Duration
	Args               []string
	Client, ClientName string
}

// loadSlowCommands runs DCLUSTER SLOWLOG, which lists only commands whose keys the user may read.
func loadSlowCommands(r *frame.Request) (any, error) {
	reply, err := r.Record("DCLUSTER", "SLOWLOG", strconv.Itoa(listedCommands))
	if err != nil {
		return nil, err
	}
	p, now := slowPage{ByDuration: r.Query.Get("by") == "duration", Unanswered: frame.DescribeUnanswered(reply)}, time.Now()
	for _, entry := range reply.Records("commands") {
		c := slowCommand{
			Node: entry.Text("node"), ID: entry.Number("id"), Time: momentAt(entry.Number("time")*1000, now),
			Duration: time.Duration(entry.Number("micros")) * time.Microsecond, Args: entry.Texts("args"),
			Client: entry.Text("client"), ClientName: entry.Text("client-name"),
		}
		p.Commands, p.Longest = append(p.Commands, c), max(p.Longest, c.Duration)
	}
	if p.ByDuration {
		slices.SortStableFunc(p.Commands, func(a, b slowCommand) int { return cmp.Compare(b.Duration, a.Duration) })
	}
	return p, nil
}
