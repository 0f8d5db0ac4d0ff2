package report

import (
	"slices"
	"strings"
	"testing"
)

// threeMembers returns the status of three healthy members, with some changes. Each change is a
// member, a field and its value.
func threeMembers(t *testing.T, changes ...any) Status {
	t.Helper()
	var members []any
	for _, name := range []string{"n1", "n2", "n3"} {
		var seen []any
		for _, by := range []string{"n1", "n2", "n3"} {
			if by != name {
				seen = append(seen, []any{by, "up"})
			}
		}
		var m []any // of two fields with one name, the first counts
		for change := range slices.Chunk(changes, 3) {
			if change[0] == name {
				m = append(m, change[1:]...)
			}
		}
		members = append(members, append(m, "name", name, "state", "up", "coming", int64(0), "leaving", "", "heir", "", "condition", "ok", "reason", "", "lost", int64(0),
			"pulled", int64(0), "pull-rate", int64(0), "pull-left", int64(0), "hints", int64(0), "strays", int64(0), "stray-rate", int64(0),
			"unstepped", int64(5), "lag", int64(900), "certificate", "", "clock", "", "seen-by", seen, "hints-for", []any{}, "reunions", []any{},
			"disk", "", "silent", "", "failure", "", "users-lag", int64(0), "users-stale", "", "users-file", "", "users-file-due", ""))
	}
	s, err := Parse([]any{"n", int64(3), "w", int64(2), "members", members})
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// withIncompatible adds a message about incompatible members.
func (s Status) withIncompatible(why string) Status {
	s.Incompatible = append(s.Incompatible, why)
	return s
}

// seenBy returns how other members see a member, as alternating names and states.
func seenBy(words ...any) (out []any) {
	for i := 0; i < len(words); i += 2 {
		out = append(out, []any{words[i], words[i+1]})
	}
	return out
}

// resyncsOf returns a member's resyncs: for each peer its name, the slots, and how many are
// done.
func resyncsOf(words ...any) (out []any) {
	for i := 0; i < len(words); i += 3 {
		out = append(out, []any{"with", words[i], "slots", int64(words[i+1].(int)), "done", int64(words[i+2].(int))})
	}
	return out
}

func TestFindings(t *testing.T) {
	kept := func(age int64) []any {
		return []any{[]any{"owner", "n2", "cells", int64(300), "bytes", int64(99), "age", age, "rate", "100.0"}}
	}
	unseen := []any{[]any{"n1", "down"}, []any{"n3", "down"}}
	for name, c := range map[string]struct {
		s    Status
		want Severity
		line string   // the prefix of the headline
		more []string // the further findings, in order
	}{
		"well":       {threeMembers(t), Healthy, "All is well: 3 nodes, 3 copies of every key", nil},
		"one of two": {Status{N: 3, Members: threeMembers(t).Members[:1]}, Healthy, "All is well: 1 node, 1 copy of every key; with 2 more nodes there would be 3", nil},
		"down": {threeMembers(t, "n2", "state", "down", "n2", "seen-by", unseen, "n2", "condition", nil, "n1", "hints-for", kept(9000), "n1", "lag", int64(99_000)),
			ActionNeeded, "To do: n2 is down: start it again on its host, where its log says why it stopped. The other nodes serve every key meanwhile. If its disk is lost, start it with an empty --data-dir. Only if it is gone for good: dynaring cluster replace n2 <new-name>", nil},
		"frozen": {threeMembers(t, "n2", "state", "down", "n2", "seen-by", unseen, "n2", "condition", nil, "n2", "silent", "yes"),
			ActionNeeded, "To do: n2 does not answer, and may still be running: check whether its process is frozen", nil},
		"frozen a moment ago": {threeMembers(t, "n2", "state", "down", "n2", "condition", nil), Converging, "Nothing to do but wait: n2 has not answered just now", nil},
		"failed": {threeMembers(t, "n2", "state", "down", "n2", "seen-by", unseen, "n2", "condition", nil, "n2", "failure", "its disk is gone"),
			ActionNeeded, "To do: n2 has failed: its disk is gone", nil},
		"its disk hangs":         {threeMembers(t, "n2", "disk", "the disk of n2 has not answered"), ActionNeeded, "To do: the disk of n2 has not answered", nil},
		"its file is refused":    {threeMembers(t, "n2", "users-file", "it is old"), ActionNeeded, "To do: the ACL file at n2 is not applied: it is old. ", nil},
		"its users may be stale": {threeMembers(t, "n2", "users-stale", "yes"), Converging, "Nothing to do but wait: n2 keeps using its cached ACLs", nil},
		"its users lag":          {threeMembers(t, "n2", "users-lag", int64(2)), Converging, "Nothing to do but wait: n2 has not received the latest ACL changes yet: it lacks 2", nil},
		"to be replaced":         {threeMembers(t, "n2", "heir", "n7"), ActionNeeded, "To do: n7 is to take the place of n2: start it with --join", nil},
		"too many down": {threeMembers(t, "n2", "state", "down", "n2", "condition", nil, "n2", "seen-by", unseen, "n3", "state", "down", "n3", "condition", nil, "n3", "seen-by", []any{[]any{"n1", "down"}}, "n1", "condition", "noquorum", "n1", "reason", "too few"),
			ActionNeeded, "Outage: n1 cannot serve every key: too few", []string{"n2, n3 are down: start them again on their hosts, where their logs say why they stopped. If one has lost its disk, start it with an empty --data-dir. Only if one is gone for good: dynaring cluster replace <name> <new-name>"}},
		"too many lack data": {threeMembers(t, "n1", "condition", "taking-over", "n1", "reason", "soon", "n3", "condition", "taking-over", "n3", "reason", "soon", "n2", "coming", int64(100)),
			Converging, "Outage, and nothing to do but wait: n1, n3 cannot serve every key yet: soon", []string{"n2 takes over 100 slots: 0%"}},
		"too many lack data, and the other is full": {threeMembers(t, "n1", "condition", "taking-over", "n1", "reason", "soon", "n3", "condition", "disk-full", "n3", "reason", "free some space"),
			ActionNeeded, "Outage: n1 cannot serve every key yet: soon", []string{"n3 cannot serve every key: free some space"}},
		"two gone": {threeMembers(t, "n2", "state", "down", "n2", "leaving", "yes", "n2", "condition", nil, "n2", "seen-by", unseen, "n3", "state", "down", "n3", "leaving", "yes", "n3", "condition", nil, "n3", "seen-by", []any{[]any{"n1", "down"}}, "n1", "coming", int64(64)), ActionNeeded,
			"To do: n2, n3 are leaving, and are down: writes that only they have cannot be handed over", []string{"n1 takes over 64 slots: 0%"}},
		"cut": {threeMembers(t, "n2", "state", "down", "n2", "seen-by", []any{[]any{"n1", "down"}, []any{"n3", "up"}}), ActionNeeded, "To do: n2 does not answer n1, though", nil},
		"lost by one so far": {threeMembers(t, "n2", "state", "down", "n2", "condition", nil, "n2", "seen-by", seenBy("n1", "down", "n3", "up")),
			ActionNeeded, "To do: n2 does not answer n1, though others see it up: it may have just failed", nil},
		"two are full": {threeMembers(t, "n2", "condition", "disk-full", "n2", "reason", "full", "n3", "condition", "disk-full", "n3", "reason", "full"),
			ActionNeeded, "Outage: n2 cannot serve every key: full", []string{"n3 cannot serve every key: full"}},
		"full": {threeMembers(t, "n2", "condition", "disk-full", "n2", "reason", "free some space"), ActionNeeded, "To do: n2 cannot serve every key: free some space", nil},
		"lost": {threeMembers(t, "n2", "lost", int64(4)), ActionNeeded, "To do: n2 has 4 damaged keys", nil},
		"joining": {threeMembers(t, "n3", "coming", int64(100), "n3", "pulled", int64(45), "n3", "pull-rate", int64(3<<20), "n3", "pull-left", int64(90_000)),
			Converging, "Nothing to do but wait: n3 takes over 100 slots: 45%, 3.0 MiB/s, about 1m30s left", nil},
		"joining, and one is down": {threeMembers(t, "n3", "coming", int64(100), "n2", "state", "down", "n2", "condition", nil, "n2", "seen-by", unseen), ActionNeeded, "To do: n2 is down", []string{"n3 takes over 100 slots: 0%"}},
		"leaving":                  {threeMembers(t, "n3", "leaving", "yes"), Converging, "Nothing to do but wait: n3 is leaving", nil},
		"comparing":                {threeMembers(t, "n3", "coming", int64(100), "n3", "pulled", int64(100)), Converging, "Nothing to do but wait: n3 is verifying the", nil},
		"back":                     {threeMembers(t, "n1", "hints-for", kept(9000), "n3", "hints-for", kept(10)), Converging, "Nothing to do but wait: n2 is given 600 writes that it has missed: 200/s, about 3s left", nil},
		"just back":                {threeMembers(t, "n1", "hints-for", kept(10)), Healthy, "All is well", nil},
		"strays":                   {threeMembers(t, "n1", "strays", int64(4000), "n1", "stray-rate", int64(800)), Converging, "Nothing to do but wait: n1 returns 4000 keys that other nodes own: 800/s, about 5s left", nil},
		"behind":                   {threeMembers(t, "n1", "lag", int64(99_000)), Converging, "Nothing to do but wait: n1 is behind with anti-entropy repair", nil},
		"dead, and to be replaced": {threeMembers(t, "n2", "heir", "n7", "n2", "state", "down", "n2", "condition", nil, "n2", "seen-by", unseen),
			ActionNeeded, "To do: n2 is down, and n7 is to take its place: start n7 with --join", nil},
		"dead, and being replaced": {threeMembers(t, "n2", "leaving", "yes", "n2", "state", "down", "n2", "condition", nil, "n2", "seen-by", unseen, "n3", "coming", int64(100)),
			Converging, "Nothing to do but wait: n2 is leaving, and is down: the other nodes take over", []string{"n3 takes over 100 slots: 0%"}},
		"died while it was leaving, and nothing moves": {threeMembers(t, "n2", "leaving", "yes", "n2", "state", "down", "n2", "condition", nil, "n2", "seen-by", unseen),
			ActionNeeded, "To do: n2 is down: start it again", nil},
		"has just started, and is asked": {threeMembers(t, "n1", "state", "down", "n1", "condition", nil, "n1", "seen-by", seenBy("n3", "connecting"), "n2", "state", "down", "n2", "condition", nil, "n2", "seen-by", seenBy("n3", "connecting")),
			Converging, "Nothing to do but wait: n3 is connecting to n1, n2", nil},
		"has just started, and another is asked": {threeMembers(t, "n1", "seen-by", seenBy("n2", "up", "n3", "connecting"), "n3", "state", "down", "n3", "seen-by", seenBy("n1", "down", "n2", "up")),
			Converging, "Nothing to do but wait: n1 is connecting to n3", nil},
		"has just joined": {threeMembers(t, "n3", "state", "down", "n3", "condition", nil, "n3", "seen-by", seenBy("n1", "connecting", "n2", "connecting")),
			Converging, "Nothing to do but wait: n3 is connecting to n1, n2", nil},
		"is down, and who has just started is asked": {threeMembers(t, "n2", "state", "down", "n2", "condition", nil, "n2", "seen-by", seenBy("n1", "down", "n3", "connecting")),
			ActionNeeded, "To do: n2 is down", nil},
		"back, and not caught up": {threeMembers(t, "n3", "reunions", resyncsOf("n1", 100, 50, "n2", 100, 0), "n1", "reunions", resyncsOf("n3", 100, 70)),
			Converging, "Nothing to do but wait: n3 compares its data with n1, n2, in case it has missed something: 40%", nil},
		"without the secret": {threeMembers(t, "n3", "state", "down", "n3", "condition", nil, "n3", "seen-by", seenBy("n1", "other-secret", "n2", "other-secret")),
			ActionNeeded, "To do: n3 has another --cluster-secret than n1, n2, or none: restart it with their secret", nil},
		"without the secret, and is asked": {threeMembers(t, "n1", "state", "down", "n1", "condition", nil, "n1", "seen-by", seenBy("n3", "other-secret"), "n2", "state", "down", "n2", "condition", nil, "n2", "seen-by", seenBy("n3", "other-secret")),
			ActionNeeded, "To do: n3 has another --cluster-secret than n1, n2, or none", nil},
		"its certificate is refused": {threeMembers(t, "n3", "state", "down", "n3", "condition", nil, "n3", "seen-by", seenBy("n1", "apart", "n2", "apart")).withIncompatible("n1 refuses the certificate of n3"),
			ActionNeeded, "To do: n1 refuses the certificate of n3", nil},
		"its certificate expires": {threeMembers(t, "n2", "certificate", "the certificate of n2 expires"), ActionNeeded, "To do: the certificate of n2 expires", nil},
		"clocks are apart":        {threeMembers(t, "n1", "clock", "the clocks are 1h apart", "n2", "clock", "the clocks are 1h apart"), ActionNeeded, "To do: the clocks are 1h apart", nil},
		"starting":                {threeMembers(t, "n1", "condition", "loading", "n1", "reason", "soon"), Converging, "Nothing to do but wait: n1 takes no commands: soon", nil},
	} {
		t.Run(name, func(t *testing.T) {
			found := c.s.Findings()
			got := Healthy
			var more []string
			for i, f := range found {
				got = max(got, f.Severity)
				if i > 0 {
					more = append(more, f.String())
				}
			}
			if line := c.s.Headline(found); got != c.want || !strings.HasPrefix(line, c.line) || strings.Join(more, "\n") != strings.Join(c.more, "\n") {
				t.Errorf("verdict %d: %s\nand %q", got, line, more)
			}
		})
	}
}

// A command in the output can be copied: it asks the same node.
func TestSuggestionsNameTheNode(t *testing.T) {
	dead := []any{"n2", "state", "down", "n2", "condition", nil, "n2", "seen-by", seenBy("n1", "down", "n3", "down")}
	for want, s := range map[string]Status{
		"dynaring cluster replace n2 <new-name> -a 10.0.0.1:7001":   threeMembers(t, dead...),
		"dynaring cluster leave n3 --wait 0 -a 10.0.0.1:7001 --yes": threeMembers(t, append(dead, "n2", "coming", int64(9), "n3", "leaving", "yes")...),
	} {
		s.Connection = " -a 10.0.0.1:7001"
		var lines []string
		for _, f := range s.Findings() {
			lines = append(lines, f.String())
		}
		if got := strings.Join(lines, "\n"); !strings.Contains(got, want) {
			t.Errorf("%s\nwant %s", got, want)
		}
	}
}

// A member that is leaving does not count among those that can take the place of one that is down.
func TestAdviceCountsOnlyMembersThatStay(t *testing.T) {
	s := threeMembers(t, "n1", "leaving", "yes", "n2", "state", "down", "n2", "condition", nil, "n2", "coming", int64(100), "n2", "seen-by", seenBy("n1", "down", "n3", "down"))
	for n, wanted := range map[int][]string{1: {"cluster remove n2", "start n2 again; or run"}, 2: {"cluster replace n2", "or add a node, run"}} {
		s.N = n
		for _, want := range wanted {
			if !slices.ContainsFunc(s.Findings(), func(f Finding) bool { return strings.Contains(f.String(), want) }) {
				t.Errorf("at N = %d, no finding says %q: %v", n, want, s.Findings())
			}
		}
	}
}
