package report

import (
	"slices"
	"strconv"
	"strings"
	"time"
)

const (
	// slowHint is the age from which hints for a node that is up are reported. Usually they
	// are delivered within a second after the node has come back.
	slowHint = 5 * time.Second
	// slowSync is the age from which writes that may not have reached every owner are reported.
	// Under write load, such writes are up to half a minute old at times.
	slowSync = time.Minute
)

// Findings returns the cluster's problems, sorted. It leaves out most consequences of a node
// being down, as that node is a finding itself.
func (s Status) Findings() Findings {
	var out Findings
	s.addOutages(&out)
	for _, why := range s.Incompatible {
		out.relay(why)
	}
	for _, k := range groupLinks(s.links(otherSecret)) {
		if len(k.others) == 1 {
			out.do("%s and %s have different --cluster-secrets, or one has none", k.who, k.others[0]).advise("restart the node whose secret is wrong, with the right secret")
		} else {
			out.do("%s has another --cluster-secret than %s, or none", k.who, strings.Join(k.others, ", ")).advise("restart it with their secret")
		}
	}
	s.addBlackHoles(&out) // before the members that seem down because of them
	down, missed := s.down()
	s.addAbsent(missed, &out)
	s.addCutLinks(&out)
	out = append(out, s.LackOfRoom()...) // before the full disks, which it explains
	for _, m := range s.Members {
		s.addCondition(m, &out)
	}
	if s.Unasked != "" {
		out.do("%s runs an older release, and cannot show all problems of %s", s.Self, s.Unasked).advise("ask that node")
	}
	s.addUserFiles(&out)
	for _, why := range s.BackupProblems {
		out.relay(why)
	}
	s.addMissingPasswords(&out)
	s.addMissingSafeguards(&out)
	s.addSites(&out)
	s.addNewcomers(&out)
	s.addBlockedUDP(&out)
	s.addTasks(&out)
	s.addIgnoredFlags(&out)
	s.addMissingZones(&out)
	s.addDifferingSetting("addr-mode", func(m Member) string { return m.AddrMode }, &out)
	s.addDifferingSetting("databases", func(m Member) string { return strconv.Itoa(m.Databases) }, &out)
	soon := slices.DeleteFunc(s.links(connecting), func(b link) bool {
		return slices.Contains(down, b.a) || slices.Contains(down, b.b)
	})
	for _, k := range groupLinks(soon) {
		out.wait("%s is connecting to %s", k.who, strings.Join(k.others, ", "))
	}
	for _, m := range s.Members {
		s.addDeparture(m, slices.Contains(missed, m.Name), &out)
	}
	if s.Unscannable != "" {
		out.do("scans, DBSIZE and backups fail, because too few replicas are up for %s", s.Unscannable).advise("bring the missing nodes back. " +
			"Commands on single keys can use other nodes in place of missing replicas, so they may fail in fewer slots, or in none")
	}
	out = append(out, s.StallFindings()...) // after the findings that may be their cause
	s.addSiblings(&out)
	for _, t := range s.Transfers() {
		out = append(out, Finding{Severity: Converging, Problem: t.Node + " " + t.What, Advice: t.Numbers(), Transfer: &t})
	}
	if len(down) == 0 {
		for _, m := range s.Members {
			addLag(m, &out)
		}
	}
	out.sort()
	return out
}

// addAbsent adds the missing members. It advises a restart only if the member's process has
// ended.
func (s Status) addAbsent(missed []string, out *Findings) {
	var ended, silent []string
	for _, m := range s.Members {
		switch name := m.Name; {
		case !slices.Contains(missed, name):
		case m.Failure != "":
			out.do("%s has failed", name).advise("%s", m.Failure)
		case m.OneWay:
			out.do("%s runs and reaches %s, but %s cannot reach it", name, s.Self, s.Self).advise("check its firewall and its routes for the peer port")
		case m.Silent:
			silent = append(silent, name)
		default:
			ended = append(ended, name)
		}
	}
	var meanwhile string
	if s.servesEveryKey() {
		meanwhile = " The other nodes serve every key meanwhile."
	}
	switch len(ended) {
	case 0:
	case 1:
		out.do("%s is down", ended[0]).advise("start it again on its host, where its log says why it stopped.%s "+
			"If its disk is lost, start it with an empty --data-dir. Only if it is gone for good%s:", meanwhile, s.removalRisk(ended[0])).
			run(s.removalCommand(ended[0]))
	default:
		out.do("%s are down", strings.Join(ended, ", ")).advise("start them again on their hosts, where their logs say why they stopped.%s "+
			"If one has lost its disk, start it with an empty --data-dir. Only if one is gone for good%s:", meanwhile, s.removalRisk(ended...)).
			run(s.removalCommand(ended...))
	}
	var first string
	if len(silent) > 1 && len(silent) == len(s.Members)-1 {
		first = s.Self + " reaches no other member, so it may be the one that is cut off: ask another node before you change anything. Then "
	}
	for _, name := range silent {
		out.do("%s does not answer, and may still be running", name).advise("%scheck whether its process is frozen, its machine down, or the network cut. "+
			"It catches up by itself when it is back; if it is gone for good%s:", first, s.removalRisk(name)).run(s.removalCommand(name))
	}
}

