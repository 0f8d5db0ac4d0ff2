package cli

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"github.com/peterbourgon/ff/v3/ffcli"
)

// AddrFlag is -a, as in other tools that talk to a server.
const AddrFlag = "a"

// Output is where a command prints.
type Output struct{ Stdout, Stderr io.Writer }

// ExitCode is an error that ends the program with this exit code. The command has printed its
// message already.
type ExitCode int

// ExitPartial says that a command has done its work on a backup that lacks slots.
const ExitPartial ExitCode = 3

func (c ExitCode) Error() string { return "exit code " + strconv.Itoa(int(c)) }

// Group returns a command that only holds subcommands. path is its full name, as in "dynaring
// cluster".
func Group(path, help string, subs ...*ffcli.Command) *ffcli.Command {
	words := strings.Fields(path)
	return &ffcli.Command{
		Name:        words[len(words)-1],
		ShortUsage:  path + " COMMAND [flags]",
		ShortHelp:   help,
		FlagSet:     flag.NewFlagSet(path, flag.ContinueOnError),
		Subcommands: subs,
		Exec: func(_ context.Context, args []string) error {
			if len(args) > 0 {
				return unknownCommand(path, args[0], subs)
			}
			return flag.ErrHelp
		},
	}
}

// unknownCommand returns the error for a name that is none of a group's commands. It suggests the
// commands of that name one level down.
func unknownCommand(path, name string, subs []*ffcli.Command) error {
	var meant []string
	for _, sub := range subs {
		if slices.ContainsFunc(sub.Subcommands, func(c *ffcli.Command) bool { return c.Name == name }) {
			meant = append(meant, path+" "+sub.Name+" "+name)
		}
	}
	if len(meant) > 0 {
		return fmt.Errorf("there is no command %q here: try %s", name, strings.Join(meant, " or "))
	}
	return fmt.Errorf("there is no command %q here: see %s --help", name, path)
}

// Prepare makes the command and its subcommands print their usage to w, and leave errors to the
// caller.
func Prepare(c *ffcli.Command, w io.Writer) {
	c.FlagSet.SetOutput(w)
	if c.UsageFunc == nil {
		c.UsageFunc = func(c *ffcli.Command) string { return UsageText(c, nil) }
	}
	for _, sub := range c.Subcommands {
		Prepare(sub, w)
	}
}

// NoArgs refuses positional arguments.
func NoArgs(args []string) error {
	if len(args) > 0 {
		return fmt.Errorf("%q is not understood: flags start with --, and nothing else is expected", args[0])
	}
	return nil
}

// ShellQuote quotes a word for a shell, if it needs that.
func ShellQuote(word string) string {
	special := func(r rune) bool {
		return !unicode.IsLetter(r) && !unicode.IsDigit(r) && !strings.ContainsRune("_-./:,=", r)
	}
	if word != "" && strings.IndexFunc(word, special) < 0 {
		return word
	}
	return "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
}

// Number is a flag of a whole number.
type Number int

func (v *Number) String() string { return strconv.Itoa(int(*v)) }

func (v *Number) Set(s string) error {
	n, err := strconv.Atoi(strings.TrimSpace(s))
	if err != nil {
		return errors.New("write a whole number")
	}
	*v = Number(n)
	return nil
}
