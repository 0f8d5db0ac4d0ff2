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
	Outage   bool      // clients get errors
	Text     string    // the problem, the advice and the command, with colons between
	Transfer *Transfer // set if the finding is data on the move
}

// commandPrefix begins every command that a finding suggests.
const commandPrefix = "dynaring cluster "

// Problem returns the part of the text that says what is wrong.
func (f Finding) Problem() string {
	problem, _, _ := strings.Cut(f.Text, ": ")
	return problem
}

// Advice returns the part of the text between the problem and the command; it may be empty.
func (f Finding) Advice() string {
	_, advice, _ := strings.Cut(f.Text, ": ")
	return strings.TrimSpace(strings.TrimSuffix(advice, f.Command()))
}

// Command returns the command line with which the text ends, if any.
func (f Finding) Command() string {
	if _, words, ok := strings.Cut(f.Text, ": "+commandPrefix); ok {
		return commandPrefix + words
	}
	return ""
}

// ChangeCommand returns a command line, for the operator to copy, that makes a membership change.
// connection is as in [Status].
func ChangeCommand(connection, words string) string {
	return commandPrefix + words + connection + " --yes"
}

// Findings are all problems of a cluster.
type Findings []Finding

func (f *Findings) do(format string, args ...any) {
	*f = append(*f, Finding{Severity: ActionNeeded, Text: fmt.Sprintf(format, args...)})
}

func (f *Findings) wait(format string, args ...any) {
	*f = append(*f, Finding{Severity: Converging, Text: fmt.Sprintf(format, args...)})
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
		return found.Verdict() + ": " + found[0].Text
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
