package sim

import (
	"context"
	"fmt"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/dynaring/dynaring/coordinator"
	"github.com/dynaring/dynaring/ring/peer"
)

// These tests stop a write at its commit point, and lose its leader there. Package commitpoint has the rules.

// copyDelay is the one-way delay between the leader and its followers. It leaves time for a fault between two steps of a write.
const copyDelay = 20 * time.Millisecond

// leaderLosses are the ways to lose eu1 for good.
var leaderLosses = map[string]string{"crash": "crash eu1", "dead": "crash eu1 silent", "cut": "cut eu1|eu2 eu3 us1 us2 us3"}

// heldRun is a cluster in which eu1 leads a slot, and eu2 and eu3 follow.
type heldRun struct {
	*siteRun
	trap          trap
	counter, list string // keys of that slot; the counter is 0
}

// besideHeldWrite runs a test on so many nodes in the sites eu and us.
func besideHeldWrite(t *testing.T, eu, us int, test func(*heldRun)) {
	h := &heldRun{}
	inSiteWith(t, eu, Options{Seed: *simSeed, WrapPeerConn: h.trap.wrap}, func(s *siteRun) {
		if h.siteRun = s; us > 0 {
			s.addSite("us", us)
		}
		succeed(s.t, s.AwaitSettled())
		tag := s.tagsOwnedBy(1, "eu1", "eu2", "eu3")[0]
		h.counter, h.list = tag+"counter", tag+"list"
		s.warmUp("eu2", "INCRBY "+h.counter+" 0")
		test(h)
	})
}

// trap runs an action once, just before some node sends a copy.
type trap struct {
	tap   tap
	armed atomic.Pointer[func()]
}

func (t *trap) wrap(conn net.Conn) net.Conn { return t.tap.wrap(trappedConn{conn, t}) }

// arm returns a channel that is closed after the action.
func (t *trap) arm(action func()) <-chan struct{} {
	done := make(chan struct{})
	t.tap.requests[peer.KindApply].Store(0)
	once := sync.OnceFunc(func() { action(); close(done) })
	t.armed.Store(&once)
	return done
}

type trappedConn struct {
	net.Conn
	trap *trap
}

func (c trappedConn) Write(b []byte) (int, error) {
	if action := c.trap.armed.Load(); action != nil && c.trap.tap.requests[peer.KindApply].Load() > 0 {
		(*action)()
	}
	return c.Conn.Write(b)
}

// atFirstCopy calls send, and returns when the leader sends its first copy, just after a fault. An earlier fault could keep the leader
// from getting that far, because it reads a quorum first unless it has a lease.
func (h *heldRun) atFirstCopy(send, fault func()) {
	h.t.Helper()
	isSent := h.trap.arm(fault)
	send()
	select {
	case <-isSent:
	case <-time.After(quiet):
		h.t.Fatal("the leader has sent no copy")
	}
}

// strand returns when the writes of send are held at eu1, which will never hear of an admission. Of the followers, only
// admitter has their copies; "": none.
func (h *heldRun) strand(admitter string, send func()) {
	h.t.Helper()
	followers := []string{"eu2", "eu3"}
	for _, node := range followers {
		h.Net.SetDelay("eu1", node, copyDelay, copyDelay)
	}
	time.Sleep(quiet) // until the tails have no earlier copies
	h.atFirstCopy(send, func() {
		for _, node := range allBut(followers, admitter) {
			h.Net.CutOneWay("eu1", node)
		}
	})
	time.Sleep(copyDelay / 2)
	for _, node := range followers {
		h.Net.CutOneWay(node, "eu1")
	}
	time.Sleep(copyDelay)
}

// pipelineAside sends commands on a new connection, and does not wait for their replies.
func (s *siteRun) pipelineAside(node, commands string) <-chan string {
	client, replies := s.newClient(node), make(chan string, 1)
	go func() {
		defer client.Close()
		replies <- FormatReply(client.Pipeline(expandCommands(commands, strings.NewReplacer())...))
	}()
	return replies
}

// wantSoon fails the test unless a reply comes within the time that a failover may take.
func (s *siteRun) wantSoon(replies <-chan string, want string) {
	s.t.Helper()
	began := time.Now()
	if got := <-replies; got != want || time.Since(began) > failoverWait {
		s.t.Errorf("the reply is %s after %v, want %s", got, time.Since(began), want)
	}
}

// commitCounts sums up some nodes' counters of the commit point.
func (s *siteRun) commitCounts(nodes ...string) (sum coordinator.Stats) {
	for _, node := range nodes {
		stats := s.Node(node).stats()
		sum.Dropped, sum.Settled, sum.Spread = sum.Dropped+stats.Dropped, sum.Settled+stats.Settled, sum.Spread+stats.Spread
	}
	return sum
}

// wantMet fails a test that has missed its case.
func (s *siteRun) wantMet(isMet bool, what string) {
	s.t.Helper()
	if !isMet {
		s.t.Errorf("the test shows nothing unless %s", what)
	}
}

