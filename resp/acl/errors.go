package acl

import (
	"fmt"
	"strings"
)

// refusal says why a rule or a name is refused. Where Redis refuses the same, the text is Redis's.
type refusal string

func (r refusal) Error() string { return string(r) }

const (
	errSyntax         = refusal("Syntax error")
	errUnknownName    = refusal("Unknown command or category name in ACL")
	errSubcommandArg  = refusal("Allowing first-arg of a subcommand is not supported")
	errUnmatched      = refusal("Unmatched parenthesis in acl selector")
	errSpaceInName    = refusal("Usernames can't contain spaces or null characters")
	errEmptyName      = refusal("Usernames can't be empty")
	errNoSuchPassword = refusal("The password you are trying to remove from the user does not exist")

	errDatabases = refusal("A user cannot be limited to some databases here: remove Valkey's rules db= and resetdbs, " +
		"and limit the user by key patterns, or to database 0 by '-select +select|0 -move -copy -swapdb -flushall'")
	errHash = refusal("The password hash must be exactly 64 characters and contain only lowercase " +
		"hexadecimal characters")
	errAfterAllKeys = refusal("Adding a pattern after the * pattern (or the 'allkeys' flag) is not valid " +
		"and does not have any effect. Try 'resetkeys' to start with an empty list of patterns")
	errAfterAllChannels = refusal("Adding a pattern after the * pattern (or the 'allchannels' flag) is not valid " +
		"and does not have any effect. Try 'resetchannels' to start with an empty list of channels")
)

// Errors for a user beyond a limit.
var (
	errLongName      = fmt.Errorf("a username can have at most %d bytes", MaxNameBytes)
	errLongPattern   = fmt.Errorf("a pattern can have at most %d bytes: end it with *", MaxPatternBytes)
	errLargeUser     = fmt.Errorf("a user's rules can take at most %d KiB: shorten them", MaxUserBytes>>10)
	errManyPasswords = fmt.Errorf("a user can have at most %d passwords: remove some", MaxPasswords)
	errManySelectors = fmt.Errorf("a user can have at most %d selectors: begin with 'clearselectors'", MaxSelectors)
	errManyRules     = fmt.Errorf("at most %d patterns and command rules are allowed: use wildcards", MaxRules)
)

// ruleError is the first rule that could not be applied.
type ruleError struct {
	index int    // among the rules as they were given
	rule  string // without secrets
	err   error
}

func newRuleError(index int, rule string, err error) *ruleError {
	return &ruleError{index, redact(rule), err}
}

// Error returns the text of ACL SETUSER's reply.
func (e *ruleError) Error() string {
	if e.err == errUnmatched {
		return fmt.Sprintf("%v starting at '%s'.", e.err, e.rule)
	}
	return fmt.Sprintf("Error in ACL SETUSER modifier '%s': %v", e.rule, e.err)
}

func (e *ruleError) Unwrap() error { return e.err }

// maxQuotedBytes is how much of a rule an error repeats.
const maxQuotedBytes = 256

// redact cuts a rule off where a password or a hash may begin. That may be in its middle, as when a
// client sends several rules as one argument, or a password in a selector.
func redact(rule string) string {
	rule, _, _ = strings.Cut(rule[:min(len(rule), maxQuotedBytes)], "\x00")
	if i := strings.IndexAny(rule, "><#!"); i >= 0 {
		return rule[:i+1] + "(redacted)"
	}
	return rule
}
