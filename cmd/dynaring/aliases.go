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
	case len(args) > 1 && args[0] == "serve" && !strings.HasPrefix(args[1], "-"):
		return append([]string{"serve", "--config"}, args[1:]...) // as redis-server does
	case args[0] == "cluster":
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