// servesEveryKey reports whether all members that are not down say that they serve every key.
func (s Status) servesEveryKey() bool {
	return !slices.ContainsFunc(s.Members, func(m Member) bool {
		return !IsDown(m) && m.Condition != "ok" && m.Condition != "leaving"
	})
}

// addOutages adds the members whose clients get errors. Members with the same reason are one
// finding.
func (s Status) addOutages(out *Findings) {
	who := map[[2]string][]string{}
	var whys [][2]string
	for _, m := range s.Members {
		why := [2]string{m.Condition, m.Reason}
		if why[0] != "noquorum" && why[0] != "taking-over" {
			continue
		}
		if who[why] == nil {
			whys = append(whys, why)
		}
		who[why] = append(who[why], m.Name)
	}
	for _, why := range whys {
		names := strings.Join(who[why], ", ")
		if why[0] == "taking-over" {
			out.wait("%s cannot serve every key yet", names).advise("%s", why[1])
		} else {
			out.do("%s cannot serve every key", names).advise("%s", why[1])
		}
		(*out)[len(*out)-1].Outage = true
	}
}

// down returns the members that are down, and those of them that the cluster needs back. It
// does not need a member that is being replaced, or that is leaving while its slots are
// transferred.
func (s Status) down() (down, missed []string) {
	return s.membersWhere(IsDown), s.membersWhere(func(m Member) bool {
		return IsDown(m) && m.Successor == "" && (!m.Leaving || !s.anyTransfer())
	})
}

// membersWhere returns the names of the members for which is returns true.
func (s Status) membersWhere(is func(m Member) bool) (names []string) {
	for _, m := range s.Members {
		if is(m) {
			names = append(names, m.Name)
		}
	}
	return names
}

// tooFewHaveRoom reports whether full disks leave no write quorum.
func (s Status) tooFewHaveRoom() bool {
	withRoom := s.membersWhere(func(m Member) bool { return !IsDown(m) && m.Condition != "disk-full" })
	return len(withRoom) < min(s.W, len(s.Members))
}

// addCondition adds the problems that a member reports itself, and the members that cannot
// reach it.
func (s Status) addCondition(m Member, out *Findings) {
	name := m.Name
	switch m.Condition {
	case "", "ok", "leaving", "noquorum", "taking-over", otherSecretCondition, incompatible: // reported elsewhere
	case "loading", "stopping":
		if m.Condition == "stopping" || s.ownSite().State != siteLoading { // or the site is the finding
			out.wait("%s takes no commands", name).advise("%s", m.Reason)
		}
	case "stalled", "ejected":
		out.relay(m.Reason)
	default:
		out.do("%s cannot serve every key", name).advise("%s", m.Reason)
		(*out)[len(*out)-1].Outage = m.Condition == "disk-full" && s.tooFewHaveRoom()
	}
	if m.Lost > 0 {
		out.do("%s has %d damaged keys that no other node has", name, m.Lost).advise("its log names them; write them again, and look for a failing disk")
	}
	for _, why := range []string{m.Disk, m.Certificate, m.Clock, m.Bound} {
		if why != "" && !slices.ContainsFunc(*out, func(f Finding) bool { return f.String() == why }) {
			out.relay(why) // several members may report the same clock skew
		}
	}
	if m.UsersStale {
		out.wait("%s keeps using its cached ACLs, until it reaches half of the members", name)
	}
	if m.UsersLag > 0 {
		out.wait("%s has not received the latest ACL changes yet", name).advise("it lacks %d", m.UsersLag)
	}
	if isNewlySilent(m) {
		out.wait("%s has not answered just now, and may be frozen or overloaded", name).advise("ask again")
	}
	s.addUnreached(m, out)
}