// cacheAt has a client of each of some nodes cache a key, until stop. wantCached checks what they all hold.
func (s *siteRun) cacheAt(key string, nodes ...string) (wantCached func(int), stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	var clients []*cachingClient
	for _, node := range nodes {
		client := &cachingClient{host: s.clientHost, addr: s.Node(node).Addr, keys: []string{key}, cached: map[string]int{}}
		clients = append(clients, client)
		running.Go(func() { client.run(ctx) })
	}
	time.Sleep(time.Second)
	wantCached = func(want int) {
		s.t.Helper()
		for i, client := range clients {
			if got, ok := client.held()[key]; !ok || got != want {
				s.t.Errorf("a client of %s caches %v, want %d", nodes[i], client.held(), want)
			}
		}
	}
	return wantCached, func() { cancel(); running.Wait() }
}

// A write that only one follower has admitted is a write like any other, although its leader has never stored it.
func TestAdmittedWriteOutlivesItsLeader(t *testing.T) {
	for _, row := range []struct{ loss, admitter string }{
		{"crash", "eu2"}, {"crash", "eu3"}, {"dead", "eu3"}, {"cut", "eu2"}, {"cut", "eu3"},
	} {
		t.Run(row.loss+"/"+row.admitter, func(t *testing.T) {
			besideHeldWrite(t, 3, 0, func(h *heldRun) {
				wantCached, stop := h.cacheAt(h.counter, "eu2", "eu3")
				defer stop()
				wantCached(0)
				popped := h.inBackground("eu3", "BLPOP "+h.list+" 30")
				var replies <-chan string
				h.strand(row.admitter, func() { replies = h.pipelineAside("eu2", "INCRBY "+h.counter+" 7; RPUSH "+h.list+" job") })
				h.mustFault(h.t, leaderLosses[row.loss])

				h.wantSoon(replies, "[(integer) 7 (integer) 1]")
				h.wantSoon(popped, "["+h.list+" job]")
				time.Sleep(time.Second)
				wantCached(7)
				h.want("eu3", "MGET "+h.counter, "[7]")
				h.want("eu2", "LLEN "+h.list, "(integer) 0")
				h.wantMet(h.commitCounts("eu2").Settled > 0, "the origin settles its request")
				for _, node := range []string{"eu2", "eu3"} {
					h.wantMet((h.commitCounts(node).Spread > 0) == (node == row.admitter), "only one follower has a copy to spread")
				}
			})
		})
	}
}

// The follower that spreads a write also ships it, so the other site need not wait for anti-entropy.
func TestAdmittedWriteReachesTheOtherSite(t *testing.T) {
	for _, loss := range []string{"crash", "cut"} {
		t.Run(loss, func(t *testing.T) {
			besideHeldWrite(t, 3, 3, func(h *heldRun) {
				var reply <-chan string
				h.strand("eu3", func() { reply = h.sendAside("eu2", "INCRBY "+h.counter+" 7") })
				h.want("us1", "MGET "+h.counter, "[0]")
				h.mustFault(h.t, leaderLosses[loss])
				h.wantSoon(reply, "(integer) 7")
				time.Sleep(time.Second)
				h.want("us1", "MGET "+h.counter, "[7]")
				h.wantMet(h.commitCounts("eu3").Spread > 0, "the follower spreads its copy")
			})
		})
	}
}

// A write that no member has admitted stays at its leader, although that still reaches the other site, and later its own.
// Only a forwarded write runs again.
func TestUnadmittedWriteNeverSurfaces(t *testing.T) {
	for origin, sum := range map[string]int{"eu1": 100, "eu2": 107} {
		t.Run(origin, func(t *testing.T) {
			besideHeldWrite(t, 3, 3, func(h *heldRun) {
				var reply <-chan string
				h.strand("", func() { reply = h.sendAside(origin, "INCRBY "+h.counter+" 7") })
				time.Sleep(4 * wanDelay)
				h.want("us1", "MGET "+h.counter, "[0]")
				if origin == "eu2" {
					h.wantSoon(reply, "(integer) 7")
				} else if got := <-reply; !strings.HasPrefix(got, "-") {
					h.t.Errorf("a leader that is cut off answers %s", got)
				}
				h.want("eu3", "INCRBY "+h.counter+" 100", fmt.Sprint("(integer) ", sum))
				time.Sleep(time.Second)
				h.want("us1", "MGET "+h.counter, fmt.Sprintf("[%d]", sum))

				h.mustFault(h.t, "heal")
				succeed(h.t, h.AwaitSettled())
				for _, node := range h.Names() {
					h.wantOneOf(node, "GET "+h.counter, fmt.Sprint(sum))
				}
				h.wantMet(h.commitCounts("eu1").Dropped > 0, "the leader drops the write")
			})
		})
	}
}

