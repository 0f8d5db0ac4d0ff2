package coordinator

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/storage/testenv"
)

func leaveAll(clients []*waiting) {
	for _, c := range clients {
		c.leave()
	}
	for _, c := range clients {
		<-c.gone
	}
}

// Idle workers that return together are not woken, take no locks, and share a few messages,
// however many they and their keys are. A job then still goes to the first of them.
func TestIdleWorkersShareMessages(t *testing.T) {
	const workers, keys = 60, 20
	var names string
	for i := range keys {
		names += fmt.Sprint(" q", i)
	}
	for _, c := range []struct{ wait, job string }{
		{"BRPOP" + names + " 2", "RPUSH q0 job"},
		{"BRPOP q0 2", "RPUSH q0 job"},
		{"BZPOPMIN" + names + " 2", "ZADD q0 1 job"},
		{fmt.Sprint("BLMPOP 2 ", keys, names, " LEFT"), "RPUSH q0 job"},
		{"BLMOVE q0 mine LEFT LEFT 2", "RPUSH q0 job"},
		{"XREAD BLOCK 2000 STREAMS" + names + strings.Repeat(" $", keys), "XADD q0 * job 1"},
		{"XREAD BLOCK 2000 STREAMS q0 1-1", "XADD q0 * job 1"},
		{"XREADGROUP GROUP g c BLOCK 2000 STREAMS" + names + strings.Repeat(" >", keys), "XADD q0 * job 1"},
	} {
		t.Run(c.wait[:10], func(t *testing.T) {
			bubble(t, 3, Options{}, func(r *rig) {
				do := r.client()
				for name := range strings.FieldsSeq(names) {
					if c.wait[0] == 'X' {
						do(r.nodes["n1"], "XADD "+name+" 1-1 f v")
						do(r.nodes["n1"], "XGROUP CREATE "+name+" g $")
						do(r.nodes["n1"], "XGROUP CREATECONSUMER "+name+" g c")
					}
				}
				come := func() (all []*waiting) {
					for i := range workers {
						all = append(all, r.waitAs(r.nodes[r.names[i%3]], c.wait, true))
						if i == 0 {
							time.Sleep(time.Millisecond)
						}
					}
					time.Sleep(time.Second / 2)
					synctest.Wait()
					return all
				}
				leaveAll(come()) // a consumer's first attempt is recorded in its streams
				first := come()
				r.mu.Lock()
				clear(r.calls)
				r.mu.Unlock()
				leaveAll(first)
				all := come()
				for kind, most := range map[uint8]int{peer.KindExec: 0, peer.KindTxn: 0, peer.KindWake: 0, peer.KindWait: 18, peer.KindRead: 18} {
					if n := r.count(kind); n > most {
						t.Errorf("%d messages of kind %d, want at most %d", n, kind, most)
					}
				}
				for _, w := range all {
					if w.tries.Load() != 1 || w.got() != "" {
						t.Fatalf("an idle worker has tried %d times, and got %q", w.tries.Load(), w.got())
					}
				}
				do(r.nodes["n2"], c.job)
				time.Sleep(time.Second / 2)
				leaveAll(all)
				for i, w := range all {
					if want := i == 0 || strings.HasPrefix(c.wait, "XREAD "); strings.Contains(w.got(), "job") != want {
						t.Errorf("worker %d has got %q", i, w.got())
					}
				}
			})
		})
	}
}

