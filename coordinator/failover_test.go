package coordinator

import (
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/txn"
	"github.com/dynaring/dynaring/coordinator/txn/locktable"
	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/storage/testenv"
	"github.com/dynaring/dynaring/storage/version/hlc"
)

// suspectAfter is how long the rig's nodes take to suspect a node that has fallen silent.
const suspectAfter = 100 * time.Millisecond

// loseAt has a node fail at the n-th message that it is sent, which gets the fate last. From then on
// nothing reaches the node or leaves it. happened reports whether there were so many messages.
func (r *rig) loseAt(victim *node, n int32, last fate) (happened func() bool) {
	var count atomic.Int32
	r.setFate(func(from, to string, _ uint8) fate {
		if to == victim.name && count.Add(1) == n {
			noticed := suspectAfter
			if last.cut { // the connection breaks
				noticed = 3 * time.Millisecond / 2
			}
			time.AfterFunc(noticed, func() { r.setDown(victim.name, true) })
			return last
		}
		return fate{loseRequest: (from == victim.name || to == victim.name) && count.Load() >= n}
	})
	return func() bool { return count.Load() >= n }
}

// At whichever message a slot's leader is lost, an MSET, DEL or EXISTS through another node gives the right
// reply, and soon. When the leader is back, nothing of the command takes effect a second time.
func TestAtomicBatchSurvivesItsLeader(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	faults := map[string]fate{"killed": {cut: true}, "frozen before": {loseRequest: true}, "frozen after": {loseReply: true}}
	for _, c := range []struct {
		name, command, replies, value string
		alone                         bool // it runs as a transaction, as a large command does
		shadowed                      bool // by a SET that the leader has missed, so it needs a restamp
		limit                         time.Duration
	}{
		{name: "MSET", command: "MSET {t}a new {t}b new", replies: "+OK +OK", value: "new", limit: 4 * suspectAfter},
		{name: "DEL", command: "DEL {t}a {t}b {t}c", replies: ":1 :1 :0", value: "(none)", limit: 4 * suspectAfter},
		{name: "large DEL", command: "DEL {t}a {t}b {t}c", replies: ":1 :1 :0", value: "(none)", alone: true, limit: 4 * suspectAfter},
		{name: "EXISTS", command: "EXISTS {t}a {t}b", replies: ":1 :1", value: "old", limit: 4 * suspectAfter},
		{name: "restamp", command: "MSET {t}a new {t}b new", replies: "+OK +OK", value: "new", shadowed: true, limit: time.Second},
	} {
		for fault, last := range faults {
			for _, nodes := range []int{3, 4} { // of four, the client's node is not an owner
				for at, more := int32(1), true; more; at++ {
					more = false
					test := func(r *rig) {
						run := r.pipelines(c.alone)
						leader, second, via := r.ownersOf("{t}")
						if nodes > 3 {
							via = r.nodes[r.list("{t}").Fallbacks()[0]]
						}
						run(leader, "MSET {t}a old {t}b old")
						if time.Sleep(time.Second); c.shadowed {
							r.setFate(only(leader.name, peer.KindApply, fate{loseRequest: true}))
							second.replica.ObserveTimestamp(hlc.TimestampAt(time.Now().Add(time.Minute).UnixMilli()))
							second.write(put("{t}a", "ahead"))
						}
						happened, began := r.loseAt(leader, at, last), time.Now()
						if got := repliesOf(run(via, c.command)); got != c.replies || time.Since(began) > c.limit {
							r.t.Errorf("it answers %s after %v", got, time.Since(began))
						}
						more = happened()
						time.Sleep(time.Second)
						r.wantValues(second, 2, c.value, "{t}a", "{t}b")
						run(via, "MSET {t}a later {t}b later")
						time.Sleep(time.Second)
						r.setFate(nil)
						r.setDown(leader.name, false)
						time.Sleep(5 * txn.LockTTL)
						r.wantValues(leader, 3, "later", "{t}a", "{t}b")
						r.atRest()
					}
					t.Run(fmt.Sprintf("%s/%d nodes/%s message %d", c.name, nodes, fault, at), func(t *testing.T) {
						r := new(rig)
						if c.shadowed {
							r.ahead = map[string]time.Duration{}
						}
						synctest.Test(t, func(t *testing.T) { withRig(t, nodes, Options{}, r, test) })
					})
				}
			}
		}
	}
}

