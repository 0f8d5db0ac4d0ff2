package report

import (
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/dustin/go-humanize/english"

	"github.com/dynaring/dynaring/antientropy/stall"
)

// Stall is a [stall.Stall] in [Status].
type Stall struct {
	Node     string        `reply:"node"`
	Work     string        `reply:"work"`
	Job      string        `reply:"job"`
	For      time.Duration `reply:"for"`
	Error    string        `reply:"error"`
	WaitsFor []string      `reply:"waits-for"`
}

// stallEffects say what an operator has to know until a stall ends.
var stallEffects = map[stall.Work]string{
	stall.Rebalancing: "No join or leave can end meanwhile. ",
	stall.Handoff:     "Some writes may lack a replica meanwhile, so remove no node. ",
	stall.Repair:      "Some writes may lack a replica meanwhile, so remove no node. ",
	stall.Collection:  "Deleted keys keep their space meanwhile. ",
	stall.Leave:       "It may hold writes that others lack, so do not remove it. ",
}

// StallFindings returns a finding for each job that fails, with its error at the first of its nodes. All jobs
// that only wait for the same members are one finding.
func (s Status) StallFindings() (out Findings) {
	var failing []Stall
	nodes, waiting := map[string][]string{}, map[string][]string{}
	for _, st := range s.Stalls {
		if members := strings.Join(st.WaitsFor, ", "); members != "" {
			waiting[members] = append(waiting[members], st.Job)
		} else if nodes[st.Job] = append(nodes[st.Job], st.Node); len(nodes[st.Job]) == 1 {
			failing = append(failing, st)
		}
	}
	for _, st := range failing {
		out.do("%s is stalled at %s", st.Job, strings.Join(nodes[st.Job], ", ")).advise("%s has made no progress for %v, and its last error is %q. %s"+
			"Fix the cause, and the work resumes by itself. If you find none, restart the node that the error names, or else %[1]s", st.Node, st.For, st.Error, stallEffects[stall.Work(st.Work)])
	}
	for _, members := range slices.Sorted(maps.Keys(waiting)) {
		jobs := slices.Compact(slices.Sorted(slices.Values(waiting[members])))
		out.do("background work waits for %s", members).advise("%s will resume once all nodes reach %s again", english.WordSeries(jobs, "and"), members)
	}
	return out
}
