package coordinator

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/dynaring/dynaring/coordinator/keyspace"
	"github.com/dynaring/dynaring/coordinator/quorum"
	"github.com/dynaring/dynaring/replica"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/storage/rowkey"
	"github.com/dynaring/dynaring/storage/testenv"
	"github.com/dynaring/dynaring/storage/version"
	"github.com/dynaring/dynaring/storage/version/vclock"
)

// scatter writes keys, some deleted, each missing at one of its owners or at
// none, and returns which are alive.
func (r *rig) scatter(n int) map[string]bool {
	r.t.Helper()
	rnd := rand.New(rand.NewPCG(1, 2))
	alive := map[string]bool{}
	for i := range n {
		name := fmt.Sprint("key", i)
		p := r.nodes["n1"].View().Ring.Lookup(key(name).Slot)
		op := put(name, "v")
		if rnd.IntN(4) == 0 {
			op.Update.Operation = &always{Kind: replica.Delete}
		}
		missing, at := "", p.Owners[0]
		if rnd.IntN(3) > 0 {
			missing = p.Owners[rnd.IntN(len(p.Owners))]
		}
		if at == missing {
			at = p.Owners[1]
		}
		r.setFate(only(missing, peer.KindApply, fate{loseRequest: true}))
		if w := r.nodes[at].write(op); w[0].Err != nil {
			r.t.Fatal(w[0].Err)
		}
		alive[name] = changeOf(op.Update).Kind == replica.Put
	}
	r.setFate(nil)
	time.Sleep(2 * time.Second)
	return alive
}

// scanAll goes through the keyspace, page by page, in order.
func (n *node) scanAll(t *testing.T, limit int) map[string]bool {
	t.Helper()
	return n.scanPrefix(t, "", limit)
}

func (n *node) scanPrefix(t *testing.T, prefix string, limit int) map[string]bool {
	t.Helper()
	found := map[string]bool{}
	var last []byte
	for at := (keyspace.Position{}); ; {
		page, err := n.ScanPage(context.Background(), quorum.ScanQuorum{}, 0, []byte(prefix), at, ring.Slots-1, limit)
		if err != nil {
			t.Fatal(err)
		}
		for _, k := range page.Keys {
			row := rowkey.AppendCell(nil, k.Slot, k.DB, k.Key)
			if bytes.Compare(row, last) <= 0 {
				t.Fatalf("%q after %q", row, last)
			}
			found[string(k.Key)], last = true, row
		}
		if page.Done {
			return found
		}
		at = page.Next
	}
}

// A scan from any node, in pages of any size, with any one node down, finds
// every key that R of its owners hold, once, and none that is not alive.
func TestScan(t *testing.T) {
	bubble(t, 5, Options{}, func(r *rig) {
		alive := r.scatter(150)
		for i, down := range append([]string{""}, r.names...) {
			r.setDown(down, true)
			for _, n := range r.nodes {
				if n.name == down {
					continue
				}
				found := n.scanAll(t, []int{1, 7, 1000}[i%3])
				for name, lives := range alive {
					if found[name] != lives {
						t.Fatalf("%s, with %q down: %s found %v, alive %v", n.name, down, name, found[name], lives)
					}
				}
			}
			r.setDown(down, false)
		}
		r.setDown("n1", true)
		r.setDown("n2", true)
		_, err := r.nodes["n3"].ScanPage(context.Background(), quorum.ScanQuorum{}, 0, nil, keyspace.Position{}, ring.Slots-1, 10)
		if err == nil {
			// The first span may have other owners.
			for at := (keyspace.Position{}); err == nil; {
				var page keyspace.KeyPage
				if page, err = r.nodes["n3"].ScanPage(context.Background(), quorum.ScanQuorum{}, 0, nil, at, ring.Slots-1, 10); page.Done {
					t.Fatal("scanned without two of five nodes")
				}
				at = page.Next
			}
		}
		quorumError(t, err, 2, 1)
	})
}

// While the owners agree, a page takes one request to each node at most, however many spans it has, and no cell is sent.
func TestScanAsksEachNodeOnce(t *testing.T) {
	t.Parallel()
	for _, nodes := range []int{3, 5} {
		bubble(t, nodes, Options{}, func(r *rig) {
			const keys = 100
			for i := range keys {
				if _, err := r.nodes["n1"].set(fmt.Sprint("k", i), "v"); err != nil {
					t.Fatal(err)
				}
			}
			time.Sleep(time.Second)
			for _, n := range r.nodes {
				r.countPages()
				found := n.scanAll(t, 1000)
				if lists, pages := r.count(peer.KindKeys), r.count(peer.KindScan); len(found) != keys || lists >= nodes || pages > 0 {
					t.Errorf("%s of %d nodes finds %d keys with %d lists and %d pages of cells", n.name, nodes, len(found), lists, pages)
				}
			}
		})
	}
}

