package compare

import (
	"context"
	"slices"

	"github.com/dynaring/dynaring/cmd/internal/tools/bench/load"
	"github.com/dynaring/dynaring/cmd/internal/tools/bench/measure"
	"github.com/dynaring/dynaring/cmd/internal/tools/bench/system"
)

// dynaring returns the binary that is measured, and those beside it, each with the given flags.
// variant is appended to their names.
func dynaring(o measure.Options, variant string, args ...string) []system.Spec {
	specs := []system.Spec{system.Dynaring("dynaring"+variant, o.Binary, args...)}
	for _, binary := range o.Beside {
		specs = append(specs, system.Dynaring("dynaring ("+binary+")"+variant, binary, args...))
	}
	return specs
}

// usualSystems returns dynaring and its peers. Ratios refer to the first: Redis, or without syncs Kvrocks,
// as Redis then has no data on disk.
func usualSystems(o measure.Options) []system.Spec {
	if o.Unsynced {
		return append(withKvrocks(o), system.ReplicatedRedis())
	}
	return append(withRedis(o), system.Kvrocks())
}

func withKvrocks(o measure.Options) []system.Spec {
	return append([]system.Spec{system.Kvrocks()}, dynaring(o, "")...)
}

func withRedis(o measure.Options) []system.Spec {
	return append([]system.Spec{system.ReplicatedRedis()}, dynaring(o, "")...)
}

// withClusterClients adds cluster clients of dynaring to the usual systems. Those of a peer would send
// everything to its one master, as plain clients do.
func withClusterClients(o measure.Options) []system.Spec {
	return append(usualSystems(o), dynaring(o, "")[0].WithClusterClients())
}

// Headline compares the rates of the common commands.
func Headline(ctx context.Context, o measure.Options) error {
	return comparison{systems: withClusterClients(o), loads: load.Both(load.Common...), figures: []figure{rate, cpu}}.print(ctx, o)
}

// HalfLoad compares the slowest replies while each system serves half the rate that it can.
func HalfLoad(ctx context.Context, o measure.Options) error {
	return comparison{systems: withClusterClients(o), loads: basicLoads, halfLoad: true, figures: []figure{p999, p50, rate}}.print(ctx, o)
}

// Counts shows what a write costs dynaring, in figures that vary less than its rate.
func Counts(ctx context.Context, o measure.Options) error {
	return comparison{
		systems: dynaring(o, ""), loads: load.Both(load.Common...), counts: true,
		figures: []figure{rate, cpu, syncs, writes, wakeups, allocations, written},
	}.print(ctx, o)
}

// Durability compares the modes that sync a write before they answer with interval.
func Durability(ctx context.Context, o measure.Options) error {
	c := comparison{loads: load.Both(load.Set, load.Incr, load.LPush), figures: []figure{rate, p99}}
	for _, mode := range []string{"interval", "one", "always"} {
		c.systems = append(c.systems, dynaring(o, ", "+mode, "--durability", mode)...)
	}
	return c.print(ctx, o)
}

// basicLoads are a blind write, a read, and two read-modify-writes, one at a time.
var basicLoads = []load.Load{load.Set.Singly(), load.Get.Singly(), load.Incr.Singly(), load.HSet.Singly()}

// Latency compares how long a single connection waits for each reply.
func Latency(ctx context.Context, o measure.Options) error {
	o.Clients = 1
	c := comparison{systems: usualSystems(o), figures: []figure{p50, p99}}
	if !o.Unsynced {
		c.systems = withKvrocks(o) // a lone WAITAOF takes up to a second, which is longer than a turn
	}
	c.loads = append(slices.Clone(basicLoads), load.LPush.Singly())
	return c.print(ctx, o)
}

// Frozen compares latencies with and without a frozen node. The node is frozen as a turn begins,
// so the turn includes the time until the others notice.
func Frozen(ctx context.Context, o measure.Options) error {
	o.Spread = false // the frozen node's own clients would only wait
	return comparison{
		systems: withKvrocks(o), loads: basicLoads, freeze: true,
		figures: []figure{p50, p999, longest, rate},
	}.print(ctx, o)
}
