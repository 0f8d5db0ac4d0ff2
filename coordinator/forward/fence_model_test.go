package forward

import (
	"testing"
)

// This file is an exhaustive model of one SET that is sent twice. The first leader may run its copy at any time, even
// after a later SET of the same client. Each clock may jump ahead at any time, and follows every message that it receives.
// The second leader may crash, which sets its clock back. A crash of the first leader would only end its copy.

const modelTimes = 8

// fenceRules are the parts of the protocol, so that the test can show the need for each.
type fenceRules struct{ leaderChecks, oneReading, originWaits bool }

type fenceState struct {
	origin, first, second int  // the clocks of the origin and the two leaders
	fence                 int  // 0: nothing is sent yet
	checkedAt             int  // when the first leader passed the fence check; 0: not yet
	oldStamp, laterStamp  int  // of the first copy and of the later SET; 0: not stored
	repeated              bool // the second copy is acknowledged
	firstHasLater         bool // the first leader has received the later SET
	replacedLater         bool // and has then stored its copy
}

func (s fenceState) successors(rules fenceRules) (next []fenceState) {
	step := func(enabled bool, change func(*fenceState)) {
		if n := s; enabled {
			change(&n)
			next = append(next, n)
		}
	}
	step(s.origin < modelTimes, func(n *fenceState) { n.origin++ })
	step(s.first < modelTimes, func(n *fenceState) { n.first++ })
	step(s.second < modelTimes, func(n *fenceState) { n.second++ })
	step(s.second > 0, func(n *fenceState) { n.second = 0 })
	step(s.fence == 0, func(n *fenceState) { n.fence = n.origin + 4 })
	step(s.fence > 0 && s.checkedAt == 0 && (s.first+1 < s.fence || !rules.leaderChecks), func(n *fenceState) { n.checkedAt = n.first + 1 })
	onLane := s.checkedAt > 0 && s.oldStamp == 0 // the lane merges nothing meanwhile
	step(onLane, func(n *fenceState) {
		if n.oldStamp, n.replacedLater = n.checkedAt, n.firstHasLater; !rules.oneReading {
			n.oldStamp = n.first + 1
		}
	})
	step(s.fence > 0 && !s.repeated && (s.origin >= s.fence || !rules.originWaits), func(n *fenceState) {
		n.second, n.repeated = max(n.second, n.origin)+1, true
	})
	step(s.repeated && s.laterStamp == 0, func(n *fenceState) { n.laterStamp = max(n.second, n.origin) + 1 })
	step(s.laterStamp > 0 && !onLane, func(n *fenceState) { n.first, n.firstHasLater = max(n.first, n.laterStamp), true })
	return next
}

// oldValueCanReturn reports whether the first copy can replace the later SET, or win against it.
func oldValueCanReturn(rules fenceRules) bool {
	seen := map[fenceState]bool{}
	for todo := []fenceState{{}}; len(todo) > 0; todo = todo[1:] {
		s := todo[0]
		if s.replacedLater || s.laterStamp > 0 && s.oldStamp >= s.laterStamp {
			return true
		}
		for _, n := range s.successors(rules) {
			if !seen[n] {
				seen[n], todo = true, append(todo, n)
			}
		}
	}
	return false
}

func TestFenceModel(t *testing.T) {
	t.Parallel()
	for rules, want := range map[fenceRules]bool{
		{true, true, true}: false, {false, true, true}: true, {true, false, true}: true, {true, true, false}: true,
	} {
		if got := oldValueCanReturn(rules); got != want {
			t.Errorf("with %+v the old value can return: %v, want %v", rules, got, want)
		}
	}
}