// A scan is exact through every node, in pages of any size, also if one has missed new keys, deletions and expiries. In
// each round only some spans differ, so listed and merged spans alternate.
func TestScanBesideAnOwnerThatMissedWrites(t *testing.T) {
	t.Parallel()
	for _, nodes := range []int{3, 5} {
		bubble(t, nodes, Options{}, func(r *rig) {
			alive := map[string]bool{}
			write := func(i int, change always) {
				name := fmt.Sprint("k", i)
				if i%3 == 0 {
					name = fmt.Sprint("{k}", i)
				}
				op := quorum.Write{Update: replica.Update{Key: key(name), Operation: &change}}
				owners := r.list(name).Owners
				at := owners[slices.IndexFunc(owners, func(owner string) bool { return owner != "n3" })]
				if w := r.nodes[at].write(op); w[0].Err != nil {
					t.Fatal(w[0].Err)
				}
				if delete(alive, name); change.Kind == replica.Put && change.Expiry == 0 {
					alive[name] = true
				}
			}
			check := func() {
				time.Sleep(2 * time.Second)
				for _, n := range r.nodes {
					for _, limit := range []int{1, 10, 1000} {
						if found := n.scanAll(t, limit); !maps.Equal(found, alive) {
							t.Fatalf("%s of %d nodes finds %v in pages of %d, want %v", n.name, nodes, found, limit, alive)
						}
					}
				}
			}
			changes := func() []always {
				soon := time.Now().Add(time.Second).UnixMilli()
				return []always{{Kind: replica.Put, Value: []byte("v")}, {Kind: replica.Delete}, {Kind: replica.Put, Value: []byte("v"), Expiry: soon}}
			}
			for i := range 60 {
				write(i, changes()[i/10%3])
			}
			for _, n := range r.nodes {
				n.replica.Knobs.ScanPageCells = 7
			}
			check()
			r.setFate(only("n3", peer.KindApply, fate{loseRequest: true}))
			for round, keys := range [][]int{{10, 60, 61}, {1, 2, 3}, {4, 5, 6}} {
				for _, i := range keys {
					write(i, changes()[round])
				}
				check()
			}
		})
	}
}

// A scan finds exactly the live keys with its prefix, also if pages end among other keys.
func TestScanWithAPrefix(t *testing.T) {
	t.Parallel()
	bubble(t, 3, Options{}, func(r *rig) {
		alive := r.scatter(150)
		for _, n := range r.nodes {
			n.replica.Knobs.ScanPageBytes = 500
		}
		for _, limit := range []int{1, 1000} {
			found := r.nodes["n1"].scanPrefix(t, "key2", limit)
			for name, lives := range alive {
				if found[name] != (lives && name[3] == '2') {
					t.Errorf("%s found %v, alive %v", name, found[name], lives)
				}
			}
		}
		page, err := r.nodes["n1"].replica.Scan(t.Context(), wire.ScanRequest{Last: ring.Slots - 1, Stripped: true, Prefix: []byte("none")})
		if err != nil || len(page.Cells) > 0 || page.Next == nil {
			t.Errorf("an owner's page without a match is %v (%v)", page, err)
		}
	})
}

// Seek finds a row of a slot from any node, also that of a deleted key and one that only a
// single owner holds.
func TestSeek(t *testing.T) {
	bubble(t, 5, Options{}, func(r *rig) {
		p := r.list("k")
		r.leaveBehind(p.Owners[0], "{k}behind", "v", p.Owners[1], p.Owners[2])
		names := []string{"{k}behind"}
		for i := range 30 {
			name := fmt.Sprint("{k}", i)
			op := put(name, "v")
			if i%3 == 0 {
				op.Update.Operation = &always{Kind: replica.Delete}
			}
			r.nodes[p.Owners[i%3]].write(op)
			names = append(names, name)
		}
		for i, name := range names {
			want := rowkey.AppendCell(nil, key(name).Slot, 0, []byte(name))
			looked := 0
			got, err := r.nodes[r.names[i%5]].Seek(context.Background(), 0, 0, key("k").Slot, func(row []byte) bool {
				looked++
				return bytes.Equal(row, want)
			})
			if err != nil || !bytes.Equal(got, want) || looked > len(names) {
				t.Fatal(name, got, err, looked)
			}
		}
		for _, slot := range []uint16{key("k").Slot, key("k").Slot + 1} {
			got, err := r.nodes["n1"].Seek(context.Background(), 0, 0, slot, func(row []byte) bool { return false })
			if err != nil || got != nil {
				t.Fatal(got, err)
			}
		}
		r.setDown(p.Owners[0], true)
		r.setDown(p.Owners[1], true)
		_, err := r.nodes[p.Owners[2]].Seek(context.Background(), 0, 0, key("k").Slot, func([]byte) bool { return false })
		quorumError(t, err, 2, 1)
	})
}

