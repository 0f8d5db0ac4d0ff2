package simulate

import (
	"context"
	"flag"
	"fmt"
	"io"

	"github.com/peterbourgon/ff/v3/ffcli"

	"github.com/dynaring/dynaring/cmd/internal/cli"
	"github.com/dynaring/dynaring/cmd/internal/cli/simulate/balance"
)

// formats are how the comparison of placements may be printed.
var formats = map[string]func(io.Writer, []balance.Row) error{"table": balance.Table, "csv": balance.CSV, "svg": balance.SVG}

// Command compares the placements; no cluster is needed for that.
func Command(stdout io.Writer) *ffcli.Command {
	o := balance.Options{Nodes: 30, N: 3, Entries: 30 * 1024, Partitions: 1024, Zipf: 0.9, Rounds: 5}
	format := "table"
	fs := flag.NewFlagSet("dynaring ring simulate", flag.ContinueOnError)
	fs.Var((*cli.Number)(&o.Nodes), "nodes", "`NUMBER` of the cluster")
	fs.Var((*cli.Number)(&o.N), "n", "`NUMBER` replicas of each key; never more than --nodes")
	fs.Var((*cli.Number)(&o.Entries), "entries", "`NUMBER` the most that each node has to know: tokens, or partitions")
	fs.Var((*cli.Number)(&o.Partitions), "partitions", "`NUMBER` under placement fixed")
	fs.Float64Var(&o.Zipf, "zipf", o.Zipf, "`EXPONENT` of the skewed load: 0 is even")
	fs.Var((*cli.Number)(&o.Rounds), "rounds", "`NUMBER` rings and sets of keys that the figures are means of")
	fs.Uint64Var(&o.Seed, "seed", o.Seed, "`NUMBER` of the random generator: the same seed gives the same results")
	fs.StringVar(&format, "format", format, "`FORMAT` table, csv or svg")
	return &ffcli.Command{
		Name:       "simulate",
		ShortUsage: "dynaring ring simulate [--nodes 30] [--n 3] [--format svg > chart.svg]",
		ShortHelp:  "Compare placement strategies by load balance and data moved.",
		LongHelp:   "The columns of the table:\n\n" + balance.Legend,
		FlagSet:    fs,
		Exec: func(_ context.Context, args []string) error {
			if err := cli.NoArgs(args); err != nil {
				return err
			}
			write, ok := formats[format]
			if !ok {
				return fmt.Errorf("--format %q: use table, csv or svg", format)
			}
			o.N = min(o.N, max(o.Nodes, 1))
			if err := o.Validate(); err != nil {
				return err
			}
			return write(stdout, balance.Compare(o))
		},
	}
}
