package quorum

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"pgregory.net/rapid"

	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/replica"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/version"
	"github.com/dynaring/dynaring/storage/version/celltest"
	"github.com/dynaring/dynaring/storage/version/vclock"
)

// The queue of repairs merges repairs of the same key on the same node, keeps others apart,
// copies its keys, and has bounds.
func TestRepairQueue(t *testing.T) {
	var q repairQueue
	var stats Counters
	q.init(&stats)
	a := sampleCell(t, "a", false)
	b, _, _, err := (*version.Cell)(nil).Put(version.Mint{Actor: vclock.Actor{ID: 2}, Time: 2}, version.Write{Value: []byte("b")})
	if err != nil {
		t.Fatal(err)
	}
	name := []byte("key")
	read := time.Now()
	q.add("n1", wire.Key{Key: name}, celltest.Mergeable(a), read)
	q.add("n1", wire.Key{Key: name}, celltest.Mergeable(b), read.Add(-time.Second))
	q.add("n1", wire.Key{Key: name}, celltest.Mergeable(a), read)
	q.add("n2", wire.Key{Key: name}, celltest.Mergeable(a), read)
	name[0] = 'x'
	all := q.takeAll()
	if len(all) != 2 || len(all[0].cell.Cell.Versions) != 2 || !bytes.Equal(all[0].cell.Key.Key, []byte("key")) {
		t.Fatal(all)
	}
	if !all[0].read.Equal(read.Add(-time.Second)) {
		t.Fatal("what was joined is as old as its oldest part")
	}
	for i := range 2 * maxRepairs {
		q.add("n1", wire.Key{Key: fmt.Append(nil, i)}, celltest.Mergeable(a), read)
	}
	if got := len(q.takeAll()); got != maxRepairs || stats.RepairsDropped.Load() != maxRepairs {
		t.Fatal(got)
	}
	large := sampleCell(t, strings.Repeat("x", maxRepairBytes/2), false)
	for i := range 5 {
		q.add("n1", wire.Key{Key: fmt.Append(nil, i)}, celltest.Mergeable(large), read)
	}
	if got := len(q.takeAll()); got != 1 || q.bytes != 0 {
		t.Fatal(got, q.bytes)
	}
}

// A repair is dropped once its cell is too old to be sent (invariant: no resurrection).
func TestOldRepairsAreDropped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		peers := new(recordingPeers)
		q := startQuorums(t, peers)
		cell, old := sampleCell(t, "v", false), wire.Key{Key: []byte("old")}
		q.repairs.add("n2", old, celltest.Mergeable(cell), time.Now().Add(-wire.OpLifetime))
		q.repairs.add("n2", wire.Key{Key: []byte("new")}, celltest.Mergeable(cell), time.Now())
		time.Sleep(time.Second)
		if done, dropped := q.Counters.RepairsDone.Load(), q.Counters.RepairsDropped.Load(); done != 1 || dropped != 1 {
			t.Fatalf("%d repairs done, %d dropped", done, dropped)
		}
		if !slices.Equal(peers.keys, []string{"new"}) {
			t.Fatalf("sent %q", peers.keys)
		}
		soon := time.Now().Add(time.Second)
		err := q.catchUp(t.Context(), []wire.KeyedCell{{Key: old, Cell: cell}}, time.Now().Add(-wire.OpLifetime), soon, soon, false)
		var noQuorum *route.NoQuorumError
		if held, _ := q.replica.Get(old); !errors.As(err, &noQuorum) || held != nil {
			t.Fatal(err)
		}
	})
}

// While the local replica is busy, a command waits for it to merge what was read first as long as
// for anything else.
func TestCatchUpWaitsForBusyReplica(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q, key := startQuorums(t, nil), wire.Key{Key: []byte("k")}
		q.router.WriteWindow("").NoteProgress(time.Now())
		go q.replica.Update(&replica.UpdateBatch{
			Ops:     []replica.Update{{Key: key, Operation: slowPut(600 * time.Millisecond)}},
			Applied: func() {},
			Durable: func(error) {},
		})
		time.Sleep(time.Millisecond)
		now, cells := time.Now(), []wire.KeyedCell{{Key: key, Cell: sampleCell(t, "v", false)}}
		for _, last := range []time.Duration{200 * time.Millisecond, 4 * time.Second} {
			err := q.catchUp(t.Context(), cells, now, now.Add(100*time.Millisecond), now.Add(last), false)
			if enough := last > time.Second; enough != (err == nil) {
				t.Errorf("for up to %v: %v after %v", last, err, time.Since(now))
			}
		}
	})
}

// slowPut is a write that keeps its lane busy for so long.
type slowPut time.Duration

func (p slowPut) Run(tx *replica.CellTx) error {
	time.Sleep(time.Duration(p))
	return tx.Change(replica.Change{Kind: replica.Put, Value: []byte("w")})
}

// recordingPeers acknowledge all cells, and record their keys.
type recordingPeers struct {
	route.Peers
	keys []string
}

func (p *recordingPeers) Call(_ string, _ peer.Class, _ uint8, body []byte, _ time.Time, done func(peer.Reply)) {
	cells, err := wire.DecodeApply(body)
	for _, kc := range cells {
		p.keys = append(p.keys, string(kc.Key.Key))
	}
	done(peer.Reply{Err: err})
}

// startQuorums runs the read repair of a node without a ring until the test ends.
func startQuorums(t *testing.T, peers route.Peers) *Quorums {
	r := startReplica(t)
	q := New(Options{Logger: slog.New(slog.DiscardHandler)}, route.New(route.Options{Self: "n1"}, r, peers, nil), r)
	var running sync.WaitGroup
	running.Go(func() { q.runRepairs(t.Context()) })
	t.Cleanup(running.Wait)
	return q
}

// startReplica runs a replica over a store in memory until the test ends.
func startReplica(t *testing.T) *replica.Replica {
	t.Helper()
	store, err := storage.Open(storage.Options{Dir: "data", FS: vfs.NewMem()})
	if err != nil {
		t.Fatal(err)
	}
	r := replica.New(replica.Options{Store: store, Lanes: 2})
	var running sync.WaitGroup
	running.Go(func() { _ = store.Run(t.Context()) })
	running.Go(func() { _ = r.Run(t.Context()) })
	t.Cleanup(func() {
		running.Wait()
		if err := store.Close(); err != nil {
			t.Error(err)
		}
	})
	return r
}

func sampleCell(t rapid.TB, value string, dead bool) *version.Cell {
	t.Helper()
	var none *version.Cell
	c, _, _, err := none.Put(version.Mint{Actor: vclock.Actor{ID: 1}, Time: 1}, version.Write{Value: []byte(value), Tombstone: dead})
	if err != nil {
		t.Fatal(err)
	}
	return c
}
