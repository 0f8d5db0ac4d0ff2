package compare

import (
	"context"
	"slices"
	"time"

	"github.com/dynaring/dynaring/cmd/internal/test/netlab"
	"github.com/dynaring/dynaring/cmd/internal/tools/bench/measure"
	"github.com/dynaring/dynaring/cmd/internal/tools/bench/suite"
	"github.com/dynaring/dynaring/cmd/internal/tools/bench/system"
)

const (
	// zoneRoundTrip is usual between the zones of a region.
	zoneRoundTrip = time.Millisecond
	largeCluster  = 2 * system.Replicas
	networkJobs   = 1000
)

// Network compares systems whose nodes are as far apart as zones are. Each client reaches its own node without delay.
func Network(ctx context.Context, o measure.Options) error {
	return system.WithLab(ctx, largeCluster, func(ctx context.Context, lab *netlab.Lab) error {
		lab.Between(lab.Hosts, lab.Hosts, netlab.Condition{Delay: zoneRoundTrip / 2})
		o.Hosts, o.Spread, o.Size = lab.Hosts, true, networkJobs
		specs := []system.Spec{system.ReplicatedRedis()}
		for _, spec := range dynaring(o, "") {
			specs = append(specs, spec.WithMembers(system.Replicas), spec.WithMembers(largeCluster))
		}
		commands := comparison{
			systems: append(slices.Clone(specs), system.Kvrocks()),
			loads:   append(slices.Clone(basicLoads), suite.HotLimiter.Singly(), suite.ManyLimiters.Singly()),
			figures: []figure{rate, p50, p99},
		}
		if err := commands.print(ctx, o); err != nil || len(o.Loads) > 0 {
			return err
		}
		o.Port += len(commands.systems) * system.Ports // for empty data directories
		return compareJobs(ctx, o, specs, applications[:1])
	})
}
