package sim

import (
	"fmt"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/dynaring/dynaring/cmd/internal/test/gray"
	"github.com/dynaring/dynaring/ring/gossip/memnet"
	"github.com/dynaring/dynaring/storage/testenv"
)

// hiccups are faults that pass. Work takes no virtual time, so only the black-box tests have those of the CPU.
var hiccups = []struct {
	name    string
	lengths []time.Duration
	ownKeys bool // an update of a shared key can be uncertain: TestBypassedLeaderGivesNoNumberTwice has those
	run     func(s *siteRun, length time.Duration)
}{
	{"one pauses", gray.Lengths, false, (*siteRun).pause},
	{"one stalls its syncs", gray.Lengths, false, func(s *siteRun, length time.Duration) { s.stallSyncs(length, sickNode) }},
	{"all stall their syncs", gray.Lengths, false, func(s *siteRun, length time.Duration) { s.stallSyncs(length, s.Names()...) }},
	{"one loses packets", gray.Bursts, true, func(s *siteRun, length time.Duration) {
		burst := memnet.Defect{Loss: 0.3, Until: time.Now().Add(length)}
		defer defect(burst, burst)(s)()
		time.Sleep(length)
	}},
}

func (s *siteRun) pause(length time.Duration) {
	s.Net.Freeze(sickNode)
	time.Sleep(length)
	s.Net.Thaw(sickNode)
}

// stallSyncs holds all syncs of some nodes back until one moment.
func (s *siteRun) stallSyncs(length time.Duration, nodes ...string) {
	const step = 20 * time.Millisecond
	for left := length; left >= 0; left -= step {
		for _, name := range nodes {
			succeed(s.t, s.Fault(fmt.Sprint("disk ", name, " slow ", left)))
		}
		time.Sleep(step)
	}
}

// A fault that passes fails no request at any node, and costs little more than its own length (invariant: hiccups).
func TestHiccups(t *testing.T) {
	for _, nodes := range []int{3, 5} {
		for _, h := range hiccups {
			for i, length := range h.lengths {
				for _, times := range []int{1, 3} {
					t.Run(fmt.Sprintf("%d nodes/%s/%v/%d times", nodes, h.name, length, times), func(t *testing.T) {
						if times == 1 || nodes == 5 || i < len(h.lengths)-1 && i != 2 {
							testenv.Long(t)
						}
						inSite(t, nodes, nil, func(s *siteRun) {
							load := gray.Load{Keys: 50, Value: "short", Pause: 40 * time.Millisecond, OwnKeys: h.ownKeys}
							s.addClients(&load)
							r := load.RunThrough(times, func() { h.run(s, length) })
							if err := r.CheckCalm(length); err != nil || r.Twice > 0 {
								t.Errorf("%d numbers twice; %v", r.Twice, err)
							}
						})
					})
				}
			}
		}
	}
}

// A leader that returns answers no update that its successor may have missed, and no update is uncertain.
func TestBypassedLeaderGivesNoNumberTwice(t *testing.T) {
	const outages, keys = 3, 40
	for _, nodes := range []int{3, 5} {
		inSite(t, nodes, nil, func(s *siteRun) {
			var given sync.Map
			increment := func(node, key string) {
				client := s.newClient(node)
				defer client.Close()
				reply := FormatReply(client.Do("INCR", key))
				if _, twice := given.LoadOrStore(key+reply, true); twice || !strings.HasPrefix(reply, "(integer)") {
					t.Errorf("INCR %s at %s: %s, given before: %v", key, node, reply, twice)
				}
			}
			for range outages {
				var clients sync.WaitGroup
				incrementAll := func() {
					for key := range keys {
						time.Sleep(2 * minDelay) // so that the outage meets updates at each of their steps
						for _, node := range []string{"eu1", sickNode} {
							clients.Go(func() { increment(node, fmt.Sprint("n", key)) })
						}
					}
				}
				incrementAll()
				clients.Wait()
				incrementAll()
				blackout := memnet.Defect{Loss: 1, Until: time.Now().Add(1200 * time.Millisecond)}
				end := defect(blackout, blackout)(s)
				for range 3 {
					time.Sleep(400 * time.Millisecond)
					incrementAll()
				}
				end()
				clients.Wait()
				time.Sleep(7 * time.Second)
			}
		})
	}
}

// One owner's disk hangs, and the leader's syncs are late, so fallbacks cover for both. Once the leader is ejected,
// reads ask the two other owners. So its last writes must have waited for the third (invariant: read your writes).
func TestWriteWaitsForTheLastHealthyOwner(t *testing.T) {
	inSite(t, 5, nil, func(s *siteRun) {
		owners, _ := s.ownersAndFallbacks("{k}")
		hung, leader, healthy := owners[0], owners[1], owners[2]
		s.Net.SetDelay(leader, healthy, 130*time.Millisecond, 130*time.Millisecond)
		s.Net.SetDelay(leader, hung, 130*time.Millisecond, 130*time.Millisecond)
		s.Node(hung).Disk.SetSyncDelay(8*time.Second, 8*time.Second)
		var clients sync.WaitGroup
		for n := range 300 {
			if n == 200 {
				s.Node(leader).Disk.SetSyncDelay(150*time.Millisecond, 150*time.Millisecond)
			}
			clients.Go(func() {
				writer, reader, key := s.newClient(leader), s.newClient(healthy), fmt.Sprint("{k}", n)
				defer writer.Close()
				defer reader.Close()
				if got := FormatReply(writer.Do("INCR", key)) + ", " + FormatReply(reader.Do("GET", key)); got != "(integer) 1, 1" {
					t.Errorf("INCR and GET of %s: %s", key, got)
				}
			})
			time.Sleep(20 * time.Millisecond) // so that the ejection meets updates at each of their steps
		}
		clients.Wait()
		if !regexp.MustCompile(ejectedLine + ".* node=" + leader).MatchString(s.Log.Tail(maxLogLines)) {
			t.Errorf("%s was not ejected", leader)
		}
	})
}
