package report

import (
	"fmt"
	"strconv"
	"time"
)

// Backlog lists what members have yet to receive or hand off, ignoring writes younger than age.
func (s Status) Backlog(age time.Duration) []string {
	var out []string
	say := func(m Record, format string, args ...any) {
		out = append(out, m.Text("name")+" "+fmt.Sprintf(format, args...))
	}
	older := func(m Record, key string) bool {
		ms, err := strconv.ParseInt(m.Text(key), 10, 64)
		return err != nil || time.Duration(ms)*time.Millisecond >= age
	}
	for _, m := range s.resyncs() {
		out = append(out, m.Node+" "+m.What)
	}
	for _, m := range s.Members {
		for _, one := range Observations(m) {
			if one.State != "up" {
				say(m, "is not seen by %s", one.By)
			}
		}
		switch {
		case m.Text("state") != "up":
			say(m, "is down")
		case m.Text("lag") == Unknown:
			say(m, "does not answer")
		case m.Text("coming") != "0":
			say(m, "has yet to take over %s slots", m.Text("coming"))
		case m.Text("strays") != "0":
			say(m, "holds %s cells of other nodes' slots", m.Text("strays"))
		case m.Text("hints") != "0" && older(m, "oldest-hint"):
			say(m, "keeps %s cells for others", m.Text("hints"))
		case m.Text("unstepped") != "0" && older(m, "lag"):
			say(m, "is not known to be in sync with all other owners, for %s", m.Duration("lag"))
		}
	}
	return out
}
