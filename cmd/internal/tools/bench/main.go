package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"regexp"
	"strings"
	"syscall"
	"time"

	"github.com/redis/go-redis/v9/logging"

	"github.com/dynaring/dynaring/cmd/internal/tools/bench/load"
	"github.com/dynaring/dynaring/cmd/internal/tools/bench/measure"
)

const (
	defaultClients = 50
	defaultPort    = 7500
)

var defaultData = measure.DataSet{Times: 10, ValueSize: 1 << 10}

func main() {
	logging.Disable() // refused connections are expected while servers start
	m, o, err := parseFlags(flag.CommandLine, os.Args[1:])
	if err == nil {
		err = run(m, o)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "bench:", err)
		os.Exit(1)
	}
}

// parseFlags returns the measurement that is chosen, and its options.
func parseFlags(flags *flag.FlagSet, args []string) (m measurement, o measure.Options, err error) {
	flags.StringVar(&o.Binary, "binary", "bin/dynaring", "the dynaring binary to measure")
	flags.Func("beside", "another dynaring `binary`, which comparisons add as a system; may be repeated, or a list with commas", func(s string) error {
		o.Beside = append(o.Beside, strings.Split(s, ",")...)
		return nil
	})
	flags.Func("loads", "compare only these `loads`, as in SET,GET/16", func(s string) error {
		o.Loads = strings.Split(s, ",")
		return nil
	})
	flags.Func("rows", "with -requests or -regress: only the requests whose names match this regular `expression`", func(s string) (err error) {
		o.Rows, err = regexp.Compile(s)
		return err
	})
	flags.DurationVar(&o.Within, "within", 0, "with -requests: shorten the turns so that the run ends within this time")
	flags.StringVar(&o.Only, "only", "", "measure only the systems or cases whose name contains this; ratios are to the first system")
	flags.IntVar(&o.Rounds, "rounds", 0, "rounds; figures are medians over them (default: the measurement's own)")
	seconds := flags.Float64("seconds", 0, "length of one turn (default: the measurement's own)")
	flags.IntVar(&o.Clients, "clients", defaultClients, "connections of the load")
	flags.IntVar(&o.Members, "nodes", 0, "a comparison gives dynaring so many nodes, from 3 to 9 (default 3, and with -requests also 5)")
	flags.BoolVar(&o.Spread, "spread", false, "a comparison spreads the connections over dynaring's nodes, instead of using one")
	flags.BoolVar(&o.Unsynced, "unsynced", false, "no system syncs a write before it answers; by default each puts it on two disks")
	flags.IntVar(&o.Data.Times, "times", defaultData.Times, "with -uncached: the data are so many times the cache")
	flags.IntVar(&o.Data.ValueSize, "value", defaultData.ValueSize, "with -uncached: the `bytes` of a value")
	flags.BoolVar(&o.Data.Hashes, "hashes", false, "with -uncached: the values are fields of hashes")
	flags.BoolVar(&o.Data.Disk, "disk", false, "with -uncached: keep the tables out of the page cache; TMPDIR must be on a disk")
	flags.StringVar(&o.Profiles, "profile", "", "a comparison also writes a CPU profile of each dynaring under each load to this `folder`")
	flags.DurationVar(&o.Cut, "cut", 10*time.Minute, "with -sites: how long the link is cut before the sites catch up")
	flags.BoolVar(&o.Markdown, "markdown", false, "print the tables as Markdown")
	flags.IntVar(&o.Port, "port", defaultPort, "the first port to use; each system takes 70")
	flags.StringVar(&o.Log, "log", "", "write the nodes' logs to this file")
	chosen := defineMeasurements(flags, &o.Size)
	if err := flags.Parse(args); err != nil {
		return m, o, err
	}
	switch {
	case flags.NArg() > 0:
		return m, o, fmt.Errorf("%q is not a flag: see -help", flags.Arg(0))
	case o.Rounds < 0 || *seconds < 0 || o.Clients < 1:
		return m, o, errors.New("-rounds, -seconds and -clients must be positive")
	case o.Members != 0 && (o.Members < 3 || o.Members > 9):
		return m, o, errors.New("-nodes must be from 3 to 9")
	case o.Data.Times < 1 || o.Data.ValueSize < 1 || o.Data.ValueSize > load.MaxValueSize:
		return m, o, fmt.Errorf("-times and -value must be positive, and -value at most %d", load.MaxValueSize)
	}
	m, err = chosen()
	if err == nil && o.Data != defaultData && m.flag != "uncached" {
		err = errors.New("-times, -value, -hashes and -disk need -uncached")
	}
	if err == nil && (o.Within != 0 && m.flag != "requests" || o.Rows != nil && m.flag != "requests" && m.flag != "regress") {
		err = errors.New("-within needs -requests, and -rows needs -requests or -regress")
	}
	o.Rounds = cmp.Or(o.Rounds, m.pace.rounds)
	o.Turn = cmp.Or(time.Duration(*seconds*float64(time.Second)), m.pace.turn)
	return m, o, err
}

func run(m measurement, o measure.Options) (err error) {
	if _, err := exec.LookPath(o.Binary); err != nil && m.flag != "regress" { // which also takes a commit
		return fmt.Errorf("-binary: %w; `make build` builds bin/dynaring", err)
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if o.Dir, err = os.MkdirTemp("", "dynaring-bench-"); err != nil {
		return err
	}
	defer os.RemoveAll(o.Dir)
	if err = m.run(ctx, o); ctx.Err() != nil {
		return errors.New("interrupted")
	}
	return err
}
