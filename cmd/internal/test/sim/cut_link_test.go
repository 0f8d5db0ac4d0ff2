package sim

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dynaring/dynaring/cmd/internal/test/gray"
)

// besideCutLink runs a test on three nodes, once the link between eu1 and eu2 has its relay.
func besideCutLink(t *testing.T, test func(*siteRun)) {
	inSite(t, 3, nil, func(s *siteRun) {
		succeed(s.t, s.AwaitSettled())
		s.Net.Cut("eu1", "eu2")
		time.Sleep(gray.Grace)
		test(s)
	})
}

// A large value reaches the third node once, and the far end in two hops. So does the receipt of a reply that returns it
// there, and the reply itself takes two hops.
func TestLargeValueBesideCutLink(t *testing.T) {
	besideCutLink(t, func(s *siteRun) {
		key, value := s.ledBy("eu1", 1)[0], strings.Repeat("v", largeKeyBytes)
		wantHops := func(node, command, reply string, hops int) {
			before := s.Net.Sent()
			s.want(node, command, reply)
			time.Sleep(gray.Grace)
			if got := int(s.Net.Sent()-before) / largeKeyBytes; got != hops {
				s.t.Errorf("%.20s at %s has sent the value %d times, want %d", command, node, got, hops)
			}
		}
		const client, copies, relayedReply = 1, 3, 2
		wantHops("eu1", "RPUSH "+key+" "+value, "(integer) 1", client+copies)
		wantHops("eu2", "LPOP "+key, "v", copies+relayedReply+client)
	})
}

func TestBackupBesideCutLink(t *testing.T) {
	besideCutLink(t, func(s *siteRun) {
		for node, wantMoment := range map[string]bool{"eu1": false, "eu3": true} {
			backup, err := fetchBackup(s.clientHost, s.Node(node).Addr())
			succeed(s.t, err)
			if backup.promise.Moment != wantMoment {
				s.t.Errorf("the backup through %s promises %+v", node, backup.promise)
			}
		}
	})
}

func TestFunctionCrossesCutLink(t *testing.T) {
	besideCutLink(t, func(s *siteRun) {
		_, err := s.client("eu1").Do("FUNCTION", "LOAD", "#!lua name=lib\nredis.register_function('one', function() return 1 end)")
		succeed(s.t, err)
		s.want("eu2", "FCALL one 0", "(integer) 1")
	})
}

func TestOrdersCrossCutLink(t *testing.T) {
	besideCutLink(t, func(s *siteRun) {
		newTracker(s.t, s.Cluster, "eu2", "SUBSCRIBE news")
		s.want("eu1", "PUBLISH news m", "(integer) 1")
		s.want("eu1", "CLIENT PAUSE 60000 WRITE", "OK")
		s.want("eu1", "CLIENT UNPAUSE", "OK")
		s.want("eu1", "CLIENT KILL TYPE pubsub", "(integer) 1")
	})
}

// A relay waits seconds for a frozen node, but a write does not wait so long for its caches.
func TestFrozenCacheBeyondRelay(t *testing.T) {
	besideCutLink(t, func(s *siteRun) {
		key := s.ledBy("eu1", 1)[0]
		newTracker(s.t, s.Cluster, "eu2", "CLIENT TRACKING ON BCAST")
		s.want("eu1", "SET "+key+" 1", "OK")
		s.awaitFinding("eu3", "the link between eu1 and eu2 is cut")
		s.mustFault(s.t, "freeze eu2")
		began := time.Now()
		if s.want("eu1", "SET "+key+" 2", "OK"); time.Since(began) > time.Second {
			s.t.Errorf("the write takes %v", time.Since(began))
		}
		s.mustFault(s.t, "thaw eu2")
	})
}

// Subscribers get every message and event once and in order, while a link is cut, relayed and healed.
func TestMessagesCrossCutLink(t *testing.T) {
	for _, faults := range []string{"cut n1|n2", "cut-one-way n1 n2", "cut-one-way n2 n1", "reset n1 n2; cut n1|n2"} {
		t.Run(faults, func(t *testing.T) {
			inCluster(t, threeNodes, func(c *Cluster, _ func(string, ...string) (any, error)) {
				succeed(t, c.AwaitSettled())
				publisher := newTracker(t, c, "n1", "CONFIG SET notify-keyspace-events E$")
				subscribers := map[string]*tracker{}
				for _, command := range []string{"SUBSCRIBE news", "PSUBSCRIBE new?", "SSUBSCRIBE shard", "SUBSCRIBE __keyevent@0__:set"} {
					subscribers[command] = newTracker(t, c, "n2", command)
				}
				var sent []string
				got := map[string][]string{}
				publishFor := func(length time.Duration) {
					for began := time.Now(); time.Since(began) < length; time.Sleep(100 * time.Millisecond) {
						n := fmt.Sprint(len(sent))
						sent = append(sent, n)
						publisher.do("PUBLISH news "+n, "SPUBLISH shard "+n, "DPUT "+n+" v")
						for command, k := range subscribers {
							got[command] = append(got[command], k.takeMessages()...)
						}
					}
				}
				for _, length := range []time.Duration{time.Second, 20 * time.Second, 4 * time.Second} {
					c.mustFault(t, strings.Split(faults, "; ")...)
					publishFor(length)
					c.mustFault(t, "heal")
					publishFor(3 * time.Second)
				}
				time.Sleep(time.Second)
				for command, k := range subscribers {
					if all := append(got[command], k.takeMessages()...); !slices.Equal(all, sent) {
						t.Errorf("%s gets %v of %d", command, all, len(sent))
					}
				}
			})
		})
	}
}
