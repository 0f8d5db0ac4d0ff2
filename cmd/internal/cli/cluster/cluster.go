package cluster

import (
	"context"
	"flag"
	"fmt"
	"time"

	"github.com/peterbourgon/ff/v3"
	"github.com/peterbourgon/ff/v3/ffcli"
	"github.com/redis/go-redis/v9"

	"github.com/dynaring/dynaring/cmd/internal/cli"
)

// adminTimeout bounds a request to a node.
const adminTimeout = 5 * time.Second

// target is the node that an admin command talks to.
type target struct {
	addr string
	pass string
}

// withAddr prefixes an error with the node's address; nil stays nil.
func (t *target) withAddr(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s: %w", t.addr, err)
}

// changeCommandLine returns a command line, for the operator to copy, that makes a membership
// change through the node at addr.
func changeCommandLine(addr, words string) string {
	if addr != "" && addr != cli.DefaultNode {
		words += " -" + cli.AddrFlag + " " + addr
	}
	return "dynaring cluster " + words + " --yes"
}

// discardLogger drops the client library's own log output.
type discardLogger struct{}

func (discardLogger) Printf(context.Context, string, ...any) {}

// dial returns a connection to one node. It connects when it is used.
func dial(addr, pass string) *redis.Client { return dialFor(addr, pass, adminTimeout) }

// dialFor is dial with another timeout for replies.
func dialFor(addr, pass string, timeout time.Duration) *redis.Client {
	redis.SetLogger(discardLogger{})
	return redis.NewClient(&redis.Options{
		Addr:            addr,
		Password:        pass,
		Protocol:        2,
		DisableIdentity: true,
		MaxRetries:      -1,
		DialerRetries:   1,
		PoolSize:        1,
		DialTimeout:     adminTimeout,
		ReadTimeout:     timeout,
	})
}

// commands makes the subcommands.
type commands cli.Output

// Command returns `dynaring cluster`.
func Command(out cli.Output) *ffcli.Command {
	a := commands(out)
	return cli.Group("dynaring cluster", "Found a cluster, ask it about itself, and change its members.", append(a.membersCommands(),
		a.initCommand(),
		a.statusCommand(),
		a.planCommand(),
		a.settledCommand(),
		a.historyCommand(),
	)...)
}

// nodeCommand returns a command of `dynaring cluster` that talks to a node, without its Exec,
// and the node that its flags name. usage is what follows the command's name.
func nodeCommand(name, usage, help string) (*ffcli.Command, *target) {
	var t target
	path := "dynaring cluster " + name
	fs := flag.NewFlagSet(path, flag.ContinueOnError)
	fs.StringVar(&t.addr, cli.AddrFlag, cli.DefaultNode, "`HOST:PORT` any node, by its address for Redis clients")
	fs.StringVar(&t.pass, "pass", "", "`PASSWORD` where the node has one; better as DYNARING_PASS, unseen")
	return &ffcli.Command{
		Name: name, ShortUsage: path + " " + usage, ShortHelp: help,
		FlagSet: fs, Options: []ff.Option{ff.WithEnvVarPrefix(cli.EnvPrefix)},
	}, &t
}
