package cluster

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/dynaring/dynaring/cmd/internal/cli"
)

// severity is the state of a cluster, and the exit code of `cluster status`. Exit code 1 means
// that the node could not be asked.
type severity int

const (
	healthy      severity = 0
	converging   severity = 2 // the cluster repairs it by itself
	actionNeeded severity = 3 // an operator has to act
)

// outcome returns the command's result: err if set, nil if healthy, else the severity as an
// exit code.
func (v severity) outcome(err error) error {
	switch {
	case err != nil:
		return err
	case v == healthy:
		return nil
	}
	return cli.ExitCode(v)
}

const (
	// slowHint is the age from which hints for a node that is up are reported. Usually they
	// are delivered within a second after the node has come back.
	slowHint = 5 * time.Second
	// slowSync is the age from which writes that may not have reached every owner are reported.
	// Under write load, such writes are up to half a minute old at times.
	slowSync = time.Minute
)

// finding is one problem, with advice.
type finding struct {
	severity severity
	outage   bool // clients get errors
	text     string
}

// findings are all problems of a cluster.
type findings []finding

func (f *findings) do(format string, args ...any) {
	*f = append(*f, finding{severity: actionNeeded, text: fmt.Sprintf(format, args...)})
}

func (f *findings) wait(format string, args ...any) {
	*f = append(*f, finding{severity: converging, text: fmt.Sprintf(format, args...)})
}

// sort puts outages first, then the findings that need action.
func (f findings) sort() {
	slices.SortStableFunc(f, func(a, b finding) int {
		if a.outage != b.outage {
			if a.outage {
				return -1
			}
			return 1
		}
		return int(b.severity - a.severity)
	})
}

// severity returns the highest severity of the findings.
func (f findings) severity() severity {
	v := healthy
	for _, one := range f {
		v = max(v, one.severity)
	}
	return v
}

// findings returns the cluster's problems, sorted. It leaves out the consequences of a node
// being down, as that node is a finding itself. bars adds progress bars to transfers.
func (s status) findings(bars bool) findings {
	var out findings
	s.addOutages(&out)
	for _, why := range s.incompatible {
		out.do("%s", text(why))
	}
	for _, k := range groupLinks(s.links(otherSecret)) {
		if len(k.others) == 1 {
			out.do("%s and %s have different --cluster-secrets, or one has none: start the one that is wrong again, with the right one", k.who, k.others[0])
		} else {
			out.do("%s has another --cluster-secret than %s, or none: start it again with theirs", k.who, strings.Join(k.others, ", "))
		}
	}
	down, missed := s.down()
	s.addAbsent(missed, &out)
	for _, m := range s.members {
		s.addCondition(m, &out)
	}
	for _, why := range s.backups {
		out.do("%s", text(why))
	}
	soon := slices.DeleteFunc(s.links(connecting), func(b link) bool { return slices.Contains(down, b.a) || slices.Contains(down, b.b) })
	for _, k := range groupLinks(soon) {
		out.wait("%s is connecting to %s", k.who, strings.Join(k.others, ", "))
	}
	for _, m := range s.members {
		s.addDeparture(m, slices.Contains(missed, get(m, "name")), &out)
	}
	for _, m := range s.transfers() {
		out.wait("%s", m.line(bars))
	}
	if len(down) == 0 {
		for _, m := range s.members {
			addBacklog(m, &out)
		}
	}
	out.sort()
	return out
}

// addAbsent adds the missing members. It advises a restart only if the member's process has
// ended.
func (s status) addAbsent(missed []string, out *findings) {
	var ended, silent []string
	for _, m := range s.members {
		switch name := get(m, "name"); {
		case !slices.Contains(missed, name):
		case get(m, "failure") != "":
			out.do("%s has failed: %s", name, get(m, "failure"))
		case get(m, "silent") != "":
			silent = append(silent, name)
		default:
			ended = append(ended, name)
		}
	}
	switch len(ended) {
	case 0:
	case 1:
		out.do("%s is down: start it again with its flags; if its disk is lost, with an empty --data-dir; if it is gone for good: %s",
			ended[0], s.removalCommand(ended[0], len(missed)))
	default:
		out.do("%s are down: start them again with their flags; one that has lost its disk, with an empty --data-dir; if one is gone for good: %s",
			strings.Join(ended, ", "), s.removalCommand("NAME", len(missed)))
	}
	for _, name := range silent {
		out.do("%s does not answer, and may still be running: see whether its process is frozen, its machine down, or the network cut. "+
			"It catches up by itself when it is back; if it is gone for good: %s", name, s.removalCommand(name, len(missed)))
	}
}

