package overview

import (
	"strings"
	"time"

	"github.com/dynaring/dynaring/cmd/internal/node/console/ringchart"
	"github.com/dynaring/dynaring/cmd/internal/node/status/report"
)

// maxOpenFindings is how many findings are shown before the rest is folded away, so that the ring
// stays in sight.
const maxOpenFindings = 4

// view is the data of overview.html.
type view struct {
	Tone             string // a CSS class: ok, warn or bad
	Verdict, Summary string
	Findings, Folded report.Findings
	Notes            []string

	N, R, W int
	Totals  totals

	Sites          []report.SiteRow
	Nodes          []node // by zone and name, as around the ring
	Ring           ringchart.Chart
	ViewBox        string // of the ring
	ColouredByZone bool
	Charts         []lineChart
	Uncharted      string // the nodes that have not reported their traffic
}

// totals are sums over the nodes that have answered.
type totals struct {
	Up                         int
	Incoming, Hints, DiskBytes int64
	Behind                     time.Duration // of the node that is furthest behind
	Zones                      bool          // any node has one
	Bounded                    bool          // any node has a max-data
}

var tones = map[report.Severity]string{report.Healthy: "ok", report.Converging: "warn", report.ActionNeeded: "bad"}

func newView(s report.Status, ranges []ringchart.Range, traffic measuredTraffic) *view {
	s.Connection = connectionFlags(s)
	found := s.Findings()
	open := min(len(found), maxOpenFindings)
	v := &view{
		Tone: tones[found.Severity()], Verdict: found.Verdict(), Findings: found[:open], Folded: found[open:], Notes: s.Notes(),
		N: s.N, R: s.R, W: s.W, Sites: s.SiteRows(),
		Nodes: newNodes(s, traffic.latest), Charts: []lineChart{rateChart(traffic.samples), latencyChart(traffic.samples)},
		Uncharted: strings.Join(traffic.latest.Unanswered, ", "),
	}
	if len(found) == 0 {
		v.Summary = strings.TrimPrefix(s.Headline(found), v.Verdict+": ")
	}
	members := make([]ringchart.Node, len(v.Nodes))
	for i, n := range v.Nodes {
		members[i] = ringchart.Node{Name: n.Name, Zone: n.Zone, Received: n.Percent / 100}
		v.Totals.add(n)
	}
	v.Ring = ringchart.New(members, ranges)
	v.ViewBox = v.Ring.ViewBox(labelNodes(v.Nodes, v.Ring.Radial))
	v.ColouredByZone = assignColours(v.Nodes)
	for i := range v.Nodes {
		v.Nodes[i].Shape = v.Ring.Nodes[i]
	}
	return v
}

func (t *totals) add(n node) {
	if !n.Down {
		t.Up++
	}
	t.Incoming += n.Incoming
	t.Hints += n.HintsWaiting
	t.Behind = max(t.Behind, n.Behind)
	t.DiskBytes += max(n.DiskBytes, 0)
	t.Bounded = t.Bounded || n.MaxData > 0
	t.Zones = t.Zones || n.Zone != ""
}

// connectionFlags returns the flags by which a suggested command reaches the node that has answered.
func connectionFlags(s report.Status) string {
	switch self, isMember := s.Member(s.Self); {
	case !isMember:
		return ""
	case self.Addr == "":
		return " -a " + self.TLSAddr + " --tls"
	default:
		return " -a " + self.Addr
	}
}