// Followers store a write, and invalidate its key, while the leader still holds it. A client that reads again at once must
// not keep the leader's old value. eu4 is no owner, and its links are well.
func TestCacheBesideHeldWrite(t *testing.T) {
	// A healed link stalls for up to 300 ms more. Several such stalls among ten rounds of health checks would eject eu1.
	const betweenCuts = 2 * time.Second
	besideHeldWrite(t, 4, 0, func(h *heldRun) {
		wantCached, stop := h.cacheAt(h.counter, h.Names()...)
		defer stop()
		h.want("eu2", "DQUORUM R 1", "OK") // so that DGET shows its own replica
		value := 0
		for _, delay := range []time.Duration{10 * time.Millisecond, 60 * time.Millisecond} {
			for _, origin := range []string{"eu1", "eu4"} {
				for _, form := range []string{"SET KEY VALUE", "INCR KEY", "MSET KEY VALUE KEY.other 1"} {
					value++
					command := strings.NewReplacer("KEY", h.counter, "VALUE", fmt.Sprint(value)).Replace(form)
					var reply <-chan string
					h.atFirstCopy(func() { reply = h.sendAside(origin, command) }, func() {
						h.Net.CutOneWay("eu2", "eu1")
						h.Net.CutOneWay("eu3", "eu1")
					})
					time.Sleep(delay)
					stored := h.do("eu2", "DGET "+h.counter)
					h.wantMet(len(reply) == 0 && strings.HasSuffix(stored, fmt.Sprintf("[%d]]", value)),
						fmt.Sprintf("a follower stores %s from %s first, but it has %s", command, origin, stored))
					h.mustFault(h.t, "heal")
					if got := <-reply; got != "OK" && got != fmt.Sprint("(integer) ", value) {
						h.t.Fatalf("%s at %s: %s", command, origin, got)
					}
					time.Sleep(2 * quiet)
					wantCached(value)
					time.Sleep(betweenCuts)
				}
			}
		}
	})
}

// Three disks cannot have a write whose leader is lost. That is no reason for an error at the default quorum, whether in the
// same tail or behind the same key.
func TestLostLeaderFailsOnlyTheLargerQuorum(t *testing.T) {
	for loss, admitter := range map[string]string{"crash": "eu2", "cut": "eu3"} {
		t.Run(loss, func(t *testing.T) {
			besideHeldWrite(t, 3, 0, func(h *heldRun) {
				var atThree, beside, behind <-chan string
				h.strand(admitter, func() {
					atThree = h.pipelineAside("eu2", "DQUORUM W 3; INCRBY "+h.counter+" 100")
					time.Sleep(3 * time.Millisecond)
					beside, behind = h.sendAside("eu2", "RPUSH "+h.list+" job"), h.sendAside("eu3", "INCR "+h.counter)
				})
				h.mustFault(h.t, leaderLosses[loss])
				h.wantSoon(beside, "(integer) 1")
				h.wantSoon(behind, "(integer) 101")
				if got := <-atThree; !strings.HasPrefix(got, "[OK -UNCERTAIN") {
					h.t.Errorf("a write that two disks have answers %s at W = 3", got)
				}
				h.wantMet(h.commitCounts(admitter).Spread >= 2, "the follower spreads copies of both quorums")

				if h.mustFault(h.t, "heal"); !h.Node("eu1").Running() {
					h.mustFault(h.t, "start eu1")
				}
				succeed(h.t, h.AwaitSettled())
				h.wantOneOf("eu1", "GET "+h.counter, "101")
				h.wantOneOf("eu1", "LRANGE "+h.list+" 0 -1", "[job]")
			})
		})
	}
}

// A restart loses a follower's receipts. The origin must not take the new process's silence for proof that the write has not run.
func TestRestartedFollowerRunsNothingTwice(t *testing.T) {
	for _, row := range []struct{ admitter, restart string }{{"eu3", "crash"}, {"eu3", "stop"}, {"eu2", "crash"}, {"", "crash"}} {
		t.Run(row.restart+"/admitter="+row.admitter, func(t *testing.T) {
			besideHeldWrite(t, 3, 0, func(h *heldRun) {
				var reply <-chan string
				h.strand(row.admitter, func() { reply = h.sendAside("eu2", "INCRBY "+h.counter+" 7") })
				h.mustFault(h.t, leaderLosses["dead"], row.restart+" eu3", "start eu3")
				allowed := []string{"7"}
				switch got := <-reply; {
				case got == "(integer) 7":
				case !strings.HasPrefix(got, "-UNCERTAIN"):
					h.t.Errorf("the reply is %s", got)
				case row.admitter == "":
					allowed = append(allowed, "0")
				}
				h.wantMet(h.commitCounts("eu2").Settled > 0, "the origin settles its request")
				h.mustFault(h.t, "heal", "start eu1")
				succeed(h.t, h.AwaitSettled())
				h.wantOneOf("eu1", "GET "+h.counter, allowed...)
			})
		})
	}
}
