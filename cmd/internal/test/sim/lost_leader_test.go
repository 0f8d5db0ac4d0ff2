package sim

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"time"
)

// One-slot transactions that have reached no other node are whole or absent after their leader has lost
// its disk, although later writes and repairs have used one of their keys (invariant: atomic commit). They are all
// absent if the leader has held them.
func TestLostDiskTearsNoTransaction(t *testing.T) { inBothProtocols(t, testLostDiskTearsNoTransaction) }

func testLostDiskTearsNoTransaction(t *testing.T, p protocol) {
	settledClusterOf(t, p, 3, 3, func(t *testing.T, c *Cluster, rng *rand.Rand) {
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
		if want := p == storesFirst; (whole > 0) != want {
			t.Errorf("%d transactions have taken effect; want some: %v", whole, want)
		}
	})
}

// A second fault does tear a transaction that only its leader has stored. The leader restarts, passes one key on by read
// repair, and loses its disk before anti-entropy has copied the other key.
func TestSecondFaultTearsATransaction(t *testing.T) {
	inClusterWith(t, storesFirst.options(1), threeNodes, func(c *Cluster, ask func(string, ...string) (any, error)) {
		succeed(t, c.AwaitSettled())
		tag := "{0}"
		for i := 1; ; i++ { // until n1 leads the slot, and so mints the dot of a SET NX
			if _, _ = ask("n2", "SET", tag, "x", "NX"); strings.Contains(FormatReply(ask("n2", "DGET", tag, "WITHCLOCKS")), "[n1 ") || i > 100 {
				break
			}
			tag = fmt.Sprintf("{%d}", i)
		}
		c.mustFault(t, "cut n1|n2 n3")
		patient := NewClient(c.Net.Host("patient", "127.0.2.31"), c.Node("n1").Addr(), requestTimeout)
		defer patient.Close()
		if reply := FormatReply(patient.Do("MSET", tag+"a", "x", tag+"b", "x")); !strings.HasPrefix(reply, "-UNCERTAIN") {
			t.Fatalf("MSET at a leader that is cut off: %s", reply)
		}
		const delay = 50 * time.Millisecond // so that round trips decide the race, and not the scheduler
		c.mustFault(t, "crash n1", fmt.Sprint("slow n1 n2 ", delay, " ", delay), "heal n1 n2", "start n1")
		for began := time.Now(); !strings.HasSuffix(FormatReply(ask("n1", "DGET", tag+"a")), "[x]]"); time.Sleep(time.Millisecond) {
			if time.Since(began) > time.Minute {
				t.Fatal("the leader does not show its write")
			}
		}
		time.Sleep(delay + delay/5)
		c.mustFault(t, "crash n1", "wipe n1", "heal", "start n1")
		succeed(t, c.AwaitSettled())
		if both := FormatReply(ask("n2", "MGET", tag+"a", tag+"b")); both != "[x (nil)]" {
			t.Errorf("the keys are %s: if a second fault tears no transaction, the table of guarantees can say so", both)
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