func isScan(kind uint8) bool { return kind == peer.KindKeys || kind == peer.KindScan }

// countPages returns how many requests for pages there were since the last time.
func (r *rig) countPages() int { return r.count(peer.KindKeys) + r.count(peer.KindScan) }

// An owner that fails or says nothing is replaced by another.
func TestScanSlow(t *testing.T) {
	bubble(t, 3, Options{}, func(r *rig) {
		alive := r.scatter(20)
		for _, f := range []fate{{loseReply: true}, {cut: true}, {delay: 300 * time.Millisecond}} {
			r.setFate(func(_, to string, kind uint8) fate {
				if to == "n2" && isScan(kind) {
					return f
				}
				return fate{}
			})
			found := r.nodes["n1"].scanAll(t, 100)
			for name, lives := range alive {
				if found[name] != lives {
					t.Fatal(name, found[name], lives)
				}
			}
		}
		r.setFate(func(_, _ string, kind uint8) fate { return fate{loseRequest: isScan(kind)} })
		_, err := r.nodes["n1"].ScanPage(context.Background(), quorum.ScanQuorum{}, 0, nil, keyspace.Position{}, ring.Slots-1, 10)
		quorumError(t, err, 2, 1)
	})
}

// Each slot is counted once, wherever it is asked.
func TestCount(t *testing.T) {
	bubble(t, 5, Options{}, func(r *rig) {
		for i := range 100 {
			if _, err := r.nodes["n1"].set(fmt.Sprint("k", i), "v"); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(time.Second)
		count := func(n *node) uint64 {
			got, err := n.Count(context.Background(), quorum.ScanQuorum{}, 0)
			if err != nil {
				t.Fatal(err)
			}
			return got.Live
		}
		for _, n := range r.nodes {
			if got := count(n); got != 100 {
				t.Fatalf("%s counts %d", n.name, got)
			}
		}
		expiry := time.Now().Add(time.Hour).UnixMilli()
		ops := []quorum.Write{{Update: replica.Update{Key: key("k1"), Operation: &always{
			Kind: replica.Put, Value: []byte("v"), Expiry: expiry,
		}}}}
		if r.nodes["n2"].Write(context.Background(), quorum.Request{}, ops); ops[0].Err != nil {
			t.Fatal(ops[0].Err)
		}
		time.Sleep(time.Second)
		for _, n := range r.nodes {
			left := expiry - time.Now().UnixMilli()
			k, err := n.Count(context.Background(), quorum.ScanQuorum{}, 0)
			if err != nil || k != (wire.KeyCount{Live: 100, Expiring: 1, TTL: uint64(left)}) {
				t.Fatalf("%s counts %+v, %v", n.name, k, err)
			}
		}
		// A node that fails is replaced, one that is down not asked.
		r.setFate(only("n3", peer.KindCount, fate{cut: true}))
		if got := count(r.nodes["n1"]); got != 100 {
			t.Fatalf("%d without the answer of n3", got)
		}
		r.setFate(nil)
		r.setDown("n2", true)
		if got := count(r.nodes["n1"]); got != 100 {
			t.Fatalf("%d with n2 down", got)
		}
		r.setFate(func(_, _ string, _ uint8) fate { return fate{refuse: peer.ErrOverloaded} })
		_, err := r.nodes["n1"].Count(context.Background(), quorum.ScanQuorum{}, 0)
		quorumError(t, err, 2, 0)
	})
}

// What has been acknowledged is counted, though an owner may not have it yet.
func TestCountMissesNothing(t *testing.T) {
	bubble(t, 3, Options{}, func(r *rig) {
		n1, n2 := r.nodes["n1"], r.nodes["n2"]
		count := func(want wire.KeyCount) {
			t.Helper()
			for _, n := range r.nodes {
				got, err := n.Count(context.Background(), quorum.ScanQuorum{}, 0)
				got.TTL = 0 // it runs
				if err != nil || got != want {
					t.Fatalf("%s counts %+v, %v, want %+v", n.name, got, err, want)
				}
			}
		}
		for i := range 100 {
			if _, err := n1.set(fmt.Sprint("k", i), "v"); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(time.Second)
		count(wire.KeyCount{Live: 100})
		r.setFate(func(_, to string, kind uint8) fate {
			return fate{loseRequest: to == "n1" && kind == peer.KindApply}
		})
		ops := []quorum.Write{put("new", "v"), put("k1", "v"), put("k2", "v")}
		changeOf(ops[1].Update).Expiry = time.Now().Add(time.Hour).UnixMilli()
		ops[2].Update.Operation = &always{Kind: replica.Delete}
		if n2.Write(context.Background(), quorum.Request{}, ops); ops[0].Err != nil || ops[1].Err != nil || ops[2].Err != nil {
			t.Fatal(ops)
		}
		count(wire.KeyCount{Live: 100, Expiring: 1})
	})
}

// With fewer than R owners reachable, a count fails.
func TestCountNeedsR(t *testing.T) {
	bubble(t, 3, Options{}, func(r *rig) {
		r.setDown("n2", true)
		if _, err := r.nodes["n1"].Count(context.Background(), quorum.ScanQuorum{}, 0); err != nil {
			t.Fatal(err)
		}
		r.setDown("n3", true)
		_, err := r.nodes["n1"].Count(context.Background(), quorum.ScanQuorum{}, 0)
		quorumError(t, err, 2, 1)
	})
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

// What a scan costs depends on the keys that are there, and not on how many were deleted, also
// if an owner has missed that, or is away. No deleted key is named.
func TestScanOverDeadKeys(t *testing.T) {
	testenv.Medium(t)
	for _, slots := range []string{"many slots", "one slot"} {
		t.Run(slots, func(t *testing.T) {
			bubble(t, 3, Options{}, func(r *rig) {
				const keys = 3000
				name := func(i int) string {
					if slots == "one slot" {
						return fmt.Sprint("{k}", i)
					}
					return fmt.Sprint("k", i)
				}
				var puts, deletes []quorum.Write
				for i := range keys {
					puts = append(puts, put(name(i), "v"))
					if i%1000 > 0 {
						deletes = append(deletes, put(name(i), ""))
						deletes[len(deletes)-1].Update.Operation = &always{Kind: replica.Delete}
					}
				}
				r.nodes["n1"].write(puts...)
				time.Sleep(time.Second)
				r.setDown("n3", true)
				r.nodes["n1"].write(deletes...)
				for _, n := range []string{"n1", "n2", "n3"} {
					stale := n == "n3" // it is back, and does not know of the deletes
					r.setDown("n3", !stale)
					for range 2 {
						r.countPages()
						found := r.nodes[n].scanAll(t, 10)
						if len(found) != 3 || !found[name(0)] || !found[name(1000)] || !found[name(2000)] {
							t.Errorf("%s finds %d keys", n, len(found))
						}
						if lists, pages := r.count(peer.KindKeys), r.count(peer.KindScan); !stale && max(lists, pages) > 5 {
							t.Errorf("%s has asked for %d lists and %d pages", n, lists, pages)
						}
					}
				}
			})
		})
	}
}

// A page of a scan asks each owner for dead keys only once, however many there are up to the
// next live key, also while an owner is away. The pages together miss no key.
func TestPageOverDeadKeys(t *testing.T) {
	t.Parallel()
	bubble(t, 3, Options{}, func(r *rig) {
		const keys = 5000
		writes := []quorum.Write{put("{k}a", "v"), put("{k}z", "v")}
		for i := range keys {
			op := put(fmt.Sprint("{k}dead", i), "")
			op.Update.Operation = &always{Kind: replica.Delete}
			writes = append(writes, op)
		}
		r.nodes["n1"].write(writes...)
		time.Sleep(time.Second)
		for _, away := range []string{"", "n3"} {
			r.setDown(away, true)
			found, pages := 0, 0
			for at, done := (keyspace.Position{}), false; !done; pages++ {
				r.countPages()
				page, err := r.nodes["n1"].ScanPage(context.Background(), quorum.ScanQuorum{}, 0, nil, at, ring.Slots-1, 10)
				if err != nil {
					t.Fatal(err)
				}
				if asked := r.countPages(); asked > 2 {
					t.Errorf("page %d has asked %d times", pages, asked)
				}
				found, at, done = found+len(page.Keys), page.Next, page.Done
			}
			if found != 2 || pages < 3 {
				t.Errorf("with %q away: %d keys on %d pages, want 2 on several", away, found, pages)
			}
		}
	})
}
