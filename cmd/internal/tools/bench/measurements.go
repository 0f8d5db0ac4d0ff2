package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"strconv"
	"time"

	"github.com/dynaring/dynaring/cmd/internal/tools/bench/commands"
	"github.com/dynaring/dynaring/cmd/internal/tools/bench/compare"
	"github.com/dynaring/dynaring/cmd/internal/tools/bench/endurance"
	"github.com/dynaring/dynaring/cmd/internal/tools/bench/eviction"
	"github.com/dynaring/dynaring/cmd/internal/tools/bench/measure"
	"github.com/dynaring/dynaring/cmd/internal/tools/bench/operations"
	"github.com/dynaring/dynaring/cmd/internal/tools/bench/pgo"
	"github.com/dynaring/dynaring/cmd/internal/tools/bench/regress"
	"github.com/dynaring/dynaring/cmd/internal/tools/bench/sites"
)

// measurement is what one run of bench does.
type measurement struct {
	flag  string
	sized bool // the flag takes a number, which becomes Options.Size
	pace  pace
	run   func(context.Context, measure.Options) error
	usage string
}

// pace is the default of -rounds and -seconds.
type pace struct {
	rounds int
	turn   time.Duration
}

var (
	// Many short turns even out the drift of the machine's speed best.
	short = pace{7, 400 * time.Millisecond}
	// Rare stalls need longer turns to show.
	medium = pace{3, 2 * time.Second}
	long   = pace{5, 3 * time.Second}
)

// measurements begin with the default.
var measurements = []measurement{
	{"headline", false, pace{5, 400 * time.Millisecond}, compare.Headline, "compare the rates of eight commands with Kvrocks and Redis (the default)"},
	{"requests", false, pace{3, 400 * time.Millisecond}, compare.Requests, "rank every kind of request by its processor time, beside Kvrocks and Redis; see -rows and -within"},
	{"half", false, medium, compare.HalfLoad, "compare p99.9 at half of each system's rate"},
	{"jobs", true, medium, compare.Jobs, "compare how fast BullMQ and Sidekiq run so many `jobs`"},
	{"network", false, pace{5, 500 * time.Millisecond}, compare.Network, "compare commands, a limiter and BullMQ with a round trip of 1 ms between the nodes, as root"},
	{"counts", false, short, compare.Counts, "count the syncs, socket writes, wakeups, allocations and written bytes of a request"},
	{"durability", false, short, compare.Durability, "compare the durabilities one and always with interval"},
	{"latency", false, short, compare.Latency, "compare the latency of a single connection"},
	{"frozen", false, pace{3, 1500 * time.Millisecond}, compare.Frozen, "compare the latency beside a frozen node"},
	{"uncached", true, pace{3, 600 * time.Millisecond}, compare.Uncached, "compare reads, writes and counters with a cache of so many `MiB`, and data that outgrow it"},
	{"footprint", true, short, compare.Footprint, "compare the memory and the disk space for so many `keys`"},
	{"fastpaths", false, pace{5, 400 * time.Millisecond}, compare.FastPaths, "compare each fast path with its plain path, as root; -binary needs the build tag knobs, and -only chooses paths"},
	{"regress", false, pace{rounds: 4}, regress.Compare, "find where -binary is worse than the older -beside; each may be a commit, and -only a list"},

	{"transactions", false, long, commands.Transactions, "measure the latency of transactions, among three nodes and among five"},
	{"calls", true, long, commands.LongScripts, "measure scripts and MULTIs of up to so many `calls`, and the bulk operations of BullMQ and Bull"},
	{"rename", true, long, commands.Renames, "measure RENAME and its like of collections with so many `elements`, and what other clients feel"},
	{"replies", true, long, commands.Replies, "measure replies of so many `elements`, relative to a tenth of that: time and memory"},
	{"idle", true, long, commands.Idle, "measure how many cores the nodes take for so many idle `workers` in blocking commands"},

	{"fill", true, long, operations.Fill, "measure how steadily empty clusters take so many new `keys`"},
	{"backup", true, long, operations.Backup, "measure backup and restore of so many `keys`: time, memory, and what clients feel"},
	{"join", true, long, operations.Join, "measure how fast a node joins three that hold so many `MiB` (less if the disk lacks room)"},
	{"moves", true, long, operations.Moves, "measure and check a wiped disk, a join and a leave under load, with so many `MiB` on each node"},
	{"refill", false, long, operations.Refill, "measure what clients feel while a wiped node is refilled"},
	{"repair", true, long, operations.Repair, "measure memory, a restart, and the repair of scattered missed writes among so many `keys`"},
	{"space", true, long, operations.Space, "measure how soon disk space comes back after so many `MiB` were deleted, trimmed or have expired"},
	{"routes", false, long, operations.Routes, "measure requests through a random node, and through clients that know the owners"},
	{"sites", false, pace{5, time.Second}, sites.Measure, "measure two sites, as root; -only chooses among latency, readable, bytes, catch-up, bounded, loading and large"},

	{"bounded", true, long, eviction.Overflow, "measure size and rate while ten times a bound of so many `MiB` is written"},
	{"zipf", true, long, eviction.HitRate, "compare the hit rate of a cache of so many `keys` with Redis's"},
}

// defineMeasurements defines a flag for each measurement. After parsing, chosen returns the one
// that was given.
func defineMeasurements(flags *flag.FlagSet, size *int) (chosen func() (measurement, error)) {
	var given []measurement
	for _, m := range measurements {
		if !m.sized {
			flags.BoolFunc(m.flag, m.usage, func(string) error { given = append(given, m); return nil })
			continue
		}
		flags.Func(m.flag, m.usage, func(s string) (err error) {
			if *size, err = strconv.Atoi(s); err != nil || *size < 1 {
				return errors.New("use a positive number")
			}
			given = append(given, m)
			return nil
		})
	}
	charts := flags.String("charts", ".", "with -figures or -endurance: the folder that gets the charts")
	flags.Func("figures", "draw how long requests take over such a `time`, with durability always and one", func(s string) error {
		length, err := time.ParseDuration(s)
		given = append(given, measurement{flag: "figures", run: func(ctx context.Context, o measure.Options) error {
			return operations.DrawFigures(ctx, o, length, *charts)
		}})
		return err
	})
	rate := flags.Int("rate", endurance.DefaultRate, "with -endurance: `requests` a second")
	flags.Func("endurance", "check results and draw costs over such a `time`, while keys age and nodes restart, join and leave", func(s string) error {
		length, err := time.ParseDuration(s)
		given = append(given, measurement{flag: "endurance", run: func(ctx context.Context, o measure.Options) error {
			return endurance.Measure(ctx, o, length, *rate, *charts)
		}})
		return err
	})
	flags.Func("pgo", "write a CPU profile of the headline's loads to this `file`, for the compiler", func(file string) error {
		given = append(given, measurement{flag: "pgo", pace: short, run: func(ctx context.Context, o measure.Options) error {
			return pgo.Record(ctx, o, file)
		}})
		return nil
	})
	return func() (measurement, error) {
		if len(given) > 1 {
			return measurement{}, fmt.Errorf("-%s and -%s are two measurements: choose one", given[0].flag, given[1].flag)
		}
		return append(given, measurements[0])[0], nil
	}
}
