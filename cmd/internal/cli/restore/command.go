package restore

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"slices"

	"github.com/peterbourgon/ff/v3"
	"github.com/peterbourgon/ff/v3/ffcli"

	"github.com/dynaring/dynaring/cmd/internal/cli"
	"github.com/dynaring/dynaring/cmd/internal/cli/connect"
	copyjob "github.com/dynaring/dynaring/cmd/internal/cli/dbcopy/job"
	"github.com/dynaring/dynaring/cmd/internal/cli/loader"
	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/resp/backup/destination"
)

const help = `The cluster may have any size, and keeps serving. SOURCE is one of:

  FILE                   a backup, or a dump.rdb of Redis or Valkey; gzipped or not
  FOLDER/                the newest backup in it
  s3://BUCKET/PREFIX     the same in S3; one object if it ends in .rdb or .gz
  -                      standard input
  appendonlydir/         an append-only directory or .aof file; needs an empty cluster

  dynaring restore dump.rdb -a 127.0.0.1:7001
  dynaring restore backups/ -a 127.0.0.1:7001 --match 'user:*' --dry-run
  dynaring restore backups/FILE -a 127.0.0.1:7001 --match 'cart:*' --merge

Keys that are equal are skipped, so an interrupted restore can be run again.
The exit code is 0 if everything selected is restored, 3 if that came from a
partial backup, and 1 otherwise. Ctrl-C waits for the writes under way; another
one, a second or more later, exits at once with 130.`

var errNoSource = errors.New("name one file, folder, s3://BUCKET/PREFIX, or - for standard input: " +
	"dynaring restore dump.rdb -a HOST:PORT")

var errMergeAndReplace = errors.New("--merge keeps the values that the cluster has, and --replace overwrites them: choose one")

// options are the values of the flags.
type options struct {
	node             connect.Flags
	nodeIsNamed      bool // by -a, and not by its default
	s3               destination.S3Options
	filter           filter
	replace, merge   bool
	dryRun           bool
	functions, users bool
	partial          bool
}

// Command returns `dynaring restore`.
func Command(out cli.Output) *ffcli.Command {
	var o options
	fs := flag.NewFlagSet("dynaring restore", flag.ContinueOnError)
	o.node.Register(fs)
	o.s3.Register(fs)
	fs.Func("db", "`NUMBERS` only these databases, as in 0,2", o.filter.databases.Add)
	fs.Func("match", "`PATTERN` only keys that match, as in KEYS (may be repeated)", o.filter.addPattern)
	fs.BoolVar(&o.replace, "replace", false, "overwrite keys, functions and users that differ")
	fs.BoolVar(&o.merge, "merge", false, "add the values of strings that differ as further siblings")
	fs.BoolVar(&o.dryRun, "dry-run", false, "say what would happen, and write nothing")
	fs.BoolVar(&o.functions, "functions", false, "restore functions in spite of --db or --match")
	fs.BoolVar(&o.users, "users", false, "restore the users too, after the keys")
	fs.BoolVar(&o.partial, "partial", false, "accept a partial backup, which may lack keys")
	groups := []cli.FlagGroup{
		{Title: "Restore", Flags: []string{"db", "match", "replace", "merge", "dry-run", "functions", "users", "partial"}},
		connect.Group, {Title: "S3", Flags: destination.S3Flags},
	}
	return &ffcli.Command{
		Name: "restore", ShortUsage: "dynaring restore SOURCE [-a HOST:PORT] [flags]",
		ShortHelp: "Load a backup, or the files of Redis or Valkey, into a cluster.", LongHelp: help,
		FlagSet: fs, Options: []ff.Option{ff.WithEnvVarPrefix(cli.EnvPrefix)},
		UsageFunc: func(c *ffcli.Command) string { return cli.UsageText(c, groups) },
		Exec: func(ctx context.Context, args []string) error {
			switch {
			case len(args) == 0:
				return errNoSource
			case len(args) > 1:
				return fmt.Errorf("unexpected argument %q: %w", args[1], errNoSource)
			case o.merge && o.replace:
				return errMergeAndReplace
			}
			fs.Visit(func(f *flag.Flag) { o.nodeIsNamed = o.nodeIsNamed || f.Name == cli.AddrFlag })
			return run(ctx, o, args[0], out.Stderr)
		},
	}
}

// filter selects keys. An empty list selects all but the bookkeeping of `dynaring copy`, whose
// checkpoints are true only of the server that they were written to.
type filter struct {
	databases loader.Databases
	patterns  [][]byte
}

func (f *filter) addPattern(pattern string) error {
	f.patterns = append(f.patterns, []byte(pattern))
	return nil
}

func (f *filter) isSet() bool { return f.databases != nil || f.patterns != nil }

func (f *filter) selects(db int, key []byte) bool {
	matches := func(pattern []byte) bool { return command.Glob(pattern, key) }
	return !copyjob.IsBookkeeping(key) &&
		f.databases.Include(db) &&
		(f.patterns == nil || slices.ContainsFunc(f.patterns, matches))
}
