package backup

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/dustin/go-humanize/english"

	"github.com/dynaring/dynaring/coordinator/command/proto"
	"github.com/dynaring/dynaring/resp/backup/policy"
)

// Status is the state of the cluster's backups, as one member knows it at some time. Backups that
// clients fetch are not part of it: no node can know whether they were stored.
type Status struct {
	policy.Cluster
	Now time.Time
}

// Status asks no other member: they report each change as it happens.
func (s *Scheduler) Status() Status { return Status{Cluster: s.view(), Now: s.now()} }

// SaveState returns the status in the terms of LASTSAVE and INFO; false if no member has a
// destination.
func (s *Scheduler) SaveState() (SaveState, bool) {
	c := s.view()
	runner, _ := c.Runner()
	return SaveState{
		Count: int64(c.Count), Last: c.Last.Ended, Took: c.Last.Ended.Sub(c.Last.Began),
		Failed: len(c.Failures) > 0, Running: runner.Running,
	}, c.HasDestination()
}

// Age returns how old the data in the last backup is; -1s if there is none.
func (s Status) Age() time.Duration {
	if s.Count == 0 {
		return -time.Second
	}
	return s.since(s.Last.Began)
}

// Summary returns a line about the last backup, and the next.
func (s Status) Summary() string {
	parts := []string{"none on record"}
	if s.Count > 0 {
		state := "verified"
		if s.Last.Unverified != "" {
			state = "not verified"
		}
		keys := english.PluralWord(int(s.Last.Keys), "key", "")
		parts[0] = fmt.Sprintf("%v ago by %s, %s, %d %s: %s", s.Age(), s.Last.Node, state, s.Last.Keys, keys, s.Last.File)
	}
	if caveat := s.caveat(); caveat != "" {
		parts = append(parts, caveat)
	}
	if !s.HasDestination() {
		return strings.Join(append(parts, "scheduled backups are off, because no node that is up has --backup-to"), "; ")
	}
	if failure, count := s.LastFailure(); count > 0 {
		parts = append(parts, fmt.Sprintf("the last attempt failed %v ago", s.since(failure.Ended)))
	}
	switch runner, running := s.Runner(); {
	case running:
		parts = append(parts, fmt.Sprintf("in progress at %s for %v", runner.Name, s.since(runner.Running)))
	case !s.NextDue().IsZero():
		parts = append(parts, fmt.Sprintf("next in %v", max(s.NextDue().Sub(s.Now), 0).Round(time.Second)))
	}
	return strings.Join(parts, "; ")
}

// caveat returns what is to be known of the last backup, but is no problem. A key that may not read
// or delete is the operator's choice.
func (s Status) caveat() string {
	denied := ""
	switch {
	case s.Last.Denied && s.Last.Unverified != "":
		denied = "the S3 key may not read, so no backup is verified or pruned"
	case s.Last.Denied:
		denied = "the S3 key may not list or delete, so no backup is pruned"
	}
	return strings.Trim(s.Last.Caveat+"; "+denied, "; ")
}

// Problems returns what an operator has to see to. It is no problem to have no destination, and
// neither is the first retry of a backup: a rolling restart causes one.
func (s Status) Problems() (problems []string) {
	for _, m := range s.Members {
		if m.DumpProblem != "" {
			problems = append(problems, fmt.Sprintf("SAVE or BGSAVE at %s has not updated the dump file: %s", m.Name, m.DumpProblem))
		}
	}
	if !s.HasDestination() {
		return problems
	}
	_, running := s.Runner()
	if failure, count := s.LastFailure(); count > 1 || count == 1 && !running {
		problems = append(problems, fmt.Sprintf("the last backup failed at %s, and is retried: %s", failure.Node, failure.Reason))
	}
	if s.IsOverdue(s.Now) {
		problems = append(problems, fmt.Sprintf("a backup is overdue by %v: see the logs of the nodes with --backup-to", s.since(s.NextDue())))
	}
	for _, m := range s.Members {
		if m.Problem != "" {
			problems = append(problems, fmt.Sprintf("%s cannot write backups to %s: %s", m.Name, m.Destination, m.Problem))
		}
	}
	return append(problems, s.reviewProblems()...)
}

// reviewProblems returns what the last backup has left to do.
func (s Status) reviewProblems() (problems []string) {
	const acceptCommand = "send DCLUSTER ACCEPTBACKUP"
	b := s.Last
	if b.Accepted {
		return nil
	}
	if b.Fuller.Keys > 0 {
		problems = append(problems, fmt.Sprintf("the last backup has lost most keys: it has %d, and an earlier one has %d. "+
			"If they were deleted by mistake, restore %s and send BGSAVE; if not, %s", b.Keys, b.Fuller.Keys, b.Fuller.File, acceptCommand))
	}
	if b.Unverified != "" && !b.Denied {
		problems = append(problems, fmt.Sprintf("the last backup could not be read back at %s: %s. "+
			"Send BGSAVE for another; or check it with %s, and %s", b.Node, b.Unverified, verifyCommand(b), acceptCommand))
	}
	if b.Unpruned != "" && !b.Denied {
		problems = append(problems, fmt.Sprintf("%s could not prune old backups: %s. Fix that, and %s", b.Node, b.Unpruned, acceptCommand))
	}
	return problems
}

// verifyCommand returns the command line that checks a backup. The operator's shell need not know the node's S3 server.
func verifyCommand(b policy.Backup) string {
	line := "dynaring backup '" + strings.ReplaceAll(b.File, "'", `'\''`) + "'"
	if b.Endpoint != "" {
		line += " --s3-endpoint " + b.Endpoint
	}
	return line + " --verify-only"
}

// Reply returns the reply of DCLUSTER BACKUPS. Times are Unix ms, and 0 stands for none.
func (s Status) Reply() proto.Map {
	var last any
	if s.Count > 0 {
		last = proto.Map{
			"node", s.Last.Node, "file", s.Last.File, "began", unixMilli(s.Last.Began), "ended", unixMilli(s.Last.Ended),
			"keys", s.Last.Keys, "caveat", s.caveat(), "unverified", s.Last.Unverified,
		}
	}
	members, failures := []any{}, []any{}
	for _, m := range s.Candidates() {
		members = append(members, proto.Map{
			"name", m.Name, "destination", m.Destination, "schedule", m.Schedule, "keep", m.Keep,
			"problem", m.Problem, "running", unixMilli(m.Running),
		})
	}
	for _, node := range slices.Sorted(maps.Keys(s.Failures)) {
		f := s.Failures[node]
		failures = append(failures, proto.Map{"node", node, "ended", unixMilli(f.Ended), "count", f.Count, "reason", f.Reason})
	}
	dumps := []any{}
	for _, m := range s.Members {
		if m.DumpFile != "" {
			dumps = append(dumps, proto.Map{"node", m.Name, "file", m.DumpFile, "written", m.DumpWritten})
		}
	}
	return proto.Map{
		"now", unixMilli(s.Now), "count", int64(s.Count), "last", last, "next", unixMilli(s.NextDue()),
		"members", members, "failures", failures, "problems", s.Problems(), "dumps", dumps,
	}
}

func unixMilli(t time.Time) int64 {
	if t.IsZero() {
		return 0
	}
	return t.UnixMilli()
}

func (s Status) since(t time.Time) time.Duration { return max(s.Now.Sub(t), 0).Round(time.Second) }

// reasonOf returns an error as one line of limited length.
func reasonOf(err error) string {
	line := strings.Join(strings.Fields(err.Error()), " ")
	return strings.ToValidUTF8(line[:min(len(line), maxReason)], "")
}
