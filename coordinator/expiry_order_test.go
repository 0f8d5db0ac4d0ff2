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

// A long transaction holds up only the reads of keys that expire during it, and those only briefly, however many they are.
func TestReadsWaitBrieflyForRenewals(t *testing.T) {
	ordered(t, func(r *rig, do func(*node, string) string, leader, second, _ *node) {
		for _, name := range []string{"k", "{k}1", "{k}2"} {
			do(leader, fmt.Sprint("SET ", name, " v PX ", renewedLife.Milliseconds()))
		}
		do(leader, "SET {k}later v EX 100")
		do(leader, "SET {k}earlier v PX 1")
		time.Sleep(5 * time.Millisecond)
		took := func(line string) time.Duration {
			began := time.Now()
			do(leader, line)
			return time.Since(began)
		}
		w := r.watcher(second)
		if err := w.Transact(context.Background(), txn.Options{Slots: []uint16{key("k").Slot}}, func(*txn.Txn) error {
			w.ask("get", "k")
			time.Sleep(readsAfter)
			if others, expired := took("MGET {k}later {k}earlier {k}absent"), took("MGET k {k}1 {k}2"); others > 10*time.Millisecond || expired > 110*time.Millisecond {
				t.Errorf("a read of expired keys takes %v, and one of others %v", expired, others)
			}
			return nil
		}); err != nil {
			t.Error(err)
		}
	})
}
