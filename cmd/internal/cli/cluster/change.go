package cluster

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/peterbourgon/ff/v3"
	"github.com/peterbourgon/ff/v3/ffcli"

	"github.com/dynaring/dynaring/cmd/internal/cli"
)

// This file has the commands that change a cluster's members.

// errNotConfirmed is the error of a change without --yes.
var errNotConfirmed = errors.New("nothing was changed: add --yes to do it")

// membersCommands returns the commands leave, remove, replace and set.
func (a commands) membersCommands() []*ffcli.Command {
	var force, cancel bool
	var weight countFlag
	var zone string
	forced := func(fs *flag.FlagSet) {
		fs.BoolVar(&force, "force", false, "go ahead even if fewer than N nodes remain, writes may be lost,\nor a disk would be full")
	}
	leave := func(fs *flag.FlagSet) {
		forced(fs)
		fs.BoolVar(&cancel, "cancel", false, "cancel the leave, unless the node has handed over its data")
	}
	replace := func(fs *flag.FlagSet) {
		fs.BoolVar(&force, "force", false, "let NEW join even if its disk would be full")
		fs.BoolVar(&cancel, "cancel", false, "cancel the replacement, unless NEW has joined")
	}
	set := func(fs *flag.FlagSet) {
		fs.BoolVar(&force, "force", false, "go ahead even if a disk would be full")
		fs.Var(&weight, "weight", "`NUMBER` its share of the data, relative to the other nodes")
		fs.StringVar(&zone, "zone", "", "`NAME` its failure domain: replicas are kept in different zones")
	}
	return []*ffcli.Command{
		a.changeCommand(change{
			name: "leave", args: []string{"NAME"}, flags: leave, gone: true, cancel: &cancel,
			help: "Decommission a node: it hands over its data, and stops.",
		}),
		a.changeCommand(change{
			name: "remove", args: []string{"NAME"}, flags: forced,
			help: "Drop a dead node, and copy its keys from the other replicas.",
		}),
		a.changeCommand(change{
			name: "replace", args: []string{"OLD", "NEW"}, flags: replace, cancel: &cancel,
			help: "Replace a node: the new one takes over its slots when it joins.",
		}),
		a.changeCommand(change{
			name: "set", args: []string{"NAME"}, options: " [--weight NUMBER] [--zone NAME]", flags: set,
			help: "Change a node's weight or zone.",
		}),
	}
}

// change describes one of the commands that change the membership.
type change struct {
	name, help string
	args       []string
	options    string // at least one of these flags is needed
	flags      func(*flag.FlagSet)
	gone       bool  // the command waits until the node is not a member any more
	cancel     *bool // true: --cancel was given, and the last of args may be missing
}

func (a commands) changeCommand(c change) *ffcli.Command {
	var yes bool
	var wait time.Duration
	command, node := nodeCommand(c.name, strings.Join(c.args, " ")+c.options+" [-a HOST:PORT] --yes", c.help)
	fs := command.FlagSet
	fs.BoolVar(&yes, "yes", false, "do it")
	c.flags(fs)
	command.Options = readsEnvironmentItself
	if c.gone {
		fs.DurationVar(&wait, "wait", 24*time.Hour, "`DURATION` how long to wait for the node to stop; the leave\ncontinues after that")
	}
	command.Exec = func(ctx context.Context, args []string) error {
		words, names, err := c.words(fs, args)
		if err != nil {
			return err
		}
		t, err := node.Target()
		if err != nil {
			return err
		}
		client := t.Client(changeTimeout)
		defer client.Close()
		if !yes {
			if err := a.plan(ctx, client, words); err != nil {
				return t.Explain(err)
			}
			return errNotConfirmed
		}
		if err := client.Do(ctx, append([]any{"DCLUSTER"}, words...)...).Err(); err != nil {
			return t.Explain(err)
		}
		if c.gone && wait > 0 && !c.cancelled() {
			client.Close() // a node that leaves waits for its clients
			return a.awaitDeparture(ctx, t, names[0], time.Now().Add(wait))
		}
		fmt.Fprintln(a.Stdout, "done: "+c.next(names))
		return nil
	}
	return command
}

