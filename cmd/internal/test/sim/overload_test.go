package sim

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/dynaring/dynaring/cmd/internal/test/gray"
	"github.com/dynaring/dynaring/replica/knobs"
	"github.com/dynaring/dynaring/storage/testenv"
)

// overloads stand in for a lack of processor time, which a simulation does not have. They hit all nodes alike.
var overloads = []struct {
	name        string
	sync, delay time.Duration // the longest of each disk, and of each link
	hotClients  int           // at each node, for each script
}{
	{"disks", 450 * time.Millisecond, maxDelay, 0},
	{"links", time.Millisecond, 120 * time.Millisecond, 0},
	{"scripts", 20 * time.Millisecond, 5 * time.Millisecond, 20},
	{"everything", 200 * time.Millisecond, 60 * time.Millisecond, 4},
}

// Overload is no fault: it revokes no epoch, makes no node slow, and fails no request.
func TestOverloadRevokesNoEpoch(t *testing.T) {
	for _, nodes := range []int{3, 5} {
		for _, o := range overloads {
			t.Run(fmt.Sprintf("nodes=%d/%s", nodes, o.name), func(t *testing.T) {
				if nodes == 5 {
					testenv.Long(t)
				}
				rng := rand.New(rand.NewPCG(*simSeed, 31))
				underExclusiveLoad(t, nodes, knobs.Default(), rng, func(l *exclusiveLoad) {
					l.slowAll(o.sync, o.delay)
					l.runDuring(rng, func() {
						l.startHotScripts(o.hotClients)
						time.Sleep(lastingFault) // if it lasted longer, requests would reach their time limit
						l.slowAll(time.Millisecond, maxDelay)
						time.Sleep(3 * time.Second) // the backlog has to drain before each contest has enough wins to be judged
					})
					succeed(l.t, l.AwaitSettled())
					v := violations{}
					l.checkSafety(v, interval{})
					l.checkServed(v, l.nodes, interval{0, never})
					for line := range strings.Lines(l.Log.Tail(maxLogLines)) {
						if strings.Contains(line, gray.RevocationLine) || strings.Contains(line, gray.SlowLine) {
							v.add("false alarm", "%s", line)
						}
					}
					l.report(v)
				})
			})
		}
	}
}

// slowAll sets the longest sync of all disks, and the longest delay of all links.
func (s *siteRun) slowAll(sync, delay time.Duration) {
	names := s.Names()
	for i, name := range names {
		s.Node(name).Disk.SetSyncDelay(sync*3/4, sync)
		for _, other := range names[:i] {
			s.Net.SetDelay(name, other, delay*3/4, delay)
		}
	}
}

// startHotScripts starts so many clients at each node, for each workload that is a script.
func (l *exclusiveLoad) startHotScripts(clients int) {
	for _, c := range l.contests {
		if c.name != "script" && c.name != "claim" {
			continue
		}
		for i := range clients * len(l.nodes) {
			l.startClient(c, l.nodes[i%len(l.nodes)], burstLength)
		}
	}
}
