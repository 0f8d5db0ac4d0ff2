package blackbox

import (
	"math/rand/v2"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/dynaring/dynaring/cmd/internal/test/launch"
	"github.com/dynaring/dynaring/cmd/internal/test/linearize"
	"github.com/dynaring/dynaring/resp/fidelity"
	"github.com/dynaring/dynaring/storage/testenv"
)

// Clients of the plain, replica and cluster ports of healthy nodes see one order (invariant: linearizability).
func TestLinearizability(t *testing.T) {
	t.Parallel()
	checkAllPorts(t, linearize.Mixes())
}

func TestLinearizabilityOfSlotOrder(t *testing.T) {
	t.Parallel()
	pipelines := slices.DeleteFunc(linearize.Mixes(), func(m linearize.Mix) bool { return m.Strict || !strings.HasPrefix(m.Name, "pipe-") })
	checkAllPorts(t, pipelines, "--pipeline-order", "slot")
}

func checkAllPorts(t *testing.T, mixes []linearize.Mix, args ...string) {
	schedule(t, alone) // a node that others starve is ejected, and the cluster is then not healthy
	c := newSentinelCluster(t)
	for _, s := range c.nodes {
		s.args = slices.Concat(s.args, args, []string{"--redis-config", "replica-read-only no"})
	}
	c.found()
	eventually(t, "the cluster settles", c.n(1).settled)
	addrs, clusterPorts := map[string]string{}, map[string]string{}
	var anyKey []string
	for _, s := range c.nodes {
		plain, replica, cluster := s.name, s.name+" (replica port)", s.name+" (cluster port)"
		addrs[plain], addrs[replica], addrs[cluster] = s.addr(), s.addrAt(s.port+launch.ReplicaOffset), s.clusterAddr()
		anyKey, clusterPorts[s.clusterAddr()] = append(anyKey, plain, replica), cluster
	}
	router := redis.NewClusterClient(&redis.ClusterOptions{Addrs: []string{c.n(1).clusterAddr()}, ClusterStateReloadInterval: 200 * time.Millisecond})
	defer router.Close()
	servers := func(m linearize.Mix, key string) []string {
		if !m.FitsCluster() || rand.IntN(3) > 0 {
			return anyKey
		}
		master, err := router.MasterForKey(t.Context(), key)
		if err != nil {
			t.Error(err)
			return anyKey
		}
		return []string{clusterPorts[master.Options().Addr]}
	}
	checkMixes(t, mixes, servers, func(name string) (net.Conn, error) { return net.Dial("tcp", addrs[name]) })
}

// The checker's model allows all that Redis does.
func TestLinearizabilityOfRedis(t *testing.T) {
	t.Parallel()
	testenv.Medium(t)
	socket := fidelity.Start(t, testenv.Redis8, fidelity.Needs{})
	servers := func(linearize.Mix, string) []string { return []string{"redis"} }
	var mixes []linearize.Mix
	for _, mix := range slices.Concat(linearize.Mixes(), linearize.WaitingMixes(), linearize.FaultMixes()) {
		mixes = append(mixes, mix.ForRedis())
	}
	checkMixes(t, mixes, servers, func(string) (net.Conn, error) { return net.Dial("unix", socket) })
}

// checkMixes runs a subtest for each mix.
func checkMixes(t *testing.T, mixes []linearize.Mix, servers func(linearize.Mix, string) []string, dial func(string) (net.Conn, error)) {
	const races = 5 // at a time
	rounds := 1
	if testenv.IsLong() {
		rounds = 20
	}
	target := linearize.Target{Servers: servers, Dial: dial, RoundTrip: 2 * time.Millisecond, LargeBytes: 17 << 10}
	var recorders [races]*linearize.Recorder
	for i := range recorders {
		recorders[i] = linearize.NewRecorder(target, rand.Uint64())
		defer recorders[i].Close()
	}
	for _, mix := range mixes {
		t.Run(mix.Name, func(t *testing.T) {
			histories := make([]*linearize.History, races*rounds)
			var recording sync.WaitGroup
			for i, recorder := range recorders {
				recording.Go(func() {
					for round := range rounds {
						histories[round*races+i] = recorder.Record(mix)
					}
				})
			}
			recording.Wait()
			if err := linearize.Check(histories); err != nil {
				t.Error(err)
			}
		})
	}
}
