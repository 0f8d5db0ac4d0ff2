package blackbox

import (
	"fmt"
	"math"
	"math/rand/v2"
	"strings"
	"testing"

	"golang.org/x/sync/errgroup"

	"github.com/dynaring/dynaring/storage/testenv"
)

// A pipelined write allocates within a budget, on all three nodes together. Unlike a rate, that hardly depends on the
// machine's load. The budgets are close to what is usual, so the best of several rounds counts.
func TestAllocationsOfAWrite(t *testing.T) {
	testenv.Long(t)
	if testenv.Race {
		t.Skip("the race detector has pools drop what they are given")
	}
	const clients, pipelines, depth, keys = 8, 60, 16, 2000
	c := startCluster(t, 3, "--pipeline-order", "slot") // so that the writes take the single-key path
	value := strings.Repeat("v", 100)
	client := c.n(1).rdb()
	allocated := func() (objects, bytes float64) {
		for _, s := range c.nodes {
			m := s.metrics()
			objects, bytes = objects+m.number("go_memstats_mallocs_total"), bytes+m.number("go_memstats_alloc_bytes_total")
		}
		return objects, bytes
	}
	for _, w := range []struct {
		command        func(name string) []any
		objects, bytes float64
	}{
		{func(name string) []any { return []any{"SET", "s" + name, value} }, 17, 4000},
		{func(name string) []any { return []any{"INCR", "n" + name} }, 24, 4800},
		{func(name string) []any { return []any{"HSET", "hash", name, value} }, 57, 15000},
		{func(string) []any { return []any{"LPUSH", "list", value} }, 33, 9700},
	} {
		write := func() error {
			for range pipelines {
				pipe := client.Pipeline()
				for range depth {
					pipe.Do(t.Context(), w.command(fmt.Sprint(rand.IntN(keys)))...)
				}
				if _, err := pipe.Exec(t.Context()); err != nil {
					return err
				}
			}
			return nil
		}
		objects, bytes := math.Inf(1), math.Inf(1)
		for round := 0; round < 30 && (objects > w.objects || bytes > w.bytes); round++ { // background work only adds to a round
			objectsBefore, bytesBefore := allocated()
			var all errgroup.Group
			for range clients {
				all.Go(write)
			}
			if err := all.Wait(); err != nil {
				t.Fatal(err)
			}
			if objectsAfter, bytesAfter := allocated(); round > 0 { // the first round creates the keys
				const requests = clients * pipelines * depth
				objects, bytes = min(objects, (objectsAfter-objectsBefore)/requests), min(bytes, (bytesAfter-bytesBefore)/requests)
			}
		}
		t.Logf("%s allocates %.1f times and %.0f bytes", w.command("")[0], objects, bytes)
		if objects <= 0 || objects > w.objects || bytes > w.bytes {
			t.Errorf("%s allocates %.1f times and %.0f bytes, want at most %.0f and %.0f", w.command("")[0], objects, bytes, w.objects, w.bytes)
		}
	}
}