// addOutages adds the members whose clients get errors. Members with the same reason are one
// finding.
func (s status) addOutages(out *findings) {
	who := map[[2]string][]string{}
	var whys [][2]string
	for _, m := range s.members {
		why := [2]string{get(m, "condition"), get(m, "reason")}
		if why[0] != "noquorum" && why[0] != "taking-over" {
			continue
		}
		if who[why] == nil {
			whys = append(whys, why)
		}
		who[why] = append(who[why], get(m, "name"))
	}
	for _, why := range whys {
		names := strings.Join(who[why], ", ")
		if why[0] == "taking-over" {
			out.wait("%s cannot serve every key yet: %s", names, why[1])
		} else {
			out.do("%s cannot serve every key: %s", names, why[1])
		}
		(*out)[len(*out)-1].outage = true
	}
}

// down returns the members that are down, and those of them that the cluster needs back. It
// does not need a member that is being replaced, or that is leaving while its slots are
// transferred.
func (s status) down() (down, missed []string) {
	return s.membersWhere(isDown), s.membersWhere(func(m []pair) bool {
		return isDown(m) && get(m, "heir") == "" && (get(m, "leaving") == "" || !s.anyTransfer())
	})
}

// membersWhere returns the names of the members for which is returns true.
func (s status) membersWhere(is func(m []pair) bool) (names []string) {
	for _, m := range s.members {
		if is(m) {
			names = append(names, get(m, "name"))
		}
	}
	return names
}

// addCondition adds the problems that a member reports itself, and the members that cannot
// reach it.
func (s status) addCondition(m []pair, out *findings) {
	name := get(m, "name")
	switch get(m, "condition") {
	case "", "ok", "leaving", "noquorum", "taking-over", otherSecretCondition, incompatible: // reported elsewhere
	case "loading", "stopping":
		out.wait("%s takes no commands: %s", name, get(m, "reason"))
	default:
		out.do("%s cannot serve every key: %s", name, get(m, "reason"))
	}
	if n := get(m, "lost"); parseNumber(n) > 0 {
		out.do("%s has %s damaged keys that no other node has: its log names them; write them anew, and look for a failing disk", name, n)
	}
	for _, what := range []string{"disk", "certificate", "clock"} {
		if why := get(m, what); why != "" && !slices.ContainsFunc(*out, func(f finding) bool { return f.text == why }) {
			out.do("%s", why) // several members may report the same clock skew
		}
	}
	if get(m, "users-stale") != "" {
		out.wait("%s goes by the users that it last knew, until it reaches half of the members", name)
	}
	if n := get(m, "users-lag"); parseNumber(n) > 0 {
		out.wait("%s has yet to learn the latest changes to the users: it lacks %s. A node of the previous release never does, and must be upgraded", name, n)
	}
	if isNewlySilent(m) {
		out.wait("%s has not answered just now, and may be frozen or overloaded: ask again", name)
	}
	if blind := s.unreachableFrom(m); len(blind) > 0 {
		out.do("%s does not answer %s, though both are up: if that lasts, look at the network between them", name, strings.Join(blind, ", "))
	}
}

