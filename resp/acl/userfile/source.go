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
	// repeats it in the default user's line, where it is ignored: it must go when requirepass changes.
	RequirePassHash string
	// Contradiction is the place of a generated line for the default user that lacks RequirePassHash,
	// and is not among Lines. Nothing tells which of the two passwords is the newer.
	Contradiction string
}

// Validate reports all errors that show without the table of commands.
func (s Source) Validate() error {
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

// isSet reports whether the node has a source of users at all.
func (s Source) isSet() bool { return s.File != "" || len(s.Lines) > 0 }

// content is a source as it was read at one time.
type content struct {
	source Source
	users  *acl.Users // with the default user, even if no line names it
	// digest identifies the users, whatever the comments, the order of lines and the form of
	// passwords. It depends on neither the node's commands nor its settings, so no upgrade changes it.
	digest digest
	// empty means that the users are those of a node without a file: anybody may do everything.
	empty bool
	// repeatsRequirePass means that the default user's line has RequirePassHash, which users lacks.
	repeatsRequirePass bool
}

// read returns the source's present content.
func (s Source) read(p acl.Parser) (content, error) {
	if s.File == "" {
		return s.parse(p, s.withoutRequirePass())
	}
	if len(s.Lines) > 0 {
		return content{}, fmt.Errorf("%s:%d: users are defined both here and in the aclfile %s: move this user into that file, or set no aclfile",
			s.Lines[0].File, s.Lines[0].Number, s.File)
	}
	lines, err := readLines(s.File)
	if err != nil {
		return content{}, err
	}
	return s.parse(p, lines)
}

func (s Source) parse(p acl.Parser, lines []acl.Line) (content, error) {
	users, err := p.ParseLines(lines)
	if err != nil {
		return content{}, err
	}
	asWritten, err := acl.Parser{}.ParseLines(lines)
	if err != nil {
		return content{}, err
	}
	return content{
		source: s, users: users, digest: digestOf(asWritten),
		empty:              users.Len() == 1 && users.Default().Unrestricted() && isOpen(users.Default()),
		repeatsRequirePass: slices.ContainsFunc(s.Lines, s.repeatsRequirePass),
	}, nil
}

func (s Source) repeatsRequirePass(l acl.Line) bool {
	return s.RequirePassHash != "" && len(l.Words) > 1 && l.Words[1] == acl.DefaultName && slices.Contains(l.Words, s.RequirePassHash)
}

// ValidateForNewNode reports what only a node with a new data directory refuses. Any other has been
// accepting its requirepass, and goes on doing so.
func (s Source) ValidateForNewNode() error {
	if s.Contradiction == "" {
		return nil
	}
	return fmt.Errorf("%s: the user default has another password than requirepass, which Redis would therefore refuse: "+
		"delete this line or requirepass, whichever is outdated", s.Contradiction)
}

func isOpen(u *acl.User) bool { return u.Enabled() && u.NoPassword() }

func (s Source) withoutRequirePass() []acl.Line {
	lines := slices.Clone(s.Lines)
	for i, l := range lines {
		if s.repeatsRequirePass(l) {
			lines[i].Words = slices.DeleteFunc(slices.Clone(l.Words), func(rule string) bool { return rule == s.RequirePassHash })
		}
	}
	return lines
}

// namesInLines returns the users that lines of the configuration name.
func (s Source) namesInLines() (names []string) {
	for _, l := range s.Lines {
		names = append(names, l.Words[1])
	}
	return names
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
			return nil, fmt.Errorf("%s:%d: it has a no-break space: write a plain space", file, l.Number)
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
