package coordinator

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/dynaring/dynaring/coordinator/quorum"
	"github.com/dynaring/dynaring/replica"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/storage/version"
	"github.com/dynaring/dynaring/storage/version/vclock"
)

// everywhere runs a client on each node at once, and waits for all.
func (r *rig) everywhere(client func(n *node)) {
	var clients sync.WaitGroup
	for _, name := range r.names {
		clients.Go(func() { client(r.nodes[name]) })
	}
	clients.Wait()
}

// Clients that pop members at several nodes get each member once.
func TestPopsAreDifferent(t *testing.T) {
	bubble(t, 5, Options{}, func(r *rig) {
		do := r.client()
		const members = 200
		for i := range members {
			do(r.nodes["n1"], fmt.Sprint("SADD s ", i))
		}
		var mu sync.Mutex
		popped := map[string]int{}
		r.everywhere(func(n *node) {
			for got := do(n, "SPOP s"); got != "$-1"; got = do(n, "SPOP s") {
				mu.Lock()
				popped[got]++
				mu.Unlock()
			}
		})
		if len(popped) != members || slices.Max(slices.Collect(maps.Values(popped))) > 1 {
			t.Errorf("%d of %d members were popped: %v", len(popped), members, popped)
		}
	})
}

// While many clients move members between sets, none is lost. If all sets are in one slot, each
// member stays in exactly one.
func TestMovesLoseNothing(t *testing.T) {
	for _, tag := range []string{"{s}", "s"} {
		bubble(t, 5, Options{}, func(r *rig) {
			do := r.client()
			const members, sets = 5, 4
			for i := range members {
				do(r.nodes["n1"], fmt.Sprintf("SADD %s0 m%d", tag, i))
			}
			r.everywhere(func(n *node) {
				for range 100 {
					line := fmt.Sprintf("SMOVE %s%d %s%d m%d", tag, rand.IntN(sets), tag, rand.IntN(sets), rand.IntN(members))
					if got := do(n, line); got != ":0" && got != ":1" {
						t.Error(line, got)
					}
				}
			})
			var found []string
			for i := range sets {
				for w := range strings.FieldsSeq(do(r.nodes["n1"], fmt.Sprint("SMEMBERS ", tag, i))) {
					if strings.HasPrefix(w, "m") {
						found = append(found, w)
					}
				}
			}
			if slices.Sort(found); tag == "s" {
				found = slices.Compact(found)
			}
			if !slices.Equal(found, []string{"m0", "m1", "m2", "m3", "m4"}) {
				t.Error(tag, found)
			}
		})
	}
}

// A large set that one owner has missed a part of is whole wherever it is read, and what is repaired
// loses nothing.
func TestLargeSetIsWhole(t *testing.T) {
	bubble(t, 3, Options{}, func(r *rig) {
		do := r.client()
		words := "SADD s"
		const members = 500
		for i := range members {
			words += fmt.Sprint(" a-rather-long-member-", i)
		}
		do(r.nodes["n1"], words)
		for round := range 6 {
			away := r.names[round%3]
			r.setDown(away, true)
			do(r.nodes[r.names[(round+1)%3]], fmt.Sprint("SADD s new-", round))
			do(r.nodes[r.names[(round+2)%3]], fmt.Sprint("SREM s a-rather-long-member-", round))
			r.setDown(away, false)
			r.everywhere(func(n *node) {
				if got := do(n, "SMEMBERS s"); !strings.HasPrefix(got, fmt.Sprint("*", members)) {
					t.Errorf("round %d: SMEMBERS answers %.20q, want %d members", round, got, members)
				}
			})
		}
	})
}

// Where two replicas have different fields, how many there are is not what one of them has.
func TestCountWhereReplicasDiffer(t *testing.T) {
	bubble(t, 3, Options{}, func(r *rig) {
		for i, node := range []string{"n1", "n2"} {
			e := version.Edit{Kind: version.Set, Changes: []version.FieldChange{{Name: []byte(node), Value: []byte{}}}}
			m := version.Mint{Actor: vclock.Actor{ID: uint64(90 + i)}, Time: 1, Now: 1}
			cell, _, _, err := (*version.Cell)(nil).Edit(m, e)
			if err != nil {
				t.Fatal(err)
			}
			done := make(chan error, 1)
			r.nodes[node].replica.Apply(&replica.ApplyBatch{
				Cells: []wire.KeyedCell{{Key: key("k"), Cell: cell}}, Done: func(err error) { done <- err },
			})
			if err := <-done; err != nil {
				t.Fatal(err)
			}
		}
		reads := []quorum.Read{{Key: key("k"), R: 3, Projection: version.Projection{Head: true}}}
		r.nodes["n1"].Read(context.Background(), quorum.Request{}, reads)
		if v, _ := reads[0].Cell.View(1); reads[0].Err != nil || v.Len() != 2 {
			t.Errorf("there are %d members, %v", v.Len(), reads[0].Err)
		}
	})
}

// A scan returns a small collection whole, whatever its COUNT, as Redis does.
func TestSmallCollectionIsScannedWhole(t *testing.T) {
	t.Parallel()
	bubble(t, 3, Options{}, func(r *rig) {
		do, n := r.client(), r.nodes["n1"]
		const size = 65
		for i := range size {
			do(n, fmt.Sprint("SADD s m", i))
			do(n, fmt.Sprint("HSET h m", i, " v"))
			do(n, fmt.Sprint("ZADD z 1 m", i))
		}
		for _, scan := range []string{"SSCAN s", "HSCAN h", "ZSCAN z"} {
			if reply := do(n, scan+" 0 COUNT 5"); !strings.HasPrefix(reply, "*2 $1 0 ") || strings.Count(reply, " m") != size {
				t.Errorf("%s: %s", scan, reply)
			}
		}
	})
}
