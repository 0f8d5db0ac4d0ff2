package overview

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/dynaring/dynaring/cmd/internal/node/console/ringchart"
	"github.com/dynaring/dynaring/cmd/internal/node/status/report"
	"github.com/dynaring/dynaring/cmd/internal/node/workload"
)

const (
	// colours is how many classes, from c0 on, overview.css has for nodes.
	colours = 10
	// maxLabelLength is how many characters of a name fit beside the ring.
	maxLabelLength = 13
)

// node is a member, as the ring and the table show it.
type node struct {
	report.Node
	Self    bool
	Console string   // the URL of its console; "": it has none, or it is this node
	Percent float64  // of the slots that it takes over, how many it has
	Process *process // nil: it has not answered
	Colour  int
	Shape   ringchart.Shape

	LabelRemarks []string // the lines below its name
}

// process is a node's current run.
type process struct {
	Started   time.Time
	Uptime    time.Duration
	Restarted bool // the node was down before
}

// processOf returns a node's process, from a reading of the traffic; nil if that leaves the node out.
func processOf(name string, traffic workload.Traffic) *process {
	at := slices.IndexFunc(traffic.Nodes, func(n workload.NodeTraffic) bool { return n.Name == name })
	if at < 0 {
		return nil
	}
	n := traffic.Nodes[at]
	return &process{time.UnixMilli(n.Started), max(time.Duration(n.Uptime)*time.Millisecond, time.Second).Round(time.Second), n.Restarted}
}

// newNodes returns the members by zone and name.
func newNodes(s report.Status, traffic workload.Traffic) []node {
	var nodes []node
	for i, n := range s.Nodes() {
		m := s.Members[i]
		next := node{Node: n, Self: n.Name == s.Self, Process: processOf(n.Name, traffic)}
		next.Percent = math.Round(100 * float64(max(m.Pulled, 0)) / float64(max(n.Incoming, 1)))
		if m.HTTPAddr != "" && !next.Self {
			next.Console = "//" + m.HTTPAddr + "/"
		}
		nodes = append(nodes, next)
	}
	slices.SortFunc(nodes, func(a, b node) int { return cmp.Or(compareNames(a.Zone, b.Zone), compareNames(a.Name, b.Name)) })
	return nodes
}

// compareNames sorts a final number by its value: n2 comes before n10.
func compareNames(a, b string) int {
	const digits = "0123456789"
	return cmp.Or(
		strings.Compare(strings.TrimRight(a, digits), strings.TrimRight(b, digits)),
		cmp.Compare(len(a), len(b)), strings.Compare(a, b),
	)
}

// assignColours gives each node a colour, in the order of the names, so that a new node rarely changes
// the others'. If there are too few colours, and several zones, the nodes of a zone share one.
func assignColours(nodes []node) (byZone bool) {
	byZone = len(nodes) > colours && nodes[0].Zone != nodes[len(nodes)-1].Zone
	keys := make([]string, len(nodes))
	for i, n := range nodes {
		if keys[i] = n.Name; byZone {
			keys[i] = n.Zone
		}
	}
	order := slices.Compact(slices.SortedFunc(slices.Values(keys), compareNames))
	for i := range nodes {
		nodes[i].Colour = slices.Index(order, keys[i]) % colours
	}
	return byZone
}

// labelNodes writes the nodes' labels, and returns how many characters the longest line has. Radial
// labels are close together, so all their remarks share one line.
func labelNodes(nodes []node, radial bool) (longest int) {
	for i, n := range nodes {
		remarks := n.Remarks()
		if radial && len(remarks) > 1 {
			remarks = []string{strings.Join(remarks, ", ")}
		}
		nodes[i].LabelRemarks = remarks
		for _, line := range append([]string{n.ShortName()}, remarks...) {
			longest = max(longest, utf8.RuneCountInString(line))
		}
	}
	return longest
}

// Tone returns the CSS class of the node's state.
func (n node) Tone() string {
	switch n.State {
	case "up":
		return "ok"
	case "joining", "leaving", "starting", "stopping":
		return "warn"
	}
	return "bad"
}

// ShortName returns the name for the ring. It keeps both ends, as either may tell nodes apart.
func (n node) ShortName() string {
	name := []rune(n.Name)
	if len(name) <= maxLabelLength {
		return n.Name
	}
	const kept = maxLabelLength / 2
	return string(name[:kept]) + "…" + string(name[len(name)-kept:])
}

// Remarks returns what the ring says beside the name: nothing if all is well with the node.
func (n node) Remarks() (remarks []string) {
	switch {
	case n.Incoming > 0 && n.State == "up":
		remarks = append(remarks, fmt.Sprintf("receiving %.0f%%", n.Percent))
	case n.State == "joining":
		remarks = append(remarks, fmt.Sprintf("joining %.0f%%", n.Percent))
	case n.State != "up":
		remarks = append(remarks, n.State)
	}
	switch {
	case n.HintsWaiting == 1:
		remarks = append(remarks, "1 hint")
	case n.HintsWaiting > 1:
		remarks = append(remarks, formatShort(float64(n.HintsWaiting))+" hints")
	}
	return remarks
}
