package sim

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/gomodule/redigo/redis"

	"github.com/dynaring/dynaring/cmd/internal/node/config"
	"github.com/dynaring/dynaring/ring/gossip/memnet"
)

// eventsRig is a settled cluster of three nodes, for tests of keyspace events.
type eventsRig struct {
	*Cluster
	t    *testing.T
	host *memnet.Host // of all clients
}

func withEventsRig(t *testing.T, test func(r eventsRig)) {
	inClusterWith(t, Options{Seed: 1}, threeNodes, func(c *Cluster, _ func(string, ...string) (any, error)) {
		succeed(t, c.AwaitSettled())
		test(eventsRig{c, t, c.Net.Host("client", "127.0.2.30")})
	})
}

func (r eventsRig) dial(at string) *Client {
	return NewClient(r.host, r.Node(at).Addr(), time.Minute)
}

// do sends a command to a node, and fails the test on an error.
func (r eventsRig) do(at, format string, args ...any) string {
	r.t.Helper()
	client, line := r.dial(at), fmt.Sprintf(format, args...)
	defer client.Close()
	reply, err := client.Do(strings.Split(line, " ")...)
	if err != nil {
		r.t.Fatalf("%.100s at %s: %v", line, at, err)
	}
	return FormatReply(reply, nil)
}

// subscribe subscribes to an event at a node. heard waits for a while, hangs up, and returns the events' keys, sorted.
func (r eventsRig) subscribe(at, event string) (heard func(wait time.Duration) []string) {
	client := r.dial(at)
	_, err := client.Do("SUBSCRIBE", "__keyevent@0__:"+event)
	succeed(r.t, err)
	return func(wait time.Duration) (keys []string) {
		defer client.Close()
		for time.Sleep(wait); ; {
			message, err := redis.Strings(redis.ReceiveWithTimeout(client.conn, 10*time.Millisecond))
			if err != nil {
				return slices.Sorted(slices.Values(keys))
			}
			keys = append(keys, message[2])
		}
	}
}

func (r eventsRig) enableEvents(classes string) {
	for _, name := range threeNodes {
		r.do(name, "CONFIG SET notify-keyspace-events %s", classes)
	}
}

// A key that is written again announces its expiry first, and once, whether the sweep has noticed it or not.
func TestRewrittenKeyAnnouncesItsExpiry(t *testing.T) {
	withEventsRig(t, func(r eventsRig) {
		r.enableEvents("K$x")
		listener := r.dial("n2")
		defer listener.Close()
		_, err := listener.Do("SUBSCRIBE", "__keyspace@0__:k")
		succeed(t, err)
		var want []string
		for _, node := range threeNodes {
			for _, write := range []string{"SET k v PX 100", "SET k v PX 100 NX", "MSETEX 2 k v other v PX 100", "EVAL redis.call('psetex','k',100,'v') 1 k"} {
				for _, after := range []time.Duration{101, 160, 3000} {
					r.do(node, "%s", write)
					time.Sleep(after * time.Millisecond)
					want = append(want, "set", "expired")
				}
			}
		}
		var got []string
		for {
			message, err := redis.Strings(redis.ReceiveWithTimeout(listener.conn, time.Second))
			if err != nil {
				break
			}
			got = append(got, message[2])
		}
		if !slices.Equal(got, want) {
			t.Errorf("the events are %q, want %d times set and expired", got, len(want)/2)
		}
	})
}

// A write that needs no leader does not wait for the other owners just because somebody listens for expiries.
func TestExpiryEventsDelayNoLeaderlessWrite(t *testing.T) {
	inSite(t, 3, func(cfg *config.Config) { cfg.W = 1 }, func(s *siteRun) {
		key := s.ledBy("eu1", 1)[0]
		s.want("eu1", "CONFIG SET notify-keyspace-events Ex", "OK")
		listener := s.newClient("eu1")
		defer listener.Close()
		_, err := listener.Do("SUBSCRIBE", "__keyevent@0__:expired")
		succeed(t, err)
		time.Sleep(time.Second)
		s.mustFault(t, "freeze eu2", "freeze eu3")
		defer s.mustFault(t, "thaw eu2", "thaw eu3")
		for _, write := range []string{"DPUT", "SET"} {
			began := time.Now()
			got := s.do("eu1", write+" "+key+" v")
			if took := time.Since(began); strings.HasPrefix(got, "-") || took > 100*time.Millisecond {
				t.Errorf("%s answers %s after %v", write, got, took)
			}
		}
	})
}

