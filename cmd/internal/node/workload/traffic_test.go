package workload

import (
	"testing"
	"time"
)

func TestLoadSince(t *testing.T) {
	t.Parallel()
	// node has run fast commands of up to 100 µs, and slow ones of up to 200 µs.
	node := func(name string, started, uptime, fast, slow int64) NodeTraffic {
		return NodeTraffic{Name: name, Started: started, Uptime: uptime, Commands: fast + slow, Errors: slow, Buckets: []int64{fast, slow, 0}}
	}
	reading := func(nodes ...NodeTraffic) Traffic { return Traffic{Nodes: nodes, Bounds: []int64{100, 200}} }
	earlier := reading(node("n1", 1, 1000, 5000, 0), node("n2", 1, 9000, 7000, 0))
	n1 := node("n1", 1, 3000, 5100, 0)
	onlyN1 := Load{Commands: 50, P50: 50 * time.Microsecond, P99: 99 * time.Microsecond, Nodes: 1}
	for name, c := range map[string]struct {
		later Traffic
		want  Load
	}{
		"both": {
			reading(n1, node("n2", 1, 10_000, 7000, 100)),
			Load{Commands: 150, Errors: 100, P50: 100 * time.Microsecond, P99: 198 * time.Microsecond, Nodes: 2},
		},
		"one is missing":    {reading(n1), onlyN1},
		"one has restarted": {reading(n1, node("n2", 2, 10_000, 0, 9000)), onlyN1},
		"one is new":        {reading(n1, node("n3", 1, 10_000, 0, 9000)), onlyN1},
		"idle":              {reading(node("n1", 1, 3000, 5000, 0)), Load{Nodes: 1}},
		"no time between":   {earlier, Load{}},
	} {
		if got := c.later.Since(earlier); got != c.want {
			t.Errorf("%s: %+v, want %+v", name, got, c.want)
		}
	}
}
