package workload

import (
	"context"
	"math"
	"slices"
	"time"

	"github.com/dynaring/dynaring/coordinator/command/proto"
	"github.com/dynaring/dynaring/resp/stats"
	"github.com/dynaring/dynaring/storage/histogram"
)

// The buckets of latency, four for each doubling from 16 µs to 28 s. All members must use the same.
const (
	firstBoundMicros  = 16
	boundsPerDoubling = 4
	numBounds         = 84
)

// boundMicros returns the upper bound of a bucket.
func boundMicros(i int) int64 {
	return int64(firstBoundMicros * math.Exp2(float64(i)/boundsPerDoubling))
}

// Traffic is the reply of DCLUSTER TRAFFIC.
type Traffic struct {
	Nodes      []NodeTraffic
	Bounds     []int64 // upper bounds of the buckets, in µs
	Unanswered []string
}

// NodeTraffic counts the commands of one node's clients since its start.
type NodeTraffic struct {
	Name             string
	Started          int64 // Unix ms; the counts of different starts are unrelated
	Uptime           int64 // ms
	Restarted        bool  `json:",omitempty"` // it has run on its data directory before
	Commands, Errors int64
	// Buckets count commands by latency, and end with one beyond the last bound. They leave out
	// stats.KindOther: WAIT or SAVE take long by design, and PING says nothing about the data.
	Buckets []int64
}

func (s *Surveyor) localTraffic() NodeTraffic {
	counted := &s.opts.Server().Traffic
	var latency histogram.Snapshot
	for kind := range stats.NumKinds {
		if kind != stats.KindOther {
			latency.Merge(&counted.Latency[kind])
		}
	}
	t := NodeTraffic{
		Name: s.opts.Mesh.Self, Started: s.started.UnixMilli(), Uptime: time.Since(s.started).Milliseconds(), Restarted: s.opts.Restarted,
		Commands: latency.Total() + counted.Latency[stats.KindOther].Snapshot().Total(), Errors: counted.Errors.Load(),
	}
	below := int64(0)
	for i := range numBounds {
		n := latency.AtMost(time.Duration(boundMicros(i)) * time.Microsecond)
		t.Buckets, below = append(t.Buckets, n-below), n
	}
	t.Buckets = append(t.Buckets, latency.Total()-below)
	return t
}

// Traffic returns the reply of DCLUSTER TRAFFIC.
func (s *Surveyor) Traffic(ctx context.Context) (any, error) {
	answers, unanswered, err := survey[NodeTraffic](ctx, s, topicTraffic)
	if err != nil {
		return nil, err
	}
	var nodes, bounds []any
	for _, a := range answers {
		t := a.value
		var buckets []any
		for _, n := range t.Buckets {
			buckets = append(buckets, n)
		}
		nodes = append(nodes, proto.Map{
			"name", a.node, "started", t.Started, "uptime", t.Uptime, "commands", t.Commands, "errors", t.Errors, "buckets", buckets,
			"restarted", t.Restarted,
		})
	}
	for i := range numBounds {
		bounds = append(bounds, boundMicros(i))
	}
	return proto.Map{"nodes", nodes, "bounds", bounds, "unanswered", unanswered}, nil
}

// Load is what the cluster did between two readings of its traffic.
type Load struct {
	Commands, Errors float64       // per second
	P50, P99         time.Duration // 0: there was no command
	Nodes            int           // how many it covers
}

// Since returns the load since an earlier reading. It covers only nodes that are in both readings
// and have not restarted, so that neither a restart nor a missing answer makes a spike.
func (t Traffic) Since(earlier Traffic) (load Load) {
	buckets := make([]int64, len(t.Bounds)+1)
	for _, now := range t.Nodes {
		at := slices.IndexFunc(earlier.Nodes, func(then NodeTraffic) bool {
			return then.Name == now.Name && then.Started == now.Started && then.Uptime < now.Uptime
		})
		if at < 0 || len(now.Buckets) != len(buckets) || len(earlier.Nodes[at].Buckets) != len(buckets) {
			continue
		}
		then := earlier.Nodes[at]
		seconds := float64(now.Uptime-then.Uptime) / 1000
		load.Nodes++
		load.Commands += float64(now.Commands-then.Commands) / seconds
		load.Errors += float64(now.Errors-then.Errors) / seconds
		for i := range buckets {
			buckets[i] += now.Buckets[i] - then.Buckets[i]
		}
	}
	load.P50, load.P99 = t.percentile(buckets, 50), t.percentile(buckets, 99)
	return load
}

// percentile interpolates within a bucket, as Prometheus does.
func (t Traffic) percentile(buckets []int64, p float64) time.Duration {
	total := int64(0)
	for _, n := range buckets {
		total += n
	}
	if total == 0 {
		return 0
	}
	rank, lower := p/100*float64(total), 0.0
	for i, bound := range t.Bounds {
		n, upper := float64(buckets[i]), float64(bound)*float64(time.Microsecond)
		if rank <= n {
			return time.Duration(lower + (upper-lower)*rank/n)
		}
		rank, lower = rank-n, upper
	}
	return time.Duration(lower)
}
