package blackbox

import (
	"fmt"
	"os"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/gomodule/redigo/redis"

	"github.com/dynaring/dynaring/cmd/internal/test/gray"
	"github.com/dynaring/dynaring/cmd/internal/test/launch"
	"github.com/dynaring/dynaring/storage/testenv"
)

// The load of TestSteadyUnderLoad: far more requests are in flight than the nodes can serve
// within the request timeout.
const (
	steadyClients  = 600
	steadyPipeline = 50
	// steadyRace is how many times smaller the load is under -race, where nodes take ten times
	// as long for everything.
	steadyRace = 10
)

// TestSteadyUnderLoad: many clients with long pipelines write new keys as fast as the nodes
// accept them, while other work competes for the CPU. Backpressure slows the clients down, but
// no request fails, and no node marks a peer as degraded or revokes an epoch. The test needs the
// whole machine, so it runs alone.
func TestSteadyUnderLoad(t *testing.T) {
	for _, k := range []struct {
		name, durability string
		nodes            int
		keys             int64
		long             bool // for make release-check
	}{
		{"interval", "interval", 3, 90_000, true}, // its nodes have less to do than those that sync
		{"always", "always", 3, 90_000, false},
		{"five nodes", "always", 5, 200_000, true}, // most commands are forwarded
	} {
		t.Run(k.name, func(t *testing.T) {
			if k.long {
				testenv.Long(t)
			}
			schedule(t, few)
			c := startCluster(t, k.nodes, "--durability", k.durability)
			for range runtime.NumCPU() {
				useProcessor(t)
			}
			var next atomic.Int64
			var clients sync.WaitGroup
			many, keys := steadyClients, k.keys
			if testenv.Race {
				many, keys = many/steadyRace, keys/steadyRace
			}
			for i := range many {
				clients.Go(func() {
					if err := loadNewKeys(c.nodes[i%k.nodes].addr(), &next, keys); err != nil {
						t.Errorf("client %d: %v", i, err)
					}
				})
			}
			clients.Wait()
			for _, s := range c.nodes {
				if passed, err := s.infoNumber("dynaring_passed_over_total"); passed != 0 || err != nil {
					t.Errorf("%s marked peers as degraded %d times, %v", s.name, passed, err)
				}
				if strings.Contains(s.log(), gray.RevocationLine) {
					t.Errorf("%s has revoked an epoch", s.name)
				}
			}
			if n := c.n(1).do("DBSIZE"); n != keys {
				t.Errorf("%v keys are there, want %d", n, keys)
			}
		})
	}
}

// useProcessor keeps a processor busy until the test ends.
func useProcessor(t *testing.T) {
	hog := startProcess(t, launch.Command{Program: "sh", Args: []string{"-c", "while :; do :; done"}, LogFile: os.DevNull})
	t.Cleanup(hog.Kill)
}

// loadNewKeys writes keys in pipelines until all have been written. It fails with the
// first answer that is an error.
func loadNewKeys(addr string, next *atomic.Int64, keys int64) error {
	c, err := redis.Dial("tcp", addr, redis.DialReadTimeout(time.Minute))
	if err != nil {
		return err
	}
	defer c.Close()
	value := strings.Repeat("v", 100)
	for {
		from := next.Add(steadyPipeline) - steadyPipeline
		if from >= keys {
			return nil
		}
		for i := from; i < from+steadyPipeline; i++ {
			if err := c.Send("SET", fmt.Sprintf("key:%d", i), value); err != nil {
				return err
			}
		}
		if err := c.Flush(); err != nil {
			return err
		}
		for range steadyPipeline {
			if _, err := c.Receive(); err != nil {
				return err
			}
		}
	}
}
