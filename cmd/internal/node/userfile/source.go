package userfile

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"

	"github.com/dynaring/dynaring/resp/acl"
)

// maxFileBytes bounds an ACL file. It leaves room for the largest table, written as text.
const maxFileBytes = 32 << 20

// Source is where a node's settings define users: in File or in Lines.
type Source struct {
	File  string     // the ACL file; "": none
	Lines []acl.Line // user lines of the configuration

	// RequirePassHash is the rule "#HASH" for the requirepass of a redis.conf. Redis's CONFIG REWRITE
	// repeats it in the default user's line, where it is ignored: requirepass stays with the node.
	RequirePassHash string
	// Generated means that Lines is only the line for an unrestricted default user, which Redis's
	// CONFIG REWRITE appends to every file. It repeats requirepass, perhaps an old one, so it counts
	// only when an operator has changed it and sends SIGHUP.
	Generated bool
	// Optional means that the node starts without these users if they cannot be read. That holds for
	// a redis.conf beside the flag --requirepass, which releases without users accepted.
	Optional bool
}

// Validate reports all errors that show without the table of commands.
func (s Source) Validate() error {
	if s.Optional {
		return nil
	}
	_, err := s.read(acl.Parser{})
	return err
}

// name returns what the log calls the source.
func (s Source) name() string {
	if len(s.Lines) > 0 {
		return s.Lines[0].File
	}
	return s.File
}

// definition is the lines of a source at one moment, and their users.
type definition struct {
	lines []acl.Line
	users *acl.Users // with the default user, even if no line names it
}

// names returns the users that have a line.
func (d definition) names() map[string]bool {
	names := make(map[string]bool, len(d.lines))
	for _, l := range d.lines {
		names[l.Words[1]] = true
	}
	return names
}

func (s Source) read(p acl.Parser) (d definition, err error) {
	d.lines = s.Lines
	if s.File != "" && len(s.Lines) > 0 {
		return d, fmt.Errorf("%s:%d: users are defined both here and in the aclfile %s: move this user into that file, or set no aclfile",
			s.Lines[0].File, s.Lines[0].Number, s.File)
	}
	if s.File != "" {
		if d.lines, err = readLines(s.File); err != nil {
			return d, err
		}
	}
	d.users, err = p.ParseLines(s.withoutRequirePass(d.lines))
	return d, err
}

func (s Source) withoutRequirePass(lines []acl.Line) []acl.Line {
	lines = slices.Clone(lines)
	for i, l := range lines {
		if s.RequirePassHash != "" && len(l.Words) > 1 && l.Words[1] == acl.DefaultName {
			lines[i].Words = slices.DeleteFunc(slices.Clone(l.Words), func(rule string) bool { return rule == s.RequirePassHash })
		}
	}
	return lines
}

var (
	lineEnds = strings.NewReplacer("\r\n", "\n", "\r", "\n")
	// noBreakSpace matches what web pages put in place of the blank between two words. Elsewhere it
	// may be part of a name, a password or a pattern.
	noBreakSpace = regexp.MustCompile(`^(user)?\x{a0}|\x{a0}([~&%+>#(-]|(on|off|nopass)\b)`)
)

// readLines reads an ACL file as editors save it: in UTF-8, or in UTF-16 with a byte order mark.
func readLines(file string) ([]acl.Line, error) {
	text, err := readText(file)
	if bad, ok := errors.AsType[*fs.PathError](err); ok {
		err = bad.Err
	}
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil, fmt.Errorf("there is no aclfile %s: correct the path, or create an empty file", file)
	case err != nil:
		return nil, fmt.Errorf("cannot read the aclfile %s: %w", file, err)
	case len(text) > maxFileBytes:
		return nil, fmt.Errorf("the aclfile %s has more than %d MiB", file, maxFileBytes>>20)
	}
	lines := acl.SplitLines(file, lineEnds.Replace(string(text)))
	for _, l := range lines {
		switch line := strings.Join(l.Words, " "); {
		case strings.Contains(line, "\x00"):
			return nil, fmt.Errorf("%s:%d: it has a zero byte: save the file as UTF-8", file, l.Number)
		case noBreakSpace.MatchString(line):
			return nil, fmt.Errorf("%s:%d: it has a no-break space: write a plain blank", file, l.Number)
		}
	}
	return lines, nil
}

func readText(file string) ([]byte, error) {
	f, err := os.Open(file)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return io.ReadAll(io.LimitReader(transform.NewReader(f, unicode.BOMOverride(transform.Nop)), maxFileBytes+1))
}
