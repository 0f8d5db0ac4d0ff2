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
		if fault := s.faultOf(m); fault != "" {
			risks = append(risks, fault)
		}
	}
	if copies < int64(min(s.N, len(s.Members)))*ring.Slots {
		risks = append(risks, "some keys lack a replica until rebalancing has finished")
	}
	for _, t := range s.resyncs() {
		risks = append(risks, t.Node+" "+t.What)
	}
	return risks
}

// StopRisks lists why stopping some members together could cost the slots of these owners their quorum. Fallbacks do
// not count, because they lack the data.
func (s Status) StopRisks(stopping, owners, pending []string) (risks []string) {
	width, absent := min(s.N, len(s.Members)), 0
	var faults []string
	for _, m := range s.Members {
		if !slices.Contains(owners, m.Name) && !slices.Contains(pending, m.Name) {
			continue
		}
		if m.Condition == "noquorum" { // in other slots: it still serves as a replica
			m.Condition = "ok"
		}
		if fault := s.faultOf(m); slices.Contains(stopping, m.Name) {
			absent++
		} else if fault != "" {
			faults = append(faults, fault)
		}
		for _, r := range m.Resyncs {
			if slices.Contains(owners, m.Name) && slices.Contains(owners, r.With) {
				risks = append(risks, fmt.Sprintf("%s and %s still compare their data", min(m.Name, r.With), max(m.Name, r.With)))
			}
		}
	}
	// A handover needs a quorum of the new owners too, so a pending owner can be missed, but replaces nobody.
	switch spare := len(owners) - min(width, max(s.R, s.W)); {
	case absent == 0:
		return nil
	case absent > spare:
		return append(risks, "too few owners remain")
	case absent+len(faults) > spare:
		return append(risks, faults...)
	}
	return risks
}

// faultOf says why a member cannot be counted on for a quorum; "": it can.
func (s Status) faultOf(m Member) string {
	var blind []string
	for _, o := range m.SeenBy {
		if o.State != "up" {
			blind = append(blind, o.By)
		}
	}
	switch cut := s.cutFrom(m.Name); {
	case len(cut) > 0:
		return fmt.Sprintf("%s has a cut link to %s", m.Name, strings.Join(cut, ", "))
	case IsDown(m):
		return m.Name + " is down"
	case !answered(m):
		return m.Name + " does not answer"
	case conditionStates[m.Condition] != "":
		return fmt.Sprintf("%s cannot serve (%s)", m.Name, stateOf(m))
	case len(blind) > 0:
		return fmt.Sprintf("%s is not reached by %s", m.Name, strings.Join(blind, ", "))
	}
	return ""
}