// However a write and the arrival of a worker interleave, at whichever nodes and with slow
// messages, the worker gets the job.
func TestProbesLoseNoWakeUp(t *testing.T) {
	testenv.Medium(t)
	for _, nodes := range []int{3, 5} {
		bubble(t, nodes, Options{}, func(r *rig) {
			do, rng := r.client(), rand.New(rand.NewPCG(1, uint64(nodes)))
			some := func() *node { return r.nodes[r.names[rng.IntN(nodes)]] }
			var letters atomic.Int64
			r.setFate(func(_, _ string, kind uint8) fate {
				if kind == peer.KindWait { // a connection keeps the order of updates
					return fate{delay: 2*time.Millisecond + time.Duration(letters.Add(1))}
				}
				return fate{delay: rand.N(3 * time.Millisecond)}
			})
			do(some(), "XGROUP CREATE g1 g $ MKSTREAM")
			do(some(), "XGROUP CREATE g2 g $ MKSTREAM")
			for i := range 150 {
				c := []struct{ wait, job string }{
					{"BLPOP l1 l2 0", "RPUSH l2 job"},
					{"BLPOP l1 0", "RPUSH l1 job"},
					{fmt.Sprintf("XREAD BLOCK 0 STREAMS s1 s2 $ %d", i), fmt.Sprintf("XADD s2 %d-1 job 1", i)},
					{"XREADGROUP GROUP g c BLOCK 0 STREAMS g1 g2 > >", "XADD g2 * job " + strings.Repeat("x", 500)}, // it becomes large
					{"XREADGROUP GROUP g c BLOCK 0 STREAMS g1 >", "XADD g1 * job 1"},
				}[i%5]
				at, from, idle := some(), some(), rng.IntN(2) == 0
				before := r.wait(at, c.wait) // so that the keys are known to be empty
				time.Sleep(200 * time.Millisecond)
				leaveAll([]*waiting{before})
				pause, written := time.Duration(rng.IntN(20_000))*time.Microsecond, make(chan struct{})
				go func() {
					defer close(written)
					time.Sleep(pause)
					do(from, c.job)
				}()
				time.Sleep(5 * time.Millisecond)
				w := r.waitAs(at, c.wait, idle)
				<-written
				time.Sleep(200 * time.Millisecond)
				if leaveAll([]*waiting{w}); before.got() != "" || !strings.Contains(w.got(), "job") {
					t.Fatalf("%s, with a job after %v: got %q, and %q before the job", c.wait, pause, w.got(), before.got())
				}
			}
		})
	}
}

// Whatever ends a stream or a group, all of its consumers are told. Plain readers wait on.
func TestConsumersAreToldOfTheEnd(t *testing.T) {
	testenv.Medium(t)
	const gone, noGroup = "UNBLOCKED the stream key", "NOGROUP the consumer group"
	for _, c := range []struct{ before, after, want string }{
		{"", "DEL s", gone},
		{"", "PEXPIRE s 200", gone},
		{"PEXPIRE s 1500", "", gone},
		{"PEXPIRE s 100000", "PEXPIRE s 200", gone},
		{"PEXPIRE s 1200", "PEXPIRE s 1000", gone},
		{"PEXPIRE s 1500", "PERSIST s", ""},
		{"", "RENAME s {s}2", gone},
		{"", "MOVE s 1", gone},
		{"", "SET s v", gone},
		{"SADD {s}set m", "RENAME {s}set s", gone},
		{"XADD {s}other * f v", "RENAME {s}other s", noGroup},
		{"", "XGROUP DESTROY s g", noGroup},
	} {
		for _, entries := range []int{0, 40} { // of a small stream, and of one with a row for each
			t.Run(fmt.Sprint(c.before, ",", c.after, ",", entries), func(t *testing.T) {
				bubble(t, 3, Options{}, func(r *rig) {
					do, run := r.client(), r.transactions()
					for range entries {
						do(r.nodes["n1"], "XADD s * f "+strings.Repeat("v", 100))
					}
					do(r.nodes["n1"], "XGROUP CREATE s g $ MKSTREAM")
					if c.before != "" {
						do(r.nodes["n1"], c.before)
					}
					var consumers []*waiting
					for i := range 6 {
						consumers = append(consumers, r.wait(r.nodes[r.names[i%3]], fmt.Sprintf("XREADGROUP GROUP g c%d BLOCK 0 STREAMS s >", i)))
						time.Sleep(10 * time.Millisecond)
					}
					reader := r.wait(r.nodes["n2"], "XREAD BLOCK 0 STREAMS s 99999999999999-0")
					time.Sleep(time.Second)
					if c.after != "" {
						run(r.nodes["n3"], c.after)
					}
					time.Sleep(1500 * time.Millisecond)
					leaveAll(append(consumers, reader))
					for i, w := range consumers {
						if !strings.HasPrefix(w.got(), c.want) || c.want == "" && w.got() != "" {
							t.Errorf("consumer %d has got %q, want %q", i, w.got(), c.want)
						}
					}
					if reader.got() != "" {
						t.Errorf("a plain reader has got %q", reader.got())
					}
				})
			})
		}
	}
}
