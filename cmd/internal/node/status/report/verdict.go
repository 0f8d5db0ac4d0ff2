package report

import (
	"fmt"
	"slices"
	"strings"
)

// Severity is the state of a cluster, and the exit code of `cluster status`. Exit code 1 means
// that the node could not be asked.
type Severity int

// The severities, the lowest first.
const (
	Healthy      Severity = 0
	Converging   Severity = 2 // the cluster repairs it by itself
	ActionNeeded Severity = 3 // an operator has to act
)

// Finding is one problem, with advice.
type Finding struct {
	Severity Severity
	Outage   bool // clients get errors
	Problem  string
	Advice   string    // may be empty
	Command  string    // a command line for the operator to copy; may be empty
	Transfer *Transfer // set if the finding is data on the move
}

// commandPrefix begins every command that a finding suggests.
const commandPrefix = "dynaring cluster "

// String returns the finding as one line.
func (f Finding) String() string {
	rest := strings.TrimSpace(f.Advice + " " + f.Command)
	if rest == "" {
		return f.Problem
	}
	return f.Problem + ": " + rest
}

func (f *Finding) advise(format string, args ...any) *Finding {
	f.Advice = fmt.Sprintf(format, args...)
	return f
}

func (f *Finding) run(command string) { f.Command = command }

// ChangeCommand returns a command line, for the operator to copy, that makes a membership change.
// connection is as in [Status].
func ChangeCommand(connection, words string) string {
	return commandPrefix + words + connection + " --yes"
}

// Findings are all problems of a cluster.
type Findings []Finding

func (f *Findings) add(one Finding) *Finding {
	*f = append(*f, one)
	return &(*f)[len(*f)-1]
}

func (f *Findings) do(format string, args ...any) *Finding {
	return f.add(Finding{Severity: ActionNeeded, Problem: fmt.Sprintf(format, args...)})
}

func (f *Findings) wait(format string, args ...any) *Finding {
	return f.add(Finding{Severity: Converging, Problem: fmt.Sprintf(format, args...)})
}

// relay adds a finding that a node has sent as one line, with its advice after a colon.
func (f *Findings) relay(line string) *Finding {
	problem, advice, _ := strings.Cut(line, ": ")
	return f.do("%s", problem).advise("%s", strings.TrimSpace(advice))
}

// sort puts outages first, then the findings that need action.
func (f Findings) sort() {
	slices.SortStableFunc(f, func(a, b Finding) int {
		if a.Outage != b.Outage {
			if a.Outage {
				return -1
			}
			return 1
		}
		return int(b.Severity - a.Severity)
	})
}

// Severity returns the highest severity of the findings.
func (f Findings) Severity() Severity {
	highest := Healthy
	for _, one := range f {
		highest = max(highest, one.Severity)
	}
	return highest
}

// Verdict returns the words with which the headline begins.
func (f Findings) Verdict() string {
	switch {
	case len(f) == 0:
		return "All is well"
	case f[0].Outage && f.Severity() == ActionNeeded:
		return "Outage"
	case f[0].Outage:
		return "Outage, and nothing to do but wait"
	case f[0].Severity == ActionNeeded:
		return "To do"
	}
	return "Nothing to do but wait"
}

// Headline says in a line whether all is well, and, if not, what to do first.
func (s Status) Headline(found Findings) string {
	if len(found) > 0 {
		return found.Verdict() + ": " + found[0].String()
	}
	nodes, n, where := len(s.Members), s.N, ""
	if len(s.Sites) > 1 {
		where = fmt.Sprintf("%d sites; this one, %s, has ", len(s.Sites), s.ownSite().Name)
	}
	line := fmt.Sprintf("%s: %s%s, %s of every key",
		found.Verdict(), where, Plural(nodes, "node"), Plural(min(nodes, n), "copy"))
	if nodes < n {
		line += fmt.Sprintf("; with %s there would be %d", Plural(n-nodes, "more node"), n)
	}
	return line
}
