package operations

import (
	"cmp"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/dynaring/dynaring/cmd/internal/node/console/frame"
)

// listedCommands is how many slow commands the page lists.
const listedCommands = 100

// slowPage is the data of slow.html.
type slowPage struct {
	Commands   []slowCommand
	Site       string // that it covers; "": the whole cluster
	ByDuration bool   // else the latest comes first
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
	p := slowPage{Site: r.Site, ByDuration: r.Query.Get("by") == "duration", Unanswered: frame.DescribeUnanswered(reply)}
	now := time.Now()
	for _, entry := range reply.Records("commands") {
		c := slowCommand{
			Node: entry.Text("node"), ID: entry.Number("id"), Time: momentAt(entry.Number("time")*1000, now),
			Duration: time.Duration(entry.Number("micros")) * time.Microsecond, Args: trimCutArguments(entry.Texts("args")),
			Client: entry.Text("client"), ClientName: entry.Text("client-name"),
		}
		p.Commands, p.Longest = append(p.Commands, c), max(p.Longest, c.Duration)
	}
	if p.ByDuration {
		slices.SortStableFunc(p.Commands, func(a, b slowCommand) int { return cmp.Compare(b.Duration, a.Duration) })
	}
	return p, nil
}

// cutMark is how the slow log ends an argument that it has cut, as in Redis: after some byte, not character.
var cutMark = regexp.MustCompile(`\.\.\. \(\d+ more bytes\)$`)

// trimCutArguments drops the part of a character before a cutMark. It changes args.
func trimCutArguments(args []string) []string {
	for i, arg := range args {
		if mark := cutMark.FindString(arg); mark != "" {
			args[i] = frame.TrimPartialRune(strings.TrimSuffix(arg, mark)) + mark
		}
	}
	return args
}
