package coordinator

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/coordinator/txn"
	"github.com/dynaring/dynaring/ring/peer"
)

// ordered runs a test with the owners of the key k, once they lead their slots. do runs a command, and returns the words of its reply.
func ordered(t *testing.T, test func(r *rig, do func(*node, string) string, leader, second, third *node)) {
	t.Parallel()
	bubble(t, 3, Options{}, func(r *rig) {
		r.realReads = true
		r.pipelines(false)
		do := func(n *node, text string) string {
			p := r.planRounds(n, 1, text)
			p.RunBounded(context.Background())
			return strings.Join(lastValues(t, p.Calls, len(p.Calls)), " ")
		}
		leader, second, third := r.ownersOf("k")
		for _, n := range r.nodes {
			do(n, "SET "+r.keyLedBy(n)+" 0")
		}
		do(leader, "SET k 0")
		time.Sleep(time.Second)
		test(r, do, leader, second, third)
	})
}

// keyLedBy returns a key other than k whose first owner is n.
func (r *rig) keyLedBy(n *node) (name string) {
	for name = "x"; r.list(name).Owners[0] != n.name; {
		name += "x"
	}
	return name
}

// delayFrom slows down the messages of some kinds from one node to others.
func (r *rig) delayFrom(n *node, to []*node, kinds ...uint8) {
	r.setFate(func(from, target string, kind uint8) (f fate) {
		if from == n.name && slices.Contains(to, r.nodes[target]) && slices.Contains(kinds, kind) {
			f.delay = 100 * time.Millisecond
		}
		return f
	})
}

// The SET waits for longer than its first fence allows.
func TestSetWaitsForTransaction(t *testing.T) {
	ordered(t, func(r *rig, do func(*node, string) string, _, second, third *node) {
		var setter sync.WaitGroup
		w := r.watcher(second)
		err := w.Transact(context.Background(), txn.Options{}, func(*txn.Txn) error {
			w.ask("get", "k")
			setter.Go(func() { do(third, "SET k text") })
			time.Sleep(time.Second)
			if got := do(third, "GET k"); got != "0" {
				t.Errorf("GET sees %q while the transaction runs", got)
			}
			w.ask("incr", "k")
			return nil
		})
		if setter.Wait(); err != nil || do(second, "GET k") != "text" {
			t.Errorf("the transaction ends with %v, and k is %q", err, do(second, "GET k"))
		}
	})
}

func TestRepeatedSetNeverReturns(t *testing.T) {
	for later, want := range map[string]string{"SET k later": "later", "DEL k": ""} {
		t.Run(later, func(t *testing.T) {
			ordered(t, func(r *rig, do func(*node, string) string, leader, second, _ *node) {
				r.setFate(only(leader.name, peer.KindExec, fate{delay: 300 * time.Millisecond}))
				suspect := func(name string) {
					r.mu.Lock()
					defer r.mu.Unlock()
					r.suspected = name
				}
				time.AfterFunc(time.Millisecond, func() { suspect(leader.name) })
				began := time.Now()
				do(second, "SET k old")
				if took := time.Since(began); took > 200*time.Millisecond {
					t.Errorf("SET is repeated after %v, want as soon as it is settled", took)
				}
				do(second, later)
				suspect("")
				time.Sleep(time.Second)
				if got := do(leader, "GET k"); got != want {
					t.Errorf("k is %q, want %q", got, want)
				}
			})
		})
	}
}

// A follower has a write that its leader still holds. Once a read has shown it, all later ones do.
func TestReadOfAHeldWrite(t *testing.T) {
	ordered(t, func(r *rig, do func(*node, string) string, leader, second, third *node) {
		r.setFate(func(from, to string, kind uint8) fate {
			if from != leader.name || kind != peer.KindApply {
				return fate{}
			}
			if to == second.name {
				return fate{loseReply: true}
			}
			return overtaken
		})
		var setter sync.WaitGroup
		defer setter.Wait()
		setter.Go(func() { do(leader, "SET k new") })
		time.Sleep(2 * roundTrip)
		if held, admitted := text(leader.holds("k")), text(second.holds("k")); held != "0" || admitted != "new" {
			t.Fatalf("the leader has %q, and the follower %q", held, admitted)
		}
		var seen []string
		for _, n := range []*node{third, second, leader, third} {
			seen = append(seen, do(n, "GET k"))
		}
		if !slices.IsSorted(seen) || seen[len(seen)-1] != "new" {
			t.Errorf("the reads see %q", seen)
		}
	})
}

