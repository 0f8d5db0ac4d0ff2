package report

import (
	"fmt"
	"slices"
	"strings"

	"github.com/dynaring/dynaring/ring"
)

// MayServe reports whether any member serves every key, or may do so out of reach of the node that
// was asked.
func (s Status) MayServe() bool {
	return slices.ContainsFunc(s.Members, func(m Member) bool {
		return m.Condition == "ok" || !answered(m) && (!IsDown(m) || m.Silent)
	})
}

// CanSpareMember reports whether the others make up the quorums while one member is stopped.
func (s Status) CanSpareMember() bool {
	return s.N > 1 && len(s.Members) > max(s.R, s.W)
}

// WithRoom returns the status as it would be if no disk were full.
func (s Status) WithRoom() Status {
	s.Members = slices.Clone(s.Members)
	for i, m := range s.Members {
		if m.Condition == "disk-full" {
			s.Members[i].Condition = "ok"
		}
	}
	return s
}

// RestartRisks lists why stopping one more member could cost some keys their quorum. A join or a
// leave is no risk: the present owners keep their copies until the handover.
func (s Status) RestartRisks() (risks []string) {
	var copies int64
	for _, m := range s.Members {
		copies += m.Slots
		name, state := m.Name, stateOf(m)
		var blind []string
		for _, o := range m.SeenBy {
			if o.State != "up" {
				blind = append(blind, o.By)
			}
		}
		switch {
		case IsDown(m):
			risks = append(risks, name+" is down")
		case !answered(m):
			risks = append(risks, name+" does not answer")
		case conditionStates[m.Condition] != "":
			risks = append(risks, fmt.Sprintf("%s cannot serve (%s)", name, state))
		case len(blind) > 0:
			risks = append(risks, fmt.Sprintf("%s is not reached by %s", name, strings.Join(blind, ", ")))
		}
	}
	if copies < int64(min(s.N, len(s.Members)))*ring.Slots {
		risks = append(risks, "some keys lack a copy until their new owner has received them")
	}
	for _, t := range s.resyncs() {
		risks = append(risks, t.Node+" "+t.What)
	}
	return risks
}