// repliesOf returns the replies or errors of calls, on one line.
func repliesOf(calls []command.Call) string {
	var all []byte
	for _, c := range calls {
		if c.Err != nil {
			all = fmt.Appendln(all, c.Err)
		} else {
			all = c.Reply.Append(all, 2)
		}
	}
	return strings.Join(strings.Fields(string(all)), " ")
}

// wantValues checks that a node reads one value of all keys, at a quorum.
func (r *rig) wantValues(n *node, quorum int, want string, keys ...string) {
	r.t.Helper()
	for _, k := range keys {
		if cell, err := n.read(k, quorum); text(cell) != want || err != nil {
			r.t.Errorf("%s reads %s of %s, want %s: %v", n.name, text(cell), k, want, err)
		}
	}
}

// A node that wakes from a freeze finds a lock request and its abort, and may handle them in any order.
func TestAbortOvertakesLockRequest(t *testing.T) {
	t.Parallel()
	bubble(t, 1, Options{}, func(r *rig) {
		n := r.nodes["n1"]
		for i := range 200 {
			id := locktable.ID{byte(i)}
			var both sync.WaitGroup
			both.Go(func() { _, _ = n.Call("", &txn.Message{ID: id, Kind: txn.MsgAbort}) })
			if i == 0 {
				both.Wait()
			}
			both.Go(func() { _, _ = n.Call("", &txn.Message{ID: id, Kind: txn.MsgLock, Mark: 1, Slots: []uint16{1}}) })
			if both.Wait(); n.locks.AnyLocked() {
				t.Fatal("an aborted transaction holds a lock")
			}
		}
	})
}

// A leader whose disk is full or hangs fails no MSET of another node's client, and holds up only the first.
func TestAtomicBatchAvoidsALeaderThatCannotStore(t *testing.T) {
	t.Parallel()
	for _, full := range []bool{true, false} {
		bubble(t, 3, Options{}, func(r *rig) {
			run := r.pipelines(false)
			leader, second, _ := r.ownersOf("{t}")
			run(second, "MSET {t}a old {t}b old")
			if r.setFull(leader.name, full); !full {
				r.setSync(leader.name, 30*time.Second)
			}
			for _, limit := range []time.Duration{time.Second, 100 * time.Millisecond} {
				began := time.Now()
				if got := repliesOf(run(second, "MSET {t}a new {t}b new")); got != "+OK +OK" || time.Since(began) > limit {
					t.Errorf("full %t: MSET answers %s after %v", full, got, time.Since(began))
				}
				time.Sleep(100 * time.Millisecond)
			}
			r.setSync(leader.name, 0)
			time.Sleep(time.Minute)
		})
	}
}

// A pipeline's MSET that waits for a locked slot holds up no client of the pipeline's other slots.
func TestWaitingAtomicBatchBlocksNoOtherSlot(t *testing.T) {
	t.Parallel()
	bubble(t, 3, Options{}, func(r *rig) {
		run := r.pipelines(false)
		leader, second, third := r.ownersOf("{t}")
		msets := []string{"MSET {t}a 1 {t}b 1"}
		for i := 0; len(msets) < 5; i++ {
			if first, _, _ := r.ownersOf(fmt.Sprintf("{%d}", i)); first == leader {
				msets = append(msets, fmt.Sprintf("MSET {%d}a 1 {%[1]d}b 1", i))
			}
		}
		slot := run(leader, msets...)[0].Key.Slot
		if _, err := leader.Call("", &txn.Message{ID: locktable.ID{1}, Kind: txn.MsgLock, Mark: 1, Slots: []uint16{slot}}); err != nil {
			t.Fatal(err)
		}
		var pipeline sync.WaitGroup
		pipeline.Go(func() { lastValues(t, run(second, msets...), 2*len(msets)) })
		time.Sleep(100 * time.Millisecond)
		for _, mset := range msets[1:] {
			if began := time.Now(); repliesOf(run(third, mset)) != "+OK +OK" || time.Since(began) > 100*time.Millisecond {
				t.Errorf("%s has failed, or has waited for %v", mset, time.Since(began))
			}
		}
		pipeline.Wait()
	})
}
