package settings

import (
	"crypto/sha256"
	"flag"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/dynaring/dynaring/cmd/internal/node/config"
	"github.com/dynaring/dynaring/resp/acl"
	"github.com/dynaring/dynaring/resp/acl/userfile"
)

// UserFlag is the flag for a user line of a redis.conf. It is not called user, because the
// environment's DYNARING_USER is the user that other subcommands log in as.
const UserFlag = "acl-user"

// RescueFlag is the flag, and the line of a redis.conf, that ends a lock-out.
const RescueFlag = "rescue-password"

func registerUsers(fs *flag.FlagSet, c *config.Config) {
	s := &c.Users
	fs.StringVar(&c.RescuePassword, RescueFlag, "", "`PASSWORD` if you are locked out: the user \"rescue\" gets all\npermissions at this node")
	fs.StringVar(&s.File, "aclfile", "", "`FILE` an ACL file, as in Redis; applied at startup if it has changed")
	fs.Var((*userLines)(&s.Lines), UserFlag, "`RULES` an ACL user, instead of --aclfile, as in \"app on #HASH ~* +@all\"\n(may be repeated)")
}

// userLines is a flag that may be repeated. Each line of a value is a user's name and rules. Set
// accepts anything, because the error of a flag would quote the password.
type userLines []acl.Line

func (v *userLines) String() string {
	lines := make([]string, len(*v))
	for i, l := range *v {
		lines[i] = strings.Join(l.Words[1:], " ")
	}
	return strings.Join(lines, "\n")
}

func (v *userLines) Set(s string) error {
	for _, l := range acl.SplitLines("--"+UserFlag, s) {
		l.Number, l.Words = len(*v)+1, append([]string{"user"}, l.Words...)
		*v = append(*v, l)
	}
	return nil
}

// applyUsers takes the aclfile and the user lines of a redis.conf, unless a flag defines users.
func (c *redisConf) applyUsers(s *userfile.Source) {
	if l, ok := c.last[RescueFlag]; ok {
		c.setFlag(l, RescueFlag, l.value())
	}
	file := c.last["aclfile"]
	for _, flag := range []string{"aclfile", UserFlag} {
		if c.given[flag] {
			c.noteOverridden(file, flag)
		}
	}
	if c.given[UserFlag] {
		c.noteOverridden(c.last["user"], UserFlag)
		return
	}
	if path := file.value(); path != "" && !c.given["aclfile"] {
		if !filepath.IsAbs(path) { // Redis opens it after changing to its dir
			path = filepath.Join(c.last["dir"].value(), path)
		}
		c.setFlag(file, "aclfile", path)
	}
	if password := c.last["requirepass"].value(); password != "" {
		s.RequirePassHash = fmt.Sprintf("#%x", sha256.Sum256([]byte(password)))
	}
	if len(c.users) > 0 && !slices.ContainsFunc(c.users, func(l redisLine) bool { return !c.isGenerated(l) }) {
		c.noteOtherPassword(c.last["user"], s)
		return
	}
	for _, l := range c.users {
		s.Lines = append(s.Lines, acl.Line{File: l.file, Number: l.number, Words: append([]string{l.name}, l.words...)})
	}
}

var allPermissions = regexp.MustCompile(`^ on (nopass |(skip-)?sanitize-payload |#[0-9a-f]{64} |~\* |&\* |alldbs )*\+@all $`)

// isGenerated reports whether a user line only describes the default user with all permissions.
// Redis's CONFIG REWRITE appends such a line to every file. It repeats requirepass, perhaps an old
// one, and is ignored if it is the only user line.
func (c *redisConf) isGenerated(l redisLine) bool {
	rules := " " + strings.Join(l.words[1:], " ") + " "
	return l.words[0] == acl.DefaultName && allPermissions.MatchString(rules) &&
		(strings.Contains(rules, " nopass ") || c.last["requirepass"].value() != "")
}

// noteOtherPassword warns of a generated line that has a password besides requirepass.
func (c *redisConf) noteOtherPassword(l redisLine, s *userfile.Source) {
	if !slices.ContainsFunc(l.words, func(rule string) bool { return strings.HasPrefix(rule, "#") && rule != s.RequirePassHash }) {
		return
	}
	c.note("the line user default has no effect: its password is not that of requirepass, which holds")
	if !slices.Contains(l.words, s.RequirePassHash) {
		s.Contradiction = fmt.Sprintf("%s:%d", l.file, l.number)
	}
}
