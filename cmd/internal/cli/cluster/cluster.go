package cluster

import (
	"context"
	"flag"
	"slices"
	"time"

	"github.com/peterbourgon/ff/v3"
	"github.com/peterbourgon/ff/v3/ffcli"

	"github.com/dynaring/dynaring/cmd/internal/cli"
	"github.com/dynaring/dynaring/cmd/internal/cli/connect"
)

// adminTimeout bounds a request to a node.
const adminTimeout = 5 * time.Second

// changeTimeout bounds a change of members, or its plan. For these the node replays the whole membership history, and
// it makes the change even if nobody waits for the reply.
const changeTimeout = 30 * time.Second

// commands makes the subcommands.
type commands cli.Output

// Command returns `dynaring cluster`.
func Command(out cli.Output) *ffcli.Command {
	a := commands(out)
	group := cli.Group("dynaring cluster", "Create a cluster, show its status, and change its members.", slices.Concat(
		[]*ffcli.Command{a.initCommand(), a.statusCommand(), a.preflightCommand(), a.settledCommand(), a.historyCommand(), a.planCommand()},
		a.membersCommands(),
		[]*ffcli.Command{a.scaleDownCommand(), a.siteCommand()},
	)...)
	group.LongHelp = "To add a node, start it with `dynaring serve --join` and the gossip address of a member."
	return group
}

// nodeCommand returns a command of `dynaring cluster` that talks to a node, without its Exec,
// and its connection flags. usage is what follows the command's name.
func nodeCommand(name, usage, help string) (*ffcli.Command, *connect.Flags) {
	var node connect.Flags
	path := "dynaring cluster " + name
	fs := flag.NewFlagSet(path, flag.ContinueOnError)
	node.Register(fs)
	return &ffcli.Command{
		Name: name, ShortUsage: path + " " + usage, ShortHelp: help,
		FlagSet: fs, Options: []ff.Option{ff.WithEnvVarPrefix(cli.EnvPrefix)},
		UsageFunc: func(c *ffcli.Command) string { return cli.UsageText(c, []cli.FlagGroup{connect.Group}) },
	}, &node
}

// withTarget returns the Exec of a command that takes only flags.
func withTarget(node *connect.Flags, exec func(context.Context, connect.Target) error) func(context.Context, []string) error {
	return func(ctx context.Context, args []string) error {
		if err := cli.NoArgs(args); err != nil {
			return err
		}
		t, err := node.Target()
		if err != nil {
			return err
		}
		return exec(ctx, t)
	}
}