// A node that returns announces no expiry for the keys that were renewed or deleted while it was away.
func TestReturningNodeAnnouncesNoFalseExpiry(t *testing.T) {
	for _, away := range [][2]string{{"freeze n3", "thaw n3"}, {"cut n3|n1 n2", "heal"}} {
		t.Run(away[0], func(t *testing.T) {
			withEventsRig(t, func(r eventsRig) {
				const keys = 300
				r.enableEvents("Ex")
				heard, first := r.subscribe("n1", "expired"), time.Now().Add(20*time.Second)
				for i := range keys {
					r.do("n1", []string{"SET k%d %s", "HSET k%d a %[2]s b %[2]s"}[i%2], i, strings.Repeat("v", 5000))
					r.do("n1", "PEXPIREAT k%d %d", i, first.UnixMilli()+int64(5*i))
				}
				r.do("n1", "SET abandoned v PXAT %d", first.Add(10*time.Second).UnixMilli())
				r.mustFault(t, away[0])
				time.Sleep(2 * time.Second)
				for i := range keys {
					r.do("n1", []string{"EXPIRE k%d 3600", "PERSIST k%d", "DEL k%d"}[i%3], i)
				}
				time.Sleep(time.Until(first) - 100*time.Millisecond)
				r.mustFault(t, away[1])
				if got := heard(12 * time.Second); !slices.Equal(got, []string{"abandoned"}) {
					t.Errorf("%d keys are announced as expired: %.100s", len(got), fmt.Sprint(got))
				}
			})
		})
	}
}

// A node whose clock is ahead when it returns announces no expiry before the majority's time.
func TestReturningNodeWaitsForClusterTime(t *testing.T) {
	withEventsRig(t, func(r eventsRig) {
		for i := range 100 {
			r.do("n1", "SET k%d v PX %d", i, 3600_000+100*i)
		}
		r.enableEvents("Ex")
		r.mustFault(t, "stop n3", "skew n3 1h", "cut n3|n1 n2", "start n3")
		time.Sleep(time.Second)
		r.do("n3", "CONFIG SET notify-keyspace-events Ex")
		heard := r.subscribe("n3", "expired")
		time.Sleep(3 * time.Second)
		r.mustFault(t, "heal")
		if got := heard(10 * time.Second); len(got) > 0 {
			t.Errorf("%d keys are announced an hour early", len(got))
		}
	})
}

// No expiry is announced twice by two nodes that both take themselves for the slot's leader.
func TestNoExpiryIsAnnouncedTwice(t *testing.T) {
	for _, faults := range [][2]string{{"freeze n3", "thaw n3"}, {"cut n3|n2", "heal"}} {
		t.Run(faults[0], func(t *testing.T) {
			withEventsRig(t, func(r eventsRig) {
				const keys = 300
				r.enableEvents("Ex")
				heard, first := r.subscribe("n1", "expired"), time.Now().Add(10*time.Second)
				for i := range keys {
					r.do("n1", "SET k%d v PXAT %d", i, first.UnixMilli()+int64(20*i))
				}
				time.Sleep(time.Until(first))
				r.mustFault(t, faults[0])
				time.Sleep(2500 * time.Millisecond)
				r.mustFault(t, faults[1])
				got := heard(10 * time.Second)
				if all, distinct := len(got), len(slices.Compact(got)); all != distinct || distinct < keys*3/4 {
					t.Errorf("%d events name %d of %d keys", all, distinct, keys)
				}
			})
		})
	}
}

// A SET at a node that has missed a key does not announce the key as new.
func TestReturningNodeAnnouncesNoOldKeyAsNew(t *testing.T) {
	withEventsRig(t, func(r eventsRig) {
		r.enableEvents("En")
		r.mustFault(t, "cut n3|n1")
		time.Sleep(2 * time.Second)
		heard := r.subscribe("n2", "new")
		var want []string
		for i := range 10 {
			r.do("n1", "SET k%d v", i)
			r.do("n3", "SET k%d w", i)
			want = append(want, fmt.Sprint("k", i))
		}
		if got := heard(time.Second); !slices.Equal(got, want) {
			t.Errorf("these are announced as new: %v", got)
		}
	})
}

