package report

import (
	"fmt"
	"strings"
	"time"
)

// Backlog lists what members have yet to receive or hand off, ignoring writes younger than age. It also lists the members
// that are out of service.
func (s Status) Backlog(age time.Duration) []string {
	out := s.siteBacklog(age)
	say := func(m Member, format string, args ...any) {
		out = append(out, m.Name+" "+fmt.Sprintf(format, args...))
	}
	for _, m := range s.resyncs() {
		out = append(out, m.Node+" "+m.What)
	}
	for _, m := range s.Members {
		for _, one := range m.SeenBy {
			if one.State != "up" {
				say(m, "is not seen by %s", one.By)
			}
		}
		switch cut := s.cutFrom(m.Name); {
		case len(cut) > 0:
			say(m, "has a cut link to %s", strings.Join(cut, ", "))
		case !m.Up():
			say(m, "is down")
		case m.Lag < 0:
			say(m, "does not answer")
		case m.Condition == "ejected" || m.Condition == "stalled":
			out = append(out, m.Reason)
		case m.Incoming > 0:
			say(m, "has yet to take over %d slots", m.Incoming)
		case m.Strays > 0:
			say(m, "holds %d keys of other nodes' slots", m.Strays)
		case m.Hints > 0 && m.OldestHint >= age:
			say(m, "keeps %d hints for other nodes", m.Hints)
		case m.Unsynced > 0 && m.Lag >= age:
			say(m, "is not known to be in sync with all other replicas, for %s", m.Lag)
		}
	}
	return out
}
