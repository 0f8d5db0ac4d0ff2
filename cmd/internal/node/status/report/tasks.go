package report

import (
	"slices"
	"strings"
)

// Task is something that a member leaves for the operator to do, although it serves. The values
// are those of the member's field "tasks".
type Task string

// The tasks.
const (
	ReloadFailed    Task = "reload-failed"
	RestartNeeded   Task = "restart-needed"
	RescuePassword  Task = "rescue-password"
	IgnoredPassword Task = "ignored-password"
	SecondSecret    Task = "cluster-secret-also"
	TLSTransition   Task = "peer-tls-transition"
	DiskLow         Task = "disk-low"
	HistoryLong     Task = "history-long"
	QuorumOfOne     Task = "quorum-of-one"
	NoReplicaPort   Task = "no-replica-port"
	NoReplicas      Task = "no-replicas"

	RefusedStrictPrefixes Task = "refused-strict-prefixes"
)

// addTasks adds the members' tasks. Members with the same task are one finding.
func (s Status) addTasks(out *Findings) {
	var tasks []string
	for _, m := range s.Members {
		tasks = append(tasks, m.Tasks...)
	}
	slices.Sort(tasks)
	for _, task := range slices.Compact(tasks) {
		at := strings.Join(s.membersWhere(func(m Member) bool { return hasTask(m, Task(task)) }), ", ")
		switch Task(task) {
		case ReloadFailed:
			out.do("the last SIGHUP has failed at %s", at).advise("the log says why. Fix the configuration, or a restart may fail too, and send SIGHUP again")
		case RestartNeeded:
			out.do("changed settings wait for a restart of %s", at).advise("the log names them. Restart one node at a time")
		case RescuePassword:
			out.do("--rescue-password is set at %s", at).advise("the user rescue has all permissions. Remove it once you are back in, and send SIGHUP")
		case IgnoredPassword:
			out.do("--requirepass at %s is not the cluster's password", at).
				advise("it is ignored, because it may be an old one, or an ACL file overrides it. Give those nodes the current password, or none")
		case RefusedStrictPrefixes:
			out.do("--strict-prefixes at %s has no effect", at).
				advise("those keys are not strict, and the log says why. Finish the upgrade, or give every database a home")
		case SecondSecret:
			out.do("--cluster-secret-also has been set for a day at %s", at).advise("two secrets are valid. Finish the rotation, and remove it")
		case TLSTransition:
			out.do("--peer-tls-transition has been on for a day at %s", at).advise("peers without TLS are accepted. Finish the change, and remove it")
		case DiskLow:
			out.do("under a fifth of the disk is free at %s", at).advise("enlarge it, or add a node, before writes are refused")
		case HistoryLong:
			out.do("the history of members is over three quarters full at %s", at).
				advise("at its limit, no node can join, leave or be removed. It is compacted once every member has answered: start or remove the members that are down")
		case NoReplicaPort:
			out.do("a replica port could not be opened at %s", at).
				advise("the log says why. Free the port or set --replica-addr or --cluster-replica-addr, and restart")
		case NoReplicas:
			out.do("writes get NOREPLICAS at %s", at).advise("min-replicas-to-write demands more copies than there can be now, so %s", NoReplicasCure).Outage = true
		case QuorumOfOne:
			if s.quorumOfOneIsLeftOver() {
				out.do("--r 1 --w 1 is set only at %s", at).advise("reads can miss acknowledged writes. Restart with the quorums of the other nodes")
			}
		default:
			out.do("%s reports a problem that this release does not know", at).advise("use a newer release to ask about %s", task)
		}
	}
}

func hasTask(m Member, task Task) bool { return slices.Contains(m.Tasks, string(task)) }

// quorumOfOneIsLeftOver reports whether a member still has the quorums with which it served alone:
// all members are back, and another one has other quorums.
func (s Status) quorumOfOneIsLeftOver() bool {
	return !slices.ContainsFunc(s.Members, IsDown) && slices.ContainsFunc(s.Members, func(m Member) bool {
		return answered(m) && !hasTask(m, QuorumOfOne)
	})
}

// addMissingZones adds the members without a zone, if others have one. With no more members than
// copies, zones have no effect.
func (s Status) addMissingZones(out *Findings) {
	without := s.membersWhere(func(m Member) bool { return m.Zone == "" && m.IgnoredZone == "" && !m.Leaving })
	zoned := slices.ContainsFunc(s.Members, func(m Member) bool { return m.Zone != "" })
	if len(without) > 0 && zoned && len(s.Members) > s.N {
		out.do("other members have a zone, but not %s", strings.Join(without, ", ")).advise("replicas of a key may share a failure domain. Give each its zone:").
			run(s.planCommand("set " + without[0] + " --zone <zone>"))
	}
}

// addDifferingSetting adds a flag that has to be the same on all members, if it is not.
func (s Status) addDifferingSetting(flag string, valueOf func(Member) string, out *Findings) {
	var groups []string
	for _, m := range s.Members {
		value := valueOf(m)
		names := s.membersWhere(func(other Member) bool { return valueOf(other) == value })
		if value != "" && value != "0" && names[0] == m.Name {
			groups = append(groups, value+" at "+strings.Join(names, ", "))
		}
	}
	if len(groups) > 1 {
		out.do("--%s is %s", flag, strings.Join(groups, ", but ")).
			advise("a client may not find its keys at another node. Restart one node at a time, until all have the same")
	}
}
