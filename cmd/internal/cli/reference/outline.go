package reference

import (
	"flag"
	"regexp"
	"strings"

	"github.com/peterbourgon/ff/v3/ffcli"

	"github.com/dynaring/dynaring/cmd/internal/cli"
)

// command is what the templates know of a command.
type command struct {
	*ffcli.Command
	Path   string // as in "dynaring cluster status"
	Groups []group
}

// group is a heading of a command's help, and the flags under it.
type group struct {
	Title string
	Flags []option
}

// option is a flag.
type option struct {
	Name    string // with its dashes
	Arg     string // as in FILE; empty if it takes no value
	Help    string // on one line
	Default string
}

// listCommands returns a command and all below it, parents first.
func listCommands(c *ffcli.Command, path string) []command {
	all := []command{{Command: c, Path: path, Groups: readGroups(c)}}
	for _, sub := range c.Subcommands {
		all = append(all, listCommands(sub, path+" "+sub.Name)...)
	}
	return all
}

// flagSection matches a heading of cli.UsageText and the flags under it; flagHead matches one flag.
var (
	flagSection = regexp.MustCompile(`(?m)^(\S.*):\n(  -[-\w]+ .*(?:\n  .*)*)`)
	flagHead    = regexp.MustCompile(`(?m)^  (-[-\w]+) `)
)

// readGroups returns a command's flags as its --help arranges them. The order matters: a flag's
// text may speak of "each flag below".
func readGroups(c *ffcli.Command) (groups []group) {
	usage := cli.UsageText(c, nil)
	if c.UsageFunc != nil {
		usage = c.UsageFunc(c)
	}
	for _, section := range flagSection.FindAllStringSubmatch(usage, -1) {
		g := group{Title: section[1]}
		for _, head := range flagHead.FindAllStringSubmatch(section[2], -1) {
			if f := c.FlagSet.Lookup(strings.TrimLeft(head[1], "-")); f != nil {
				g.Flags = append(g.Flags, describeFlag(head[1], f))
			}
		}
		groups = append(groups, g)
	}
	return groups
}

func describeFlag(name string, f *flag.Flag) option {
	arg, help := flag.UnquoteUsage(f)
	o := option{Name: name, Arg: arg, Help: strings.Join(strings.Fields(strings.TrimPrefix(help, arg+" ")), " ")}
	if arg != "" || f.DefValue != "false" {
		o.Default = f.DefValue
	}
	return o
}

// Flags returns the flags of all groups.
func (c command) Flags() (flags []option) {
	for _, g := range c.Groups {
		flags = append(flags, g.Flags...)
	}
	return flags
}

var (
	// pathArgument matches the placeholders of paths in a usage line.
	pathArgument = regexp.MustCompile(`\b(FILE|DIR|FOLDER|SOURCE|TARGET)\b`)
	// Choices are spelled out as the placeholder (yes|no), or end the help ("…: a, b or c").
	choicesInUsage = regexp.MustCompile(`(?:^| )(\w+(?:\|\w+)+)$`)
	choicesInHelp  = regexp.MustCompile(`(?:^|: )(\w+(?:, \w+)+ or \w+)$`)
	choiceSpacer   = strings.NewReplacer("|", " ", ", ", " ", " or ", " ")
)

// findChoices returns the words that a pattern finds in a text, separated by spaces.
func findChoices(pattern *regexp.Regexp, text string) string {
	if found := pattern.FindStringSubmatch(text); found != nil {
		return choiceSpacer.Replace(found[1])
	}
	return ""
}

// TakesPath reports whether an argument of the command may be a path.
func (c command) TakesPath() bool { return pathArgument.MatchString(c.ShortUsage) }

// Choices returns the words that may follow the command, besides flags.
func (c command) Choices() string {
	if len(c.Subcommands) == 0 {
		return findChoices(choicesInUsage, c.ShortUsage)
	}
	var names []string
	for _, sub := range c.Subcommands {
		names = append(names, sub.Name)
	}
	return strings.Join(names, " ")
}

// TakesPath reports whether the flag's value may be a path.
func (o option) TakesPath() bool { return pathArgument.MatchString(o.Arg) }

// Choices returns the values that the flag takes, if they are few.
func (o option) Choices() string {
	if choices := findChoices(choicesInUsage, o.Arg); choices != "" {
		return choices
	}
	return findChoices(choicesInHelp, o.Help)
}
