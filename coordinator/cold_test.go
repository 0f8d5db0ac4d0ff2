package coordinator

import (
	"context"
	"crypto/rand"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dynaring/dynaring/coordinator/command/proto"
	"github.com/dynaring/dynaring/storage/testenv"
)

// coldKeys is how many strings withColdData stores: four times what the caches hold.
const coldKeys = 2000

// withColdData runs a test on three nodes. The first half of the keys, k0 and so on, is only on their disks.
func withColdData(t *testing.T, test func(r *rig, send func(lines ...string) string)) {
	synctest.Test(t, func(t *testing.T) {
		withRig(t, 3, Options{}, &rig{realReads: true}, func(r *rig) {
			reader := r.reader()
			send := func(lines ...string) string {
				reply := reader.send(context.Background(), r.nodes["n1"], proto.RESP2, lines...)
				if strings.Contains(reply, "-") {
					t.Errorf("%.40q: %.100q", lines, reply)
				}
				return reply
			}
			for from := 0; from < coldKeys; from += 50 {
				send(commandsOn(from, 50, "SET k%d "+longValue())...)
			}
			time.Sleep(10 * time.Second) // they are in tables now
			test(r, send)
		})
	})
}

func longValue() string {
	var b strings.Builder
	for b.Len() < 4000 {
		b.WriteString(rand.Text())
	}
	return b.String()
}

// commandsOn returns a command for each of n keys.
func commandsOn(from, n int, format string) (lines []string) {
	for i := range n {
		lines = append(lines, fmt.Sprintf(format, from+i))
	}
	return lines
}

// Beyond the cache, only the coordinator reads its store: for a read and for a write.
func TestColdKeyIsReadOnce(t *testing.T) {
	t.Parallel()
	withColdData(t, func(r *rig, send func(...string) string) {
		rowsRead := func(name string) uint64 { return r.nodes[name].store.Metrics().RowsRead }
		for i, format := range []string{"GET k%d", "SET k%d new", "APPEND k%d more", "DEL k%d"} {
			own, others := rowsRead("n1"), rowsRead("n2")+rowsRead("n3")
			for _, line := range commandsOn(20*i, 20, format) {
				if strings.HasPrefix(line, "GET") || r.list(strings.Fields(line)[1]).Owners[0] == "n1" { // else it may be forwarded
					send(line)
				}
			}
			time.Sleep(10 * time.Millisecond)
			if own, others = rowsRead("n1")-own, rowsRead("n2")+rowsRead("n3")-others; own == 0 || others > 0 {
				t.Errorf("%s: the coordinator has read %d rows, and the other owners %d", format, own, others)
			}
		}
	})
}

// On a slow disk, a pipeline's keys are read at once, and no client with a cached key waits for them.
func TestSlowDisk(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	const read = 10 * time.Millisecond
	withColdData(t, func(r *rig, send func(...string) string) {
		took := func(lines ...string) time.Duration {
			began := time.Now()
			send(lines...)
			return time.Since(began)
		}
		send("SET hot v", "GET hot")
		for _, n := range r.nodes {
			n.disk.setRead(read)
			defer n.disk.setRead(0)
		}
		next := 0
		scattered := func(n int, format string) (lines []string) { // each key is in a block of its own
			for range n {
				next += 7
				lines = append(lines, fmt.Sprintf(format, next%(coldKeys/2)))
			}
			return lines
		}
		for _, line := range append(scattered(16, "GET k%d"), scattered(48, "SET k%d v")...) {
			send(line) // the node and the leaders find their disks slow
		}
		for _, format := range []string{"GET k%d", "SET k%d v"} {
			if d := took(scattered(16, format)...); d < read || d > 6*read {
				t.Errorf("16 times %s takes %v, and a read from the disk %v", format, d, read)
			}
		}
		cold := scattered(crowd, "GET k%d")
		together(func(i int) {
			if i%2 == 0 {
				send(cold[i])
			} else if d := took("GET hot"); d >= read {
				t.Errorf("a cached key has waited for %v", d)
			}
		})
	})
}
