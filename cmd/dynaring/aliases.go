package main

import (
	"cmp"
	"flag"
	"regexp"
	"slices"
	"strings"

	"github.com/peterbourgon/ff/v3/ffcli"

	"github.com/dynaring/dynaring/cmd/internal/cli"
	"github.com/dynaring/dynaring/cmd/internal/cli/settings"
)

// This file helps users who are used to the flags and commands of other programs.

// translateAliases translates arguments that other programs understand, such as --version, to ours.
func translateAliases(args []string) []string {
	switch {
	case len(args) == 0:
		return args
	case args[0] == "help":
		return append(slices.Clone(args[1:]), "--help")
	case args[0] == "--version" || args[0] == "-v":
		return append([]string{"version"}, args[1:]...)
	case len(args) > 1 && (args[0] == "serve" || args[0] == "check") && !strings.HasPrefix(args[1], "-"):
		return append([]string{args[0], "--config"}, args[1:]...) // as redis-server does
	case slices.Contains([]string{"cluster", "backup", "restore"}, args[0]):
		return translateURLFlag(args)
	}
	return args
}

// translateURLFlag replaces redis-cli's -u with -a. A flag of its own would also be a variable
// of the environment, and could then overrule the command line's -a.
func translateURLFlag(args []string) []string {
	args = slices.Clone(args)
	for i, arg := range args {
		if arg == "-u" && args[i-1] != "--pass" {
			args[i] = "-" + cli.AddrFlag
		}
	}
	return args
}

// takeFlagsAnywhere lists the commands whose flags may follow their other arguments.
var takeFlagsAnywhere = []string{"backup", "restore", "copy"}

// moveFlagsFirst reorders the arguments of such a command, because package flag stops at the
// first one that is not a flag.
func moveFlagsFirst(root *ffcli.Command, args []string) []string {
	i := slices.IndexFunc(root.Subcommands, func(c *ffcli.Command) bool { return len(args) > 0 && c.Name == args[0] })
	if i < 0 || !slices.Contains(takeFlagsAnywhere, args[0]) {
		return args
	}
	flags, others := []string{args[0]}, []string{"--"}
	for rest := args[1:]; len(rest) > 0; rest = rest[1:] {
		switch arg := rest[0]; {
		case arg == "--":
			return slices.Concat(flags, others, rest[1:])
		case arg == "-" || !strings.HasPrefix(arg, "-"):
			others = append(others, arg)
		case !takesValue(root.Subcommands[i].FlagSet, arg):
			flags = append(flags, arg)
		case len(rest) == 1:
			return append(flags, arg) // package flag says that the value is missing
		default:
			flags, rest = append(flags, arg, rest[1]), rest[1:]
		}
	}
	return slices.Concat(flags, others)
}

// takesValue reports whether the argument after a flag is its value.
func takesValue(fs *flag.FlagSet, arg string) bool {
	f := fs.Lookup(strings.TrimLeft(arg, "-")) // nil for --name=value
	if f == nil {
		return false
	}
	boolean, ok := f.Value.(interface{ IsBoolFlag() bool })
	return !ok || !boolean.IsBoolFlag()
}

// redisNames maps parameters of redis-server to our flags, where these have other names.
var redisNames = map[string]string{"port": "addr", "bind": "addr", "dir": "data-dir"}

var unknownFlag = regexp.MustCompile(`flag provided but not defined: -(\S+)`)

// flagAdvice returns what to add to an error about an unknown flag: which one may be meant.
func flagAdvice(root *ffcli.Command, args []string, err error) string {
	found := unknownFlag.FindStringSubmatch(err.Error())
	if found == nil {
		return ""
	}
	c := root
	for _, word := range args {
		i := slices.IndexFunc(c.Subcommands, func(sub *ffcli.Command) bool { return sub.Name == word })
		if i < 0 {
			break
		}
		c = c.Subcommands[i]
	}
	if meant := redisNames[found[1]]; meant != "" && c.FlagSet.Lookup(meant) != nil {
		return ": did you mean --" + meant + "?"
	}
	if advice := settings.RedisAdvice(found[1]); advice != "" && c.FlagSet.Lookup(settings.RedisConfigFlag) != nil {
		return ": " + advice
	}
	var flags []string
	c.FlagSet.VisitAll(func(f *flag.Flag) { flags = append(flags, f.Name) })
	return cmp.Or(cli.Suggest(found[1], flags, "--"), ": see "+c.FlagSet.Name()+" --help")
}