// addDeparture adds a member that is being replaced, or is leaving.
func (s status) addDeparture(m []pair, missed bool, out *findings) {
	if heir := get(m, "heir"); heir != "" {
		out.do("%s is to take the place of %s: start it with --join; or take that back: %s", heir, get(m, "name"), s.command("replace "+get(m, "name")+" --cancel"))
	}
	switch {
	case get(m, "leaving") == "" || missed:
	case isDown(m):
		gone := s.downAndLeaving()
		switch most := int(parseNumber(get(s.about, "n")) - parseNumber(get(s.about, "w"))); {
		case len(gone) <= most || !s.anyTransfer():
			out.wait("%s is leaving, and is down: the others take over what it owned", get(m, "name"))
		case gone[0] == get(m, "name"): // one finding for all of them
			out.do("%s are leaving, and are down: what only they have cannot be taken over. Start one of them again; if they are gone for good, give that up: %s",
				strings.Join(gone, ", "), s.command("remove "+gone[0]+" --force"))
		}
	case len(s.downPendingOwners()) > 0:
		out.do("%s is leaving, and waits for %s, down now: start them again; or say %s once more, and others that are up take over instead, if %s of them stay",
			get(m, "name"), strings.Join(s.downPendingOwners(), ", "), s.command("leave "+get(m, "name")), get(s.about, "n"))
	default:
		out.wait("%s is leaving: the others take over what it owns, and then it stops", get(m, "name"))
	}
}

// downAndLeaving returns the members that are leaving and are down.
func (s status) downAndLeaving() []string {
	return s.membersWhere(func(m []pair) bool { return isDown(m) && get(m, "leaving") != "" })
}

// downPendingOwners returns the pending owners that are down.
func (s status) downPendingOwners() []string {
	return s.membersWhere(func(m []pair) bool { return isDown(m) && parseNumber(get(m, "coming")) > 0 })
}

// addBacklog adds a member's anti-entropy lag, and the strays that it has yet to return.
func addBacklog(m []pair, out *findings) {
	if parseNumber(get(m, "unstepped")) > 0 && milliseconds(m, "lag") >= slowSync {
		out.wait("%s compares with the other owners what was written up to %v ago", get(m, "name"), milliseconds(m, "lag").Round(time.Second))
	}
	if strays := parseNumber(get(m, "strays")); strays > 0 {
		out.wait("%s", strayReturn(m, strays).line(false))
	}
}

// anyTransfer reports whether any member that is up is a pending owner.
func (s status) anyTransfer() bool {
	return slices.ContainsFunc(s.members, func(m []pair) bool { return parseNumber(get(m, "coming")) > 0 && !isDown(m) })
}

// removalCommand returns the command for members that will not come back: remove, or replace if
// fewer than N members would be left.
func (s status) removalCommand(name string, down int) string {
	if int64(len(s.members)-down) < parseNumber(get(s.about, "n")) {
		return s.command("replace " + name + " NEW")
	}
	return s.command("remove " + name)
}

// command returns the command line of a membership change, addressed to the node that was
// asked.
func (s status) command(words string) string { return changeCommandLine(s.connection, words) }

// headline says in a line whether all is well, and, if not, what to do.
func (s status) headline(found findings) string {
	if len(found) > 0 {
		first := found[0]
		switch {
		case first.outage && found.severity() == actionNeeded:
			return "Outage: " + first.text
		case first.outage:
			return "Outage, and nothing to do but wait: " + first.text
		case first.severity == actionNeeded:
			return "To do: " + first.text
		}
		return "Nothing to do but wait: " + first.text
	}
	nodes := len(s.members)
	n := int(parseNumber(get(s.about, "n")))
	line := fmt.Sprintf("All is well: %s, %s of every key", plural(nodes, "node"), count(min(nodes, n), "copy", "copies"))
	if nodes < n {
		line += fmt.Sprintf("; with %s there would be %d", count(n-nodes, "more node", "more nodes"), n)
	}
	return line
}

func plural(n int, what string) string { return count(n, what, what+"s") }

func count(n int, one, many string) string {
	if n == 1 {
		return "1 " + one
	}
	return fmt.Sprintf("%d %s", n, many)
}

// parseNumber reads a number of a reply. It returns 0 for unknown and for anything that is not
// a number.
func parseNumber(text string) int64 {
	n, err := strconv.ParseInt(text, 10, 64)
	if err != nil || text == unknown {
		return 0
	}
	return n
}

func milliseconds(m []pair, key string) time.Duration {
	return time.Duration(parseNumber(get(m, key))) * time.Millisecond
}