func (c change) usage() string { return "dynaring cluster " + c.name + " " + strings.Join(c.args, " ") }

// words returns the change as arguments of DCLUSTER, and the names of the nodes in it.
func (c change) words(fs *flag.FlagSet, args []string) (words []any, names []string, err error) {
	if err := readEnvironment(fs); err != nil {
		return nil, nil, err
	}
	if names, err = parseInterspersed(fs, args); err != nil {
		return nil, nil, err
	}
	replacesItself := c.cancelled() && c.name == "replace" // which cancels the replacement
	if replacesItself && len(names) == 1 {
		names = append(names, names[0])
	}
	if replacesItself && (len(names) != 2 || names[0] != names[1]) {
		old := "OLD"
		if len(names) > 0 {
			old = names[0]
		}
		return nil, nil, fmt.Errorf("with --cancel, name only the node that stays: dynaring cluster %s %s --cancel", c.name, old)
	}
	if len(names) != len(c.args) {
		return nil, nil, fmt.Errorf("name the node: %s", c.usage())
	}
	words = append(words, strings.ToUpper(c.name))
	for _, n := range names {
		words = append(words, n)
	}
	options := optionWords(fs)
	if c.cancelled() && !replacesItself {
		options = []any{"CANCEL"}
	}
	if c.options != "" && (len(options) == 0 || slices.Equal(options, []any{"FORCE"})) {
		return nil, nil, fmt.Errorf("say what to change: %s%s", c.usage(), c.options)
	}
	return append(words, options...), names, nil
}

// readsEnvironmentItself are the options of a command that calls readEnvironment. They change nothing, but
// cli.RejectUnknownVariables skips a command without options.
var readsEnvironmentItself = []ff.Option{ff.WithIgnoreUndefined(false)}

// readEnvironment sets the flags that were not given from their variables, but for --weight and --zone. In
// a node's container, those variables are that node's own settings, and must neither become another member's nor narrow a check.
func readEnvironment(fs *flag.FlagSet) error {
	skip := map[string]bool{"weight": true, "zone": true}
	fs.Visit(func(f *flag.Flag) { skip[f.Name] = true })
	rest := flag.NewFlagSet(fs.Name(), flag.ContinueOnError)
	fs.VisitAll(func(f *flag.Flag) {
		if !skip[f.Name] {
			rest.Func(f.Name, "", func(value string) error { return fs.Set(f.Name, value) })
		}
	})
	return ff.Parse(rest, nil, ff.WithEnvVarPrefix(cli.EnvPrefix))
}

func (c change) cancelled() bool { return c.cancel != nil && *c.cancel }

// next returns what the operator should expect, or do, after the change.
func (c change) next(names []string) string {
	switch {
	case c.cancelled() && c.name == "leave":
		return names[0] + " stays, and takes back what it has handed over, see dynaring cluster status"
	case c.cancelled():
		return names[0] + " stays, and its replacement is cancelled"
	case c.name == "replace":
		return fmt.Sprintf("now start %s with --join, and it takes the place of %s, with that node's weight and zone", names[1], names[0])
	}
	return "data moves in the background, see dynaring cluster status"
}

// countFlag is a flag for a number from 1, such as a weight; 0: not given.
type countFlag int

func (v *countFlag) String() string {
	if *v == 0 {
		return ""
	}
	return strconv.Itoa(int(*v))
}

func (v *countFlag) Set(s string) error {
	n, err := strconv.Atoi(strings.TrimSpace(s))
	if err != nil || n < 1 {
		return errors.New("write a whole number, 1 or more")
	}
	*v = countFlag(n)
	return nil
}
