package report

import (
	"slices"
	"strings"
	"testing"
	"time"
)

// One cause stalls many jobs at many nodes, and still gives few findings.
func TestStallFindings(t *testing.T) {
	var s Status
	for _, node := range []string{"n1", "n2"} {
		s.Stalls = append(s.Stalls,
			Stall{Node: node, Work: "collection", Job: "tombstone collection", WaitsFor: []string{"n4"}},
			Stall{Node: node, Work: "handoff", Job: "hinted handoff to n4", WaitsFor: []string{"n4"}},
			Stall{Node: node, Work: "handoff", Job: "hinted handoff to n3", For: time.Minute, Error: "n3: broken"})
	}
	want := []string{
		`hinted handoff to n3 is stalled at n1, n2: n1 has made no progress for 1m0s, and its last error is "n3: broken". Some writes`,
		"background work waits for n4: hinted handoff to n4 and tombstone collection will resume",
	}
	got := s.Findings()
	if got.Verdict() != "To do" || !slices.EqualFunc(got, want, func(f Finding, text string) bool { return strings.HasPrefix(f.String(), text) }) {
		t.Errorf("got %v", got)
	}
}