// addDeparture adds a member that is being replaced, or is leaving.
func (s Status) addDeparture(m Member, missed bool, out *Findings) {
	if heir := m.Successor; heir != "" {
		name := m.Name
		if IsDown(m) {
			out.do("%s is down, and %s is to take its place", name, heir).advise("start %s with --join; or start %s again, and cancel the replacement:", heir, name).
				run(s.command("replace " + name + " --cancel"))
		} else {
			out.do("%s is to take the place of %s", heir, name).advise("start it with --join; or cancel the replacement:").run(s.command("replace " + name + " --cancel"))
		}
	}
	switch {
	case !m.Leaving || missed:
	case IsDown(m):
		gone := s.downAndLeaving()
		switch most := s.N - s.W; {
		case len(gone) <= most && m.SoleSlots > 0:
			out.do("%s is down, and cannot hand over writes that only it has", m.Name).advise("start it again; if it is gone for good, give those writes up:").
				run(s.removalCommand(m.Name))
		case len(gone) <= most || !s.anyTransfer():
			out.wait("%s is leaving, and is down", m.Name).advise("the other nodes take over its slots")
		case gone[0] == m.Name: // one finding for all of them
			out.do("%s are leaving, and are down", strings.Join(gone, ", ")).
				advise("writes that only they have cannot be handed over. Start one of them again; if they are gone for good, give those writes up:").
				run(s.planCommand("remove " + gone[0] + " --force"))
		}
	case len(s.downPendingOwners()) > 0:
		otherwise := "run"
		if s.stayingMembers() < s.N {
			otherwise = "add a node, run"
		}
		down := strings.Join(s.downPendingOwners(), ", ")
		out.do("%s is leaving, and waits for %s, down now", m.Name, down).advise("start %s again; or %s %s once more, and others that are up take over instead. "+
			"It may not stop until %[1]s is back or removed", down, otherwise, s.command("leave "+m.Name+" --wait 0"))
	default:
		out.wait("%s is leaving", m.Name).advise("the other nodes take over its slots, and then it stops")
	}
}

// stayingMembers counts the members that are neither down nor leaving.
func (s Status) stayingMembers() int {
	return len(s.membersWhere(func(m Member) bool { return !IsDown(m) && !m.Leaving }))
}

// downAndLeaving returns the members that are leaving and are down.
func (s Status) downAndLeaving() []string {
	return s.membersWhere(func(m Member) bool { return IsDown(m) && m.Leaving })
}

// downPendingOwners returns the pending owners that are down.
func (s Status) downPendingOwners() []string {
	return s.membersWhere(func(m Member) bool { return IsDown(m) && m.Incoming > 0 })
}

// addLag adds a member's anti-entropy lag.
func addLag(m Member, out *Findings) {
	if m.Unsynced > 0 && m.Lag >= slowSync {
		out.wait("%s is behind with anti-entropy repair, by up to %v",
			m.Name, m.Lag.Round(time.Second))
	}
}

// anyTransfer reports whether any member that is up is a pending owner.
func (s Status) anyTransfer() bool {
	return slices.ContainsFunc(s.Members, func(m Member) bool { return m.Incoming > 0 && !IsDown(m) })
}

// removalCommand returns the command for one of some members that will not come back: remove, or
// replace if fewer than N members would be left. A member that is leaving cannot be replaced.
func (s Status) removalCommand(names ...string) string {
	name := "<name>"
	if len(names) == 1 {
		name = names[0]
	}
	switch {
	case s.needsReplacement(names):
		return s.planCommand("replace " + name + " <new-name>")
	case s.removalRisk(names...) != "":
		return s.planCommand("remove " + name + " --force")
	}
	return s.planCommand("remove " + name)
}

func (s Status) needsReplacement(names []string) bool {
	return s.stayingMembers() < s.N && slices.ContainsFunc(s.Members, func(m Member) bool { return slices.Contains(names, m.Name) && !m.Leaving })
}

// removalRisk says what the removal of one of some members gives up; "" if nothing.
func (s Status) removalRisk(names ...string) string {
	if !s.needsReplacement(names) && slices.ContainsFunc(s.Members, func(m Member) bool { return slices.Contains(names, m.Name) && m.SoleSlots > 0 }) {
		return ", give up the writes that only it has"
	}
	return ""
}

// planCommand returns the command line of a change that the operator has to weigh first. It lacks
// --yes, so it shows its plan, and a shell refuses its placeholders.
func (s Status) planCommand(words string) string { return commandPrefix + words + s.Connection }

// command returns the command line of a membership change, addressed to the node that was
// asked.
func (s Status) command(words string) string { return ChangeCommand(s.Connection, words) }
