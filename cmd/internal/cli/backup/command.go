package backup

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os/signal"
	"regexp"
	"slices"
	"strconv"
	"syscall"

	"github.com/peterbourgon/ff/v3"
	"github.com/peterbourgon/ff/v3/ffcli"

	"github.com/dynaring/dynaring/cmd/internal/cli"
	"github.com/dynaring/dynaring/cmd/internal/cli/connect"
	"github.com/dynaring/dynaring/resp/backup/destination"
	"github.com/dynaring/dynaring/resp/rdbsync"
	"github.com/dynaring/dynaring/storage/rdb/rdbfile"
)

// standardStream is the target that stands for standard output, or for standard input.
const standardStream = "-"

const help = `The cluster keeps serving. The backup is an RDB file, which dynaring restore and
redis-server load. It gets its name only once it is complete. TARGET is one of:

  FILE                   replaced if it exists; gzipped if it ends in .gz
  FOLDER/                a new file, named after the cluster and the time
  s3://BUCKET/PREFIX     the same in S3; one object if it ends in .rdb or .gz
  -                      standard output

  dynaring backup backups/ -a 127.0.0.1:7001            make a backup
  dynaring backup backups/ -a 127.0.0.1:7001 --verify   make one, and read it back
  dynaring backup backups/ --verify-only                only read the newest back

The exit code is 0 if all that was asked for is done, 3 if the backup is partial,
and 1 otherwise.`

var (
	errNoTarget = errors.New("name one file, folder, s3://BUCKET/PREFIX, or - for standard output: " +
		"dynaring backup backups/ -a HOST:PORT")
	errAmbiguousVerify = errors.New("--verify without -a on the command line has two meanings, so nothing was done: " +
		"add -a HOST:PORT to make a new backup and verify it, or say --verify-only to verify an existing one")
	errInterrupted = errors.New("interrupted by a signal")
)

// command holds the flags.
type command struct {
	cli.Output
	node         connect.Flags
	s3           destination.S3Options
	verify, gzip bool
	verifyOnly   bool
	file         rdbsync.Options
}

// Command returns `dynaring backup`. commandLine is the program's arguments.
func Command(out cli.Output, commandLine []string) *ffcli.Command {
	c := &command{Output: out}
	fs := flag.NewFlagSet("dynaring backup", flag.ContinueOnError)
	c.node.Register(fs)
	c.s3.Register(fs)
	fs.BoolVar(&c.verify, "verify", false, "make a backup, and read it back; it needs -a")
	fs.BoolVar(&c.verifyOnly, "verify-only", false, "read an existing backup and make none, whatever -a or DYNARING_A say")
	fs.BoolVar(&c.gzip, "gzip", false, "gzip the new file in a folder or prefix")
	fs.BoolVar(&c.file.Partial, "partial", false, "if some slots have no read quorum, save what is left, marked as partial")
	fs.Func("rdb-version", "`NUMBER` 10, which Valkey and Redis 7.0 load without the expiries of hash fields,\nor 12 (default: 12 if a field expires, and otherwise 10)", c.setRDBVersion)
	groups := []cli.FlagGroup{{Title: "Backup", Flags: []string{"verify", "verify-only", "gzip", "partial", "rdb-version"}}, connect.Group, {Title: "S3", Flags: destination.S3Flags}}
	return &ffcli.Command{
		Name: "backup", ShortUsage: "dynaring backup TARGET [-a HOST:PORT] [--verify | --verify-only]",
		ShortHelp: "Save a cluster to a file, a folder or S3, or verify a backup.", LongHelp: help,
		FlagSet: fs, Options: []ff.Option{ff.WithEnvVarPrefix(cli.EnvPrefix)},
		UsageFunc: func(c *ffcli.Command) string { return cli.UsageText(c, groups) },
		Exec: func(ctx context.Context, args []string) error {
			switch {
			case len(args) == 0:
				return errNoTarget
			case len(args) > 1:
				return fmt.Errorf("unexpected argument %q: %w", args[1], errNoTarget)
			}
			ctx, stop := untilSignal(ctx)
			defer stop()
			switch {
			case c.verifyOnly:
				return c.verifyExisting(ctx, args[0])
			case c.verify && !slices.ContainsFunc(commandLine, nodeFlag.MatchString):
				// One guess would replace the file that was to be verified, the other make no backup.
				return errAmbiguousVerify
			}
			return c.makeBackup(ctx, args[0])
		},
	}
}

func (c *command) setRDBVersion(text string) error {
	c.file.Version, _ = strconv.Atoi(text)
	return rdbfile.CheckVersion(c.file.Version)
}

var nodeFlag = regexp.MustCompile(`^--?` + cli.AddrFlag + `($|=)`)

// untilSignal is [cli.UntilSignal] that also ends when the terminal is closed, except under nohup.
func untilSignal(ctx context.Context) (_ context.Context, stop func()) {
	ctx, stopSignals := cli.UntilSignal(ctx, func(string) {})
	if signal.Ignored(syscall.SIGHUP) {
		return ctx, stopSignals
	}
	ctx, stopHangups := signal.NotifyContext(ctx, syscall.SIGHUP)
	return ctx, func() { stopHangups(); stopSignals() }
}

// failure returns the error that ends the command. After a signal, err is only its consequence.
func failure(ctx context.Context, outcome string, err error) error {
	if ctx.Err() != nil {
		err = errInterrupted
	}
	return fmt.Errorf("%s: %w", outcome, err)
}
