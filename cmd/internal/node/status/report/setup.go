package report

import (
	"maps"
	"slices"
	"strings"
)

// Newcomer is a node that asks members for the cluster's state, and does not join.
type Newcomer struct {
	Name string `reply:"name"`
	Site string `reply:"site"` // its --site; "" if it has none, or runs an older release
}

// BlockedUDP is a member, and those that reach it by TCP only.
type BlockedUDP struct {
	To   string   `reply:"to"`
	From []string `reply:"from"`
}

// addNewcomers adds the nodes that wait to join. Those of one site are one finding.
func (s Status) addNewcomers(out *Findings) {
	bySite := map[string][]string{}
	for _, n := range s.Newcomers {
		bySite[n.Site] = append(bySite[n.Site], n.Name)
	}
	var this string
	if len(s.Sites) == 0 {
		this = " --this <name>"
	}
	for _, name := range slices.Sorted(maps.Keys(bySite)) {
		nodes := strings.Join(bySite[name], ", ")
		if _, exists := s.Site(name); exists || name == "" {
			out.do("%s cannot join the cluster yet", nodes).advise("the log there says why")
		} else {
			out.do("%s cannot join, because the cluster has no site %s", nodes, name).advise("correct --site or, if it is a new site, add it. <home> is the only site that writes, or none:").
				run(s.planCommand("site add " + name + this + " --home <home>"))
		}
	}
}

// addBlockedUDP adds the members that miss UDP packets. Those that miss the same senders are one finding.
func (s Status) addBlockedUDP(out *Findings) {
	receivers := map[string][]string{}
	for _, b := range s.BlockedUDP {
		from := strings.Join(b.From, ", ")
		receivers[from] = append(receivers[from], b.To)
	}
	for _, from := range slices.Sorted(maps.Keys(receivers)) {
		out.do("UDP is blocked from %s to %s", from, strings.Join(receivers[from], ", ")).
			advise("changes spread slowly, and nodes may wrongly be marked as down. Open the gossip port for UDP as well as TCP")
	}
}

// addMissingPasswords adds the members that admit clients whom others ask for a password.
func (s Status) addMissingPasswords(out *Findings) {
	if len(s.NoPassword) > 0 {
		out.do("other nodes ask for a password, but not %s", strings.Join(s.NoPassword, ", ")).
			advise("clients there reach all data without one. Complete the upgrade, or set requirepass in each node's configuration and send SIGHUP")
	}
}
