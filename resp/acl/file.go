package acl

import (
	"errors"
	"fmt"
	"strings"
)

// Line is a line "user NAME RULE..." of an ACL file or a configuration file.
type Line struct {
	File   string
	Number int      // from 1
	Words  []string // beginning with "user"
}

// SplitLines returns the lines of an ACL file, but for empty lines and comments. Words are
// separated by white space; quotes are ordinary characters, as in Redis's ACL files.
func SplitLines(file, text string) (lines []Line) {
	isSpace := func(r rune) bool { return r != 0 && strings.ContainsRune(separators, r) }
	for i, line := range strings.Split(text, "\n") {
		if words := strings.FieldsFunc(line, isSpace); len(words) > 0 && words[0][0] != '#' {
			lines = append(lines, Line{file, i + 1, words})
		}
	}
	return lines
}

// maxLineErrors is how many wrong lines an error lists.
const maxLineErrors = 10

// ParseLines returns the table that the lines define. Without a line for the default user it has
// that of [Initial]. The error has a line "FILE:NUMBER: reason" for each wrong line.
func (p Parser) ParseLines(lines []Line) (*Users, error) {
	if len(lines) > MaxUsers {
		return nil, ErrTooManyUsers
	}
	var users []*User
	var errs []error
	defined := make(map[string]Line)
	for _, line := range lines {
		u, err := p.parseLine(line.Words, defined)
		if err == nil {
			users, defined[u.name] = append(users, u), line
			continue
		}
		errs = append(errs, fmt.Errorf("%s:%d: %w", line.File, line.Number, err))
		if len(errs) == maxLineErrors {
			break
		}
	}
	if errs != nil {
		return nil, errors.Join(errs...)
	}
	return Initial().With(users...)
}

const errNoUserLine = refusal("the line should start with user keyword followed by the username")

// parseLine returns the user that a line defines. Its error goes to logs, so it gives a wrong rule's
// number and not its text, which may be a password without its ">", or the rest of one with a space.
// Only an unknown command is named, unless it directly follows a password.
func (p Parser) parseLine(words []string, defined map[string]Line) (*User, error) {
	if len(words) < 2 || !equalFold(words[0], "user") {
		return nil, errNoUserLine
	}
	if first, twice := defined[words[1]]; twice {
		return nil, refusal(fmt.Sprintf("Duplicate user '%s' found, first defined at %s:%d",
			words[1], first.File, first.Number))
	}
	rules := words[2:]
	u, err := p.applyRules(nil, words[1], rules)
	bad, ok := errors.AsType[*ruleError](err)
	switch {
	case !ok:
		return u, err
	case bad.err == errUnknownName && (bad.index == 0 || !strings.HasPrefix(rules[bad.index-1], ">")):
		return nil, fmt.Errorf("user '%s': Error in applying operation '%s': %w", redact(words[1]), bad.rule, bad.err)
	}
	return nil, fmt.Errorf("user '%s', rule %d: %w", redact(words[1]), bad.index+1, bad.err)
}
