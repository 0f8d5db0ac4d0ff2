package keys

import (
	"strconv"

	"github.com/dynaring/dynaring/cmd/internal/node/console/frame"
	"github.com/dynaring/dynaring/cmd/internal/node/status/report"
)

// rankedKeys is how many hot or large keys a page lists.
const rankedKeys = 50

// ranking is the data of hot.html and largest.html.
type ranking struct {
	Keys       []rankedKey
	Site       string   // that it covers; "": the whole cluster
	Highest    int64    // of the keys' weights
	Unanswered string   // which nodes are left out, and why
	Scanning   []string // the nodes that have not looked at all of their keys yet
}

type rankedKey struct {
	keyLink
	ID     string // stays the same when the rank changes
	Rank   int
	DB     uint8
	Weight int64 // what the keys are ranked by

	Reads, Writes int64 // per second
	Type          string
	Elements      int64
}

func loadHotKeys(r *frame.Request) (any, error) {
	return loadRanking(r, "HOTKEYS", func(key report.Record) int64 { return key.Number("reads") + key.Number("writes") })
}

func loadLargestKeys(r *frame.Request) (any, error) {
	return loadRanking(r, "BIGKEYS", func(key report.Record) int64 { return key.Number("bytes") })
}

// loadRanking runs a subcommand of DCLUSTER, which lists only keys that the user may read.
func loadRanking(r *frame.Request, subcommand string, weightOf func(report.Record) int64) (*ranking, error) {
	reply, err := r.Record("DCLUSTER", subcommand, strconv.Itoa(rankedKeys))
	if err != nil {
		return nil, err
	}
	p := &ranking{Site: r.Site, Unanswered: frame.DescribeUnanswered(reply), Scanning: reply.Texts("scanning")}
	for i, key := range reply.Records("keys") {
		db := uint8(key.Number("db"))
		link := linkToKey(db, prefix{key.Text("key"), key.Number("key-length")})
		p.Keys = append(p.Keys, rankedKey{
			keyLink: link, ID: checksumOf(link.URL), Rank: i + 1, DB: db, Weight: weightOf(key),
			Reads: key.Number("reads"), Writes: key.Number("writes"), Type: key.Text("type"), Elements: key.Number("elements"),
		})
		p.Highest = max(p.Highest, weightOf(key))
	}
	return p, nil
}
