package sim

import (
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
	"time"
)

// One-slot transactions that have reached no other node are absent after their leader has lost
// its disk, although later writes and repairs have used one of their keys (invariant: atomic commit).
func TestLostDiskTearsNoTransaction(t *testing.T) {
	settledCluster(t, 3, 3, func(t *testing.T, c *Cluster, rng *rand.Rand) {
		const slots = 30
		r := newRoamer(t, c, 0, rng)
		defer r.close()
		inAllSlots := func(do func(conn *Client, slot int, a, b string)) {
			var clients sync.WaitGroup
			for slot := range slots {
				clients.Go(func() {
					conn := NewClient(r.conns[0].host, c.Node("n1").Addr(), time.Minute)
					defer conn.Close()
					do(conn, slot, fmt.Sprintf("{%d}a", slot), fmt.Sprintf("{%d}b", slot))
				})
			}
			clients.Wait()
		}
		inAllSlots(func(conn *Client, _ int, a, _ string) { r.send(conn, "INCR "+a+".lead") })

		succeed(t, c.Fault("cut n1|n2 n3"))
		inAllSlots(func(conn *Client, slot int, a, b string) {
			switch slot % 3 {
			case 0:
				transact(conn, "APPEND "+a+" x", "APPEND "+b+" x")
			case 1:
				_, _ = conn.Do("MSET", a, "x", b, "x")
			case 2:
				_, _ = conn.Do("EVAL", "redis.call('APPEND', KEYS[1], 'x') redis.call('APPEND', KEYS[2], 'x')", "2", a, b)
			}
		})
		time.Sleep(time.Duration(3+rng.IntN(10)) * time.Second)
		succeed(t, c.Fault("heal"))
		for _, err := r.conns[0].Do("GET", "any"); err != nil; _, err = r.conns[0].Do("GET", "any") {
			time.Sleep(time.Millisecond)
		}
		inAllSlots(func(conn *Client, slot int, a, _ string) {
			_, _ = conn.Do([][]string{{"GET", a}, {"APPEND", a, "y"}}[slot%2]...)
		})
		time.Sleep(time.Duration(rng.IntN(20)) * time.Millisecond)
		for _, fault := range []string{"crash n1", "wipe n1", "start n1"} {
			succeed(t, c.Fault(fault))
		}
		succeed(t, c.AwaitReady())
		succeed(t, c.AwaitSettled())

		whole := 0
		for slot := range slots {
			both := fmt.Sprint(r.send(r.conns[1], fmt.Sprintf("MGET {%d}a {%d}b", slot, slot)))
			switch both {
			case "[x x]", "[xy x]":
				whole++
			case "[<nil> <nil>]", "[y <nil>]":
			default:
				t.Errorf("slot %d has %s", slot, both)
			}
		}
		if whole > 0 {
			t.Errorf("%d transactions have taken effect", whole)
		}
	})
}

// A leader that holds its writes has stored nothing that a second fault could tear. Its own client waits no longer than the manual says.
func TestCutOffLeaderStoresNoTransaction(t *testing.T) {
	const longestWait = 6*time.Second + 100*time.Millisecond // the node polls
	inSite(t, 3, nil, func(s *siteRun) {
		succeed(t, s.AwaitSettled())
		tag := s.ledBy("eu1", 1)[0]
		s.want("eu1", "INCR "+tag, "(integer) 1")
		s.mustFault(t, "cut eu1|eu2 eu3")
		began := time.Now()
		s.want("eu1", fmt.Sprintf("MSET %sa x %[1]sb x", tag), "-UNCERTAIN")
		if took := time.Since(began); took > longestWait {
			t.Errorf("the reply has taken %v", took)
		}
		s.mustFault(t, "crash eu1", "heal", "start eu1")
		succeed(t, s.AwaitSettled())
		s.want("eu2", fmt.Sprintf("MGET %sa %[1]sb", tag), "[(nil) (nil)]")
	})
}