// CONFIG SET notify-keyspace-events holds at all nodes when it answers, also for those who have subscribed
// before, and at a node that was away. It needs no majority, with or without a bound on the data.
func TestEventSettingReachesAllNodes(t *testing.T) {
	withEventsRig(t, func(r eventsRig) {
		want := func(classes string, nodes ...string) {
			t.Helper()
			for _, name := range nodes {
				if got := r.do(name, "CONFIG GET notify-keyspace-events"); got != "[notify-keyspace-events "+classes+"]" {
					t.Errorf("%s has %s, not %q", name, got, classes)
				}
			}
		}
		r.mustFault(t, "stop n3")
		heard := r.subscribe("n2", "set")
		r.do("n1", "CONFIG SET notify-keyspace-events E$")
		r.do("n1", "SET k v")
		if got := heard(time.Second); len(got) != 1 {
			t.Errorf("the subscriber at another node has heard %q", got)
		}
		r.mustFault(t, "start n3")
		succeed(t, r.AwaitReady())
		r.do("n2", "CONFIG SET max-data 1gb")
		want("$E", threeNodes...)

		r.mustFault(t, "cut n3|n1 n2")
		time.Sleep(2 * time.Second)
		r.do("n3", "CONFIG SET notify-keyspace-events Ex")
		want("xE", "n3")
		r.do("n1", "CONFIG SET max-data 2gb")
		r.mustFault(t, "heal")
		time.Sleep(10 * time.Second)
		want("xE", threeNodes...)

		r.do("n2", "CONFIG SET notify-keyspace-events %s", "")
		want("", threeNodes...)
	})
}

// A leader that has crashed with writes that no other node has admitted brings back no entry, and makes none pending again.
func TestStreamAfterLeaderReturns(t *testing.T) {
	withEventsRig(t, func(r eventsRig) {
		const streams = 9 // so that n3 leads some
		for i := range streams {
			r.do("n3", "XGROUP CREATE s%d g 0 MKSTREAM", i)
			r.do("n3", "XADD s%d 1-1 f v", i)
		}
		time.Sleep(time.Second)
		r.mustFault(t, "cut n3|n1 n2")
		var clients sync.WaitGroup
		for i := range streams {
			for n, line := range []string{"XREADGROUP GROUP g lost STREAMS s%d >", "XADD s%d 2-1 f v"} {
				clients.Go(func() {
					client := r.dial("n3")
					defer client.Close()
					time.Sleep(time.Duration(n) * 20 * time.Millisecond)
					// At R = 1 it is as if the cut had come between the command's read and its replication.
					_, _ = client.Pipeline([]string{"DQUORUM", "R", "1"}, strings.Fields(fmt.Sprintf(line, i)))
				})
			}
		}
		clients.Wait()
		r.mustFault(t, "crash n3", "heal")
		time.Sleep(5 * time.Second)
		for i := range streams {
			r.do("n1", "XADD s%d 3-1 f v", i)
			r.do("n1", "XREADGROUP GROUP g worker STREAMS s%d >", i)
			r.do("n1", "XACK s%d g 1-1 2-1 3-1", i)
		}
		r.mustFault(t, "start n3")
		succeed(t, r.AwaitReady())
		succeed(t, r.AwaitSettled())

		late, pendingAgain := 0, 0
		for i := range streams {
			length := r.do("n1", "XLEN s%d", i)
			if length == "(integer) 3" {
				late++
			}
			if info := r.do("n2", "XINFO STREAM s%d", i); !strings.Contains(info, "entries-added "+length) {
				t.Errorf("s%d: %s", i, info)
			}
			if claimed := r.do("n1", "XAUTOCLAIM s%d g worker 0 0", i); strings.Contains(claimed, "1-1") {
				pendingAgain++
			}
			r.do("n1", "XREADGROUP GROUP g worker STREAMS s%d >", i)
			r.do("n1", "XACK s%d g 1-1 2-1", i)
			if info := r.do("n2", "XINFO GROUPS s%d", i); !strings.Contains(info, "pending (integer) 0") || !strings.Contains(info, "lag (integer) 0") {
				t.Errorf("s%d: %s", i, info)
			}
		}
		if late > 0 || pendingAgain > 0 {
			t.Errorf("%d entries have come late, and %d are pending again", late, pendingAgain)
		}
	})
}
