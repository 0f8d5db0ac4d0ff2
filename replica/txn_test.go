package replica

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"

	"pgregory.net/rapid"

	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/rowkey"
	"github.com/dynaring/dynaring/storage/testenv"
	"github.com/dynaring/dynaring/storage/version"
	"github.com/dynaring/dynaring/storage/version/celltest"
)

// commitAndWait commits a transaction and waits.
func commitAndWait(txn *Txn) error {
	done := make(chan error, 2)
	txn.Commit(func() { done <- nil }, func(err error) { done <- err })
	return errors.Join(<-done, <-done)
}

// transact prepares ops in a transaction, one per step, and returns their writes.
func (g *rig) transact(txn *Txn, ops ...Update) []wire.KeyedCell {
	g.t.Helper()
	for i := range ops {
		b, wait := waited(ops[i : i+1])
		b.Txn = txn
		g.Update(b)
		if err := wait(); err != nil || b.Ops[0].Err != nil {
			g.t.Fatal(err, b.Ops[0].Err)
		}
	}
	return txn.Writes()
}

// A transaction is serialized with all other updates of its slots, and an aborted one has no
// effect. No dot is minted twice, even if prepared writes are stored much later.
func TestTxnIsSerializable(t *testing.T) {
	testenv.Medium(t)
	const keys, clients, rounds = 3, 4, 12
	late := 0
	checkUntil(t, func() bool { return late > 0 }, func(t *rapid.T) {
		g := startRig(t, storage.Options{}, Options{Lanes: rapid.IntRange(1, 3).Draw(t, "lanes")})
		defer g.close()
		seed := rapid.Uint64().Draw(t, "seed")
		var one, mu sync.Mutex // one transaction at a time
		want, counts, made := map[string]bool{}, [keys]int64{}, map[string][]*version.Cell{}
		note := func(stored bool, token string, cells ...wire.KeyedCell) {
			mu.Lock()
			defer mu.Unlock()
			want[token] = stored
			for _, kc := range cells {
				made[string(kc.Key.Key)] = append(made[string(kc.Key.Key)], kc.Cell)
			}
		}
		count := func(k int) {
			mu.Lock()
			defer mu.Unlock()
			counts[k]++
		}
		var after []wire.KeyedCell
		var wg sync.WaitGroup
		for c := range clients {
			wg.Go(func() {
				rng := rand.New(rand.NewPCG(seed, uint64(c)))
				for i := range rounds {
					token, k := fmt.Sprintf("%d.%d;", c, i), rng.IntN(keys)
					if rng.IntN(2) == 0 {
						ops, err := g.update(appendTo(keyOf(k), token), incr(keyOf(k+keys), 1))
						if err != nil {
							t.Error(err)
						}
						count(k)
						note(true, fmt.Sprint(k, ":", token), wire.KeyedCell{Key: ops[0].Key, Cell: ops[0].Delta.Cell()}, wire.KeyedCell{Key: ops[1].Key, Cell: ops[1].Delta.Cell()})
						continue
					}
					one.Lock()
					txn := g.NewTxn()
					cells := g.transact(txn, appendTo(keyOf(k), token), incr(keyOf(k+keys), 1), appendTo(keyOf(k), "+;"))
					switch fate := rng.IntN(6); {
					case fate == 0: // aborted
						cells = nil
					case fate == 1 && i == rounds-1: // committed, but this node learns that much later
						late++
						after = append(after, cells[:len(cells):len(cells)]...)
						count(k)
						if err := txn.Close(true); err != nil {
							t.Error(err)
						}
						txn = nil
					default:
						if err := commitAndWait(txn); err != nil {
							t.Error(err)
						}
						count(k)
					}
					if txn != nil {
						if err := txn.Close(false); err != nil {
							t.Error(err)
						}
					}
					one.Unlock()
					note(cells != nil && txn != nil, fmt.Sprint(k, ":", token), cells...)
				}
			})
		}
		wg.Wait()
		if len(after) == 0 { // else there are siblings
			for k := range keys {
				for token, stored := range want {
					if at, token, _ := strings.Cut(token, ":"); at == fmt.Sprint(k) && strings.Contains(";"+g.value(keyOf(k)), ";"+token) != stored {
						t.Fatalf("key %d is %s: %s should be there: %v", k, g.value(keyOf(k)), token, stored)
					}
				}
			}
		}
		if err := g.apply(after...); err != nil {
			t.Fatal(err)
		}
		for k := range 2 * keys {
			var all *version.Cell
			for _, c := range made[string(keyOf(k).Key)] {
				all = celltest.Merge(all, c)
			}
			if now := g.get(keyOf(k)); now.Digest() != all.Digest() {
				t.Fatalf("key %d is %v, but %v was written", k, now, all)
			}
			if n := g.value(keyOf(k)); k >= keys && counts[k-keys] > 0 && n != fmt.Sprint(counts[k-keys]) {
				t.Fatalf("key %d was incremented %d times, and is %s", k, counts[k-keys], n)
			}
		}
	})
}

// Updates that wait for a slot lock when the replica stops are refused.
func TestLockWaitersAreRefusedAtStop(t *testing.T) {
	g := startRig(t, storage.Options{}, Options{})
	txn := g.NewTxn()
	g.transact(txn, put(keyOf(1), "a"))
	b, wait := waited([]Update{put(keyOf(1), "b")})
	g.Update(b)
	if err := g.apply(wire.KeyedCell{Key: keyOf(1), Cell: newCell(t, "c")}); err != nil {
		t.Error("cells of others are merged all the same:", err)
	}
	g.stop()
	if err := wait(); err == nil {
		t.Error("the update was carried out in another's txn")
	}
	g.close()
}

func newCell(t *testing.T, value string) *version.Cell {
	f := newForeign(7, 0)
	f.put(t, value)
	return f.cell
}

// A transaction raises a row's high-water mark as any other write does.
func TestTxnRaisesHighWaterMark(t *testing.T) {
	g := startRig(t, storage.Options{}, Options{})
	defer g.close()
	txn := g.NewTxn()
	made := g.transact(txn, put(keyOf(1), "a"), put(keyOf(1), "b"))
	record := func() storage.HighWater {
		_, m, err := g.store.GetCell(rowkey.AppendCell(nil, keyOf(1).Slot, 0, keyOf(1).Key))
		if err != nil {
			t.Fatal(err)
		}
		return m
	}
	if m := record(); m.Counter != 0 || len(made) != 2 {
		t.Fatalf("tried out only, but recorded: %v %v", m, made)
	}
	if err := commitAndWait(txn); err != nil {
		t.Fatal(err)
	}
	if err := txn.Close(false); err != nil {
		t.Fatal(err)
	}
	if m := record(); m.Counter != 2 || m.Incarnation != g.store.Actor().Inc {
		t.Errorf("two dots were minted, and recorded is %v", m)
	}
}