// Both followers show the leader a write that it still holds. Its read waits until it has stored that write.
func TestLeaderShowsOnlyWhatItHasStored(t *testing.T) {
	ordered(t, func(r *rig, do func(*node, string) string, leader, _, _ *node) {
		r.fateOf(leader, fate{delay: 50 * time.Millisecond}, peer.KindApply)
		var setter sync.WaitGroup
		defer setter.Wait()
		setter.Go(func() { do(leader, "SET k new") })
		time.Sleep(60 * time.Millisecond) // the copies have arrived, and their answers have not
		if stored := text(leader.holds("k")); stored != "0" {
			t.Fatalf("the leader has stored %q", stored)
		}
		if seen, stored := do(leader, "GET k"), text(leader.holds("k")); seen == "new" && stored != "new" {
			t.Errorf("the leader shows %q, and has stored %q", seen, stored)
		}
	})
}

func TestReadWaitsForCommit(t *testing.T) {
	ordered(t, func(r *rig, do func(*node, string) string, leader, second, third *node) {
		var reader sync.WaitGroup
		defer reader.Wait()
		w, other := r.watcher(second), r.keyLedBy(second)
		if err := w.Transact(context.Background(), txn.Options{Slots: []uint16{key("k").Slot}}, func(*txn.Txn) error {
			w.ask("set", other, "new")
			w.ask("set", "k", "new")
			r.delayFrom(second, []*node{leader, third}, peer.KindApply, peer.KindTxn)
			reader.Go(func() {
				time.Sleep(20 * time.Millisecond)
				if got := do(second, "GET "+other) + " " + do(third, "GET k"); got != "new new" {
					t.Errorf("two GETs see %q", got)
				}
			})
			return nil
		}); err != nil {
			t.Error(err)
		}
	})
}

func TestReadAcrossSlotsIsASnapshot(t *testing.T) {
	ordered(t, func(r *rig, do func(*node, string) string, leader, second, third *node) {
		other := r.keyLedBy(second)
		r.delayFrom(third, []*node{leader}, peer.KindRead)
		began := time.Now()
		if do(third, "MGET k "+other); time.Since(began) > 250*time.Millisecond {
			t.Errorf("quiet keys take %v, which is more than one round", time.Since(began))
		}
		var writer sync.WaitGroup
		defer writer.Wait()
		writer.Go(func() { // for so long that the reader has to lock
			for i := range 50 {
				time.Sleep(20 * time.Millisecond)
				r.transactions()(second, fmt.Sprint("SET k ", i+1), fmt.Sprint("SET ", other, " ", i+1))
			}
		})
		if got := strings.Fields(do(third, "MGET k "+other)); got[0] != got[1] {
			t.Errorf("MGET sees %q", got)
		}
	})
}

// A read that outlasts its locks is refused if its keys change meanwhile, and only then.
func TestLongReadIsWholeOrRefused(t *testing.T) {
	ordered(t, func(r *rig, _ func(*node, string) string, _, second, third *node) {
		other, w, run := r.keyLedBy(second), r.watcher(third), r.transactions()
		read := func(pause time.Duration) (first, last string, err error) {
			err = w.ReadCrossSlotSnapshot(context.Background(), func() error {
				first = string(w.ask("get", "k"))
				time.Sleep(pause)
				last = string(w.ask("get", other))
				w.ask("get", "k")
				return nil
			})
			return first, last, err
		}
		const tooLong = maxLockedRead + 5*time.Second
		if _, _, err := read(tooLong); err != nil {
			t.Errorf("a long read of quiet keys: %v", err)
		}
		ctx, stop := context.WithCancel(context.Background())
		var writer sync.WaitGroup
		defer writer.Wait()
		defer stop()
		writer.Go(func() {
			for i := 1; ctx.Err() == nil; i++ {
				run(second, fmt.Sprint("SET k ", i), fmt.Sprint("SET ", other, " ", i))
				time.Sleep(time.Second)
			}
		})
		if first, last, err := read(3 * time.Second); err != nil || first != last {
			t.Errorf("a read within the limit sees %s and %s, %v", first, last, err)
		}
		if first, last, err := read(tooLong); err != errLongRead {
			t.Errorf("a read beyond the limit sees %s and %s, %v", first, last, err)
		}
	})
}

