package coordinator

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/dynaring/dynaring/coordinator/txn"
	"github.com/dynaring/dynaring/replica"
)

// This file tests that a key does not return once a read has found it expired. Its renewal begins before the expiry, and
// is held up until after it.

const (
	renewedLife = 50 * time.Millisecond
	readsAfter  = renewedLife + 5*time.Millisecond
	heldUpFor   = readsAfter + 5*time.Millisecond
)

// readBesideRenewal has each owner read the key k just after its expiry, and again when renew has returned.
func readBesideRenewal(t *testing.T, renew func(r *rig, leader, second *node)) {
	ordered(t, func(r *rig, do func(*node, string) string, leader, second, third *node) {
		for _, n := range []*node{leader, second, third} {
			do(leader, fmt.Sprint("SET k v PX ", renewedLife.Milliseconds()))
			var renewer sync.WaitGroup
			renewer.Go(func() { renew(r, leader, second) })
			time.Sleep(readsAfter)
			first := do(n, "GET k")
			renewer.Wait()
			if last := do(n, "GET k"); first != "v" || last != "v" {
				t.Errorf("GET at %s sees %q, and then %q", n.name, first, last)
			}
		}
	})
}

// slowPersist takes a key's expiry away, and then holds up its lane, as a busy machine may.
type slowPersist struct{}

func (slowPersist) Run(tx *replica.CellTx) error {
	defer time.Sleep(heldUpFor)
	return tx.Change(replica.Change{Kind: replica.Renew})
}

func TestReadWaitsForRenewalOnLane(t *testing.T) {
	readBesideRenewal(t, func(_ *rig, leader, _ *node) {
		done := make(chan error, 1)
		leader.replica.Update(&replica.UpdateBatch{
			Ops:     []replica.Update{{Key: key("k"), Operation: slowPersist{}}},
			Durable: func(err error) { done <- err },
		})
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
}

func TestReadWaitsForRenewalUnderLock(t *testing.T) {
	readBesideRenewal(t, func(r *rig, _, second *node) {
		w := r.watcher(second)
		if err := w.Transact(context.Background(), txn.Options{Slots: []uint16{key("k").Slot}}, func(*txn.Txn) error {
			w.ask("get", "k")
			time.Sleep(heldUpFor)
			w.ask("persist", "k")
			return nil
		}); err != nil {
			t.Error(err)
		}
	})
}

// Reads wait for as long as the transaction takes, even if the expiry is older by then than any clock skew.
func TestReadWaitsForLongRenewal(t *testing.T) {
	const lateRead = 4500 * time.Millisecond
	ordered(t, func(r *rig, do func(*node, string) string, leader, second, third *node) {
		do(leader, fmt.Sprint("SET k v PX ", renewedLife.Milliseconds()))
		var readers sync.WaitGroup
		for _, n := range []*node{leader, second, third} {
			for _, after := range []time.Duration{lateRead - time.Second, lateRead} {
				readers.Go(func() {
					time.Sleep(after)
					if got := do(n, "GET k"); got != "v" {
						t.Errorf("after %v, GET at %s sees %q", after, n.name, got)
					}
				})
			}
		}
		r.script(second, func(call caller) {
			call("GET k")
			time.Sleep(lateRead + 200*time.Millisecond)
			call("PERSIST k")
		})
		readers.Wait()
	})
}

// A transaction holds up only the reads of keys that expire during it.
func TestOtherReadsDoNotWaitForRenewals(t *testing.T) {
	ordered(t, func(r *rig, do func(*node, string) string, leader, second, _ *node) {
		do(leader, "SET {k}later v EX 100")
		do(leader, "SET {k}earlier v PX 1")
		time.Sleep(5 * time.Millisecond)
		r.behindLock("k", func() {
			for _, n := range []*node{leader, second} {
				began := time.Now()
				if do(n, "MGET {k}later {k}earlier {k}absent"); time.Since(began) > 10*time.Millisecond {
					t.Errorf("the read at %s takes %v", n.name, time.Since(began))
				}
			}
		})
	})
}
