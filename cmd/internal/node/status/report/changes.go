package report

import (
	"fmt"
	"strings"
)

// LackOfRoom returns the changes of members that wait for full disks, with the way back.
func (s Status) LackOfRoom() (out Findings) {
	isFull := func(m Member) bool { return m.Condition == "disk-full" && !m.Leaving }
	receivers := strings.Join(s.membersWhere(func(m Member) bool { return isFull(m) && m.Incoming > 0 }), ", ")
	for _, m := range s.Members {
		full := receivers
		if m.Slots == 0 && m.Strays+m.Hints > 0 { // it keeps these until their owners have stored them
			full = strings.Join(s.membersWhere(isFull), ", ")
		}
		if m.Leaving && !IsDown(m) && full != "" {
			out.do("%s is leaving, but the disk is full at %s", m.Name, full).advise("add a node, or free space; or cancel the leave:").
				run(s.command("leave " + m.Name + " --cancel"))
		}
	}
	if len(out) == 0 && receivers != "" {
		out.do("there is no room at %s for the slots that are to move there", receivers).advise("free space, or add a node; " +
			"or undo the change, by setting the former weight or having the new node leave")
	}
	return out
}

// addIgnoredFlags adds the members whose --weight or --zone has no effect.
func (s Status) addIgnoredFlags(out *Findings) {
	for _, m := range s.Members {
		var flags, has []string
		if m.IgnoredWeight > 0 {
			flags, has = append(flags, fmt.Sprint("--weight ", m.IgnoredWeight)), append(has, fmt.Sprint("weight ", m.Weight))
		}
		if m.IgnoredZone != "" {
			flags, has = append(flags, "--zone "+m.IgnoredZone), append(has, fmt.Sprintf("zone %q", m.Zone))
		}
		if given := strings.Join(flags, " "); given != "" {
			out.do("%s runs with %s, but has %s", m.Name, given, strings.Join(has, " and ")).
				advise("a node keeps its earlier values, or those of the node that it has replaced. " +
					"Correct its settings and restart it, or apply them:").run(s.planCommand("set " + m.Name + " " + given))
		}
	}
}