// The values that were read all held at the start, whatever is written while the read waits for a peer.
func TestLaterWritesRepeatNoRead(t *testing.T) {
	ordered(t, func(r *rig, do func(*node, string) string, leader, second, third *node) {
		other := r.keyLedBy(leader)
		r.setFate(func(from, _ string, kind uint8) (f fate) {
			if from == leader.name && kind == peer.KindRead {
				f.delayReply = 100 * time.Millisecond
			}
			return f
		})
		var writer sync.WaitGroup
		defer writer.Wait()
		writer.Go(func() {
			time.Sleep(20 * time.Millisecond)
			do(leader, "SET k 1")
			do(leader, "SET "+other+" 1")
		})
		began := time.Now()
		if got := do(leader, "MGET k "+other); got != "0 0" || time.Since(began) >= 200*time.Millisecond {
			t.Errorf("MGET sees %q after %v, want the old values after one round", got, time.Since(began))
		}
	})
}

// The copies of an INCR overtake those of the SET before it. That is no reason to restamp the SET, which its fence would
// refuse by then: the origin would send it again, and so undo the INCR.
func TestOvertakenSetRunsOnce(t *testing.T) {
	t.Parallel()
	for value, later := range map[string][]string{"7": {"INCR k"}, "text": {"SET k 7", "INCR k"}} {
		t.Run(value, func(t *testing.T) {
			ordered(t, func(r *rig, do func(*node, string) string, leader, second, third *node) {
				r.delayFrom(leader, []*node{second, third}, peer.KindApply)
				var setter sync.WaitGroup
				setter.Go(func() { do(third, "SET k "+value+" EX 100") })
				time.Sleep(20 * time.Millisecond)
				r.setFate(nil)
				for _, write := range later {
					do(leader, write)
				}
				before := do(leader, "GET k")
				setter.Wait()
				if after := do(third, "GET k"); before != "8" || after != "8" {
					t.Errorf("the key is %s before the SET's reply, and %s after it", before, after)
				}
			})
		})
	}
}

// A leader that is too busy hands a SET back. The next owner must not run it beside that leader's transaction.
func TestHandedBackSetAcquiresLeadership(t *testing.T) {
	ordered(t, func(r *rig, do func(*node, string) string, leader, second, third *node) {
		r.setFate(only(leader.name, peer.KindExec, fate{code: peer.CodeOverloaded}))
		var setter sync.WaitGroup
		defer setter.Wait()
		w := r.watcher(leader)
		if err := w.Transact(context.Background(), txn.Options{}, func(*txn.Txn) error {
			w.ask("get", "k")
			before := second.holds("k").Digest()
			setter.Go(func() { do(third, "SET k text") })
			if time.Sleep(time.Second); second.holds("k").Digest() != before {
				t.Error("the SET has passed the lock")
			}
			return nil
		}); err != nil {
			t.Error(err)
		}
	})
}

func TestSetPassesLockOfFrozenNode(t *testing.T) {
	ordered(t, func(r *rig, do func(*node, string) string, leader, second, third *node) {
		w, frozen := r.watcher(third), errors.New("frozen")
		_ = w.Transact(context.Background(), txn.Options{}, func(*txn.Txn) error {
			w.ask("set", "k", "old")
			r.mu.Lock()
			r.suspected, r.hiccup = third.name, true
			r.mu.Unlock()
			for _, n := range []*node{second, leader} {
				began := time.Now()
				do(n, "SET k "+n.name)
				if got := do(n, "GET k"); got != n.name || time.Since(began) > route.DefaultTimeout/2 {
					t.Errorf("%s reads %q after %v", n.name, got, time.Since(began))
				}
			}
			return frozen
		})
	})
}

// A peer answers an MGET with the second of two SETs, but lacks the first.
func TestReadOfOneSlotIsASnapshot(t *testing.T) {
	ordered(t, func(r *rig, do func(*node, string) string, leader, second, third *node) {
		for _, lagging := range []*node{second, third} {
			var writer sync.WaitGroup
			var missed atomic.Bool
			r.setFate(func(_, to string, kind uint8) (f fate) {
				if kind == peer.KindRead {
					f.delay = 100 * time.Millisecond
				}
				f.loseRequest = kind == peer.KindApply && to == lagging.name && !missed.Swap(true)
				return f
			})
			v := lagging.name
			writer.Go(func() {
				time.Sleep(time.Millisecond)
				do(leader, "SET k "+v)
				do(leader, "SET {k}later "+v)
			})
			got := do(leader, "MGET k {k}later|GET k")
			if writer.Wait(); got != v+" "+v+" "+v {
				t.Errorf("while %s lags, the reads see %q", v, got)
			}
		}
	})
}
