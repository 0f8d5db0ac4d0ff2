package dbcopy

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"net"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/peterbourgon/ff/v3"
	"github.com/peterbourgon/ff/v3/ffcli"

	"github.com/dynaring/dynaring/cmd/internal/cli"
	"github.com/dynaring/dynaring/cmd/internal/cli/connect"
	"github.com/dynaring/dynaring/cmd/internal/cli/loader"
)

const (
	fromSide connect.Side = "from"
	toSide   connect.Side = "to"
)

const longHelp = `
FROM and TO are Redis, Valkey or dynaring, a cluster by any of its nodes: HOST:PORT, the path
of a Unix socket, or redis[s]://[USER:PASSWORD@]HOST[:PORT]. FROM may also be a replica, or
Kvrocks. Each database is copied to the one with the same number.

To move without stopping: run it with --follow, stop the writers, wait for EQUAL, press Ctrl-C,
and start the writers on TO. The exit code is 0 only if TO had caught up.

Each flag can be in the environment: --from-pass as DYNARING_FROM_PASS.`

// options are the values of the flags.
type options struct {
	from, to           connect.Flags
	databases          loader.Databases
	follow, replace    bool
	verify, verifyOnly bool
	method, spoolDir   string
}

// Command returns `dynaring copy`.
func Command(out cli.Output) *ffcli.Command {
	var o options
	fs := flag.NewFlagSet("dynaring copy", flag.ContinueOnError)
	fromSide.Register(fs, &o.from)
	toSide.Register(fs, &o.to)
	fs.BoolVar(&o.follow, "follow", false, "go on copying changes until Ctrl-C; TO must be empty, or hold an\nearlier run from the same source")
	fs.BoolVar(&o.verify, "verify", false, "compare the types, values and expiries of all keys: after the copy,\nor while following")
	fs.BoolVar(&o.verifyOnly, "verify-only", false, "compare, and copy nothing")
	fs.BoolVar(&o.replace, "replace", false, "overwrite keys that TO has already; with --follow, go on although TO\nmay be in use, or FROM has lost its keys")
	fs.Func("db", "`NUMBERS` only these databases, as in 0,2, and no function libraries", o.databases.Add)
	fs.StringVar(&o.method, "method", methodAuto, "`NAME` psync (as a replica), scan, or auto: psync where it works")
	fs.StringVar(&o.spoolDir, "spool-dir", os.TempDir(), "`DIR` where psync spools the snapshot and pending writes")
	return &ffcli.Command{
		Name: "copy", ShortUsage: "dynaring copy FROM TO [--follow] [--verify] [flags]",
		ShortHelp: "Copy a live database from Redis or Valkey, or back.", LongHelp: longHelp,
		FlagSet: fs, Options: []ff.Option{ff.WithEnvVarPrefix(cli.EnvPrefix)},
		UsageFunc: func(c *ffcli.Command) string {
			return cli.UsageText(c, []cli.FlagGroup{fromSide.Group(), toSide.Group()})
		},
		Exec: func(ctx context.Context, args []string) error {
			if err := o.takeArguments(args); err != nil {
				return err
			}
			return run(ctx, o, out)
		},
	}
}

// oneDatabase matches a URL that names a database other than 0.
var oneDatabase = regexp.MustCompile(`://.*/0*[1-9]\d*$`)

// takeArguments never quotes an argument, which may hold a password.
func (o *options) takeArguments(args []string) error {
	switch {
	case len(args) != 2:
		return errors.New("name the source and the target: dynaring copy 127.0.0.1:6379 127.0.0.1:7001")
	case slices.ContainsFunc(args, oneDatabase.MatchString):
		return errors.New("leave the database out of the URL, and choose it with --db: it is copied to the one with the same number")
	case !slices.Contains([]string{methodAuto, methodPSYNC, methodScan}, o.method):
		return fmt.Errorf("--method %q: write auto, psync or scan", o.method)
	case o.verifyOnly && (o.follow || o.replace):
		return errors.New("--verify-only copies nothing: with --follow or --replace, write --verify")
	case slices.ContainsFunc(args, isSnapshotFile):
		return errors.New("copy works between servers: for a file, use dynaring restore or dynaring backup")
	}
	o.from.Node, o.to.Node = withLocalHost(args[0]), withLocalHost(args[1])
	return nil
}

func isSnapshotFile(arg string) bool {
	return strings.HasSuffix(arg, ".rdb") || strings.HasSuffix(arg, ".rdb.gz")
}

// withLocalHost completes ":6379", so that TLS has a name to check and messages have one to show.
func withLocalHost(arg string) string {
	if host, port, err := net.SplitHostPort(arg); err == nil && host == "" {
		return net.JoinHostPort("127.0.0.1", port)
	}
	return arg
}
