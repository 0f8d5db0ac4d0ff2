package main

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"regexp"
	"runtime"
	"strings"

	"github.com/peterbourgon/ff/v3/ffcli"
)

func main() {
	// The main goroutine keeps its thread: the children of `local` ask the
	// kernel to die with the thread that started them.
	runtime.LockOSThread()
	os.Exit(run(context.Background(), os.Args[1:], os.Stdout, os.Stderr))
}

// app is one run of the command.
type app struct {
	stdout, stderr io.Writer
	args           []string // its command line
}

// run is the whole command: it returns the exit code.
func run(ctx context.Context, args []string, stdout, stderr io.Writer) int {
	args = usual(args)
	a := app{stdout: stdout, stderr: stderr, args: args}
	var usage bytes.Buffer
	root := a.root(&usage)
	err := root.ParseAndRun(ctx, args)
	switch {
	case err == nil:
		return 0
	case errors.Is(err, flag.ErrHelp):
		fmt.Fprint(stdout, usage.String())
		return 0
	}
	var v verdict
	if errors.As(err, &v) {
		return int(v)
	}
	fmt.Fprintln(stderr, "dynaring: "+explain(err)+flagAdvice(root, args, err))
	return 1
}

// wordings replace texts of the flag libraries about bad values. The better text begins with
// the flag, variable or line as the user wrote it. The last ones replace errors of nodes, and
// say which flag helps.
var wordings = []struct {
	said   *regexp.Regexp
	better string
}{
	{regexp.MustCompile(`invalid value ("(?s:.*)") for flag -([\w-]+): `), "--$2 $1: "},
	{regexp.MustCompile(`error setting flag "[\w-]+" from environment variable "(\w+)": `), "$1: "},
	{regexp.MustCompile(`error setting flag "([\w-]+)" from config file: `), "$1: "},
	{regexp.MustCompile(`config file flag (".*") not defined in flag set`), "there is no flag $1"},
	{regexp.MustCompile(`^open (.*): no such file or directory$`), "there is no file $1"},
	{regexp.MustCompile(`^open (.*): permission denied$`), "this user may not read $1: start as its owner, or as root"},
	{regexp.MustCompile(`NOAUTH Authentication required\.?`), "a password is needed: give it as DYNARING_PASS, or with --pass"},
	{regexp.MustCompile(`(?i)ERR unknown command '?DCLUSTER.*`), "this is no node of dynaring: name one with -a HOST:PORT"},
	{regexp.MustCompile(`: (EOF|redis: can't parse .*|read: connection reset by peer)$`), ": no answer to a client: is this the port of a node's --addr?"},
	{regexp.MustCompile(`^` + regexp.QuoteMeta(defaultNode) + `: .*connection refused$`),
		"nobody answers at " + defaultNode + ", which is asked unless -a HOST:PORT names another node"},
	{regexp.MustCompile(`^(\S+): dial tcp \S+: connect: connection refused$`),
		"$1: connection refused: no node runs there; ask another one with -a HOST:PORT"},
	{regexp.MustCompile(`^(\S+:\d+): (?:(?:dial|read|write) tcp .*: )?(?:connect: )?(i/o timeout|context deadline exceeded|no route to host|network is unreachable)$`),
		"$1: no answer ($2): the node may be frozen, its machine down, or the network cut; ask another one with -a HOST:PORT"},
}

// explain returns the text of an error for a person at a terminal. Every line of a joined
// error is on its own, and prefixes of the flag libraries are left out.
func explain(err error) string {
	text := err.Error()
	for _, noise := range []string{"error parsing commandline arguments: ", "error parsing environment variables: "} {
		text = strings.TrimPrefix(text, noise)
	}
	text = strings.Replace(text, "flag provided but not defined: -", "there is no flag --", 1)
	for _, w := range wordings {
		text = w.said.ReplaceAllString(text, w.better)
	}
	if lines := strings.Split(text, "\n"); len(lines) > 1 {
		return "several things are wrong:\n  " + strings.Join(lines, "\n  ")
	}
	return text
}

func (a app) root(usage io.Writer) *ffcli.Command {
	root := a.group("dynaring", "Amazon's Dynamo as a server that any Redis client can use.",
		a.serveCommand(), a.localCommand(), a.clusterCommand(),
		a.group("dynaring ring", "Compare ways to share the ring out.", a.simulateCommand()), a.forkCommand(), a.versionCommand())
	prepare(root, usage)
	demandKnownVariables(root)
	return root
}

// group returns a command that only holds others. path is its name after those above it.
func (a app) group(path, help string, subs ...*ffcli.Command) *ffcli.Command {
	words := strings.Fields(path)
	return &ffcli.Command{
		Name:        words[len(words)-1],
		ShortUsage:  path + " COMMAND [flags]",
		ShortHelp:   help,
		FlagSet:     flag.NewFlagSet(path, flag.ContinueOnError),
		Subcommands: subs,
		Exec: func(_ context.Context, args []string) error {
			if len(args) > 0 {
				return fmt.Errorf("there is no command %q here: see %s --help", args[0], path)
			}
			return flag.ErrHelp
		},
	}
}

// prepare makes the command and those below it print their usage to w, and
// leave errors to the caller.
func prepare(c *ffcli.Command, w io.Writer) {
	c.FlagSet.SetOutput(w)
	if c.UsageFunc == nil {
		c.UsageFunc = func(c *ffcli.Command) string { return usageText(c, nil) }
	}
	for _, sub := range c.Subcommands {
		prepare(sub, w)
	}
}

// noArgs refuses what is left of a command line after its flags.
func noArgs(args []string) error {
	if len(args) > 0 {
		return fmt.Errorf("%q is not understood: flags start with --, and nothing else is expected", args[0])
	}
	return nil
}
