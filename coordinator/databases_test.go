package coordinator

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/keyspace"
	"github.com/dynaring/dynaring/coordinator/quorum"
	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/ring/peer"
)

// keysIn returns the keys of a database as a scan from a node finds them.
func (r *rig) keysIn(n *node, db uint8) (names []string) {
	r.t.Helper()
	for at := (keyspace.Position{}); ; {
		page, err := n.ScanPage(context.Background(), quorum.ScanQuorum{}, db, nil, at, ring.Slots-1, 7)
		if err != nil {
			r.t.Fatal(err)
		}
		for _, k := range page.Keys {
			if k.DB != db {
				r.t.Fatalf("%v in database %d", k, db)
			}
			names = append(names, string(k.Key))
		}
		if page.Done {
			slices.Sort(names)
			return names
		}
		at = page.Next
	}
}

// checkDBs compares what every node scans and counts with the keys that are alive.
func (r *rig) checkDBs(want map[uint8]map[string]bool) {
	r.t.Helper()
	for _, name := range r.names {
		n := r.nodes[name]
		others := map[uint8]uint64{}
		for db, keys := range want {
			if got, want := r.keysIn(n, db), slices.Sorted(maps.Keys(keys)); !slices.Equal(got, want) {
				r.t.Fatalf("%s finds %v in database %d, want %v", name, got, db, want)
			}
			if c, err := n.Count(context.Background(), quorum.ScanQuorum{}, db); err != nil || c.Live != uint64(len(keys)) {
				r.t.Fatalf("%s counts %v in database %d, want %d: %v", name, c, db, len(keys), err)
			}
			if db > 0 && len(keys) > 0 {
				others[db] = uint64(len(keys))
			}
		}
		all, err := n.CountOthers(context.Background(), 0)
		got := map[uint8]uint64{}
		for _, c := range all {
			got[c.DB] = c.Live
		}
		if err != nil || !maps.Equal(got, others) {
			r.t.Fatalf("%s counts %v, want %v: %v", name, got, others, err)
		}
	}
}

// The same keys in several databases are different keys, on whichever node a command runs, and
// whatever single owner has missed the writes.
func TestDatabases(t *testing.T) {
	bubble(t, 5, Options{}, func(r *rig) {
		do, rnd := r.client(), rand.New(rand.NewPCG(1, 2))
		want := map[uint8]map[string]bool{0: {}, 1: {}, 2: {}, 15: {}}
		for i := range 120 {
			k := fmt.Sprint("k", i%40)
			db := []uint8{0, 1, 2, 15}[rnd.IntN(4)]
			if rnd.IntN(2) == 0 {
				p := r.list(k)
				r.setFate(only(p.Owners[rnd.IntN(3)], peer.KindApply, fate{loseRequest: true}))
			}
			n := r.nodes[r.names[rnd.IntN(5)]]
			if rnd.IntN(4) > 0 {
				if got := do(n, fmt.Sprintf("%d: SET %s %d", db, k, db)); got != "+OK" {
					t.Fatal(got)
				}
				want[db][k] = true
			} else if got, had := do(n, fmt.Sprintf("%d: DEL %s", db, k)), want[db][k]; got != map[bool]string{true: ":1", false: ":0"}[had] {
				t.Fatal(got, had)
			} else {
				delete(want[db], k)
			}
			r.setFate(nil)
		}
		for db, keys := range want {
			for k := range keys {
				if got := do(r.nodes[r.names[rnd.IntN(5)]], fmt.Sprintf("%d: GET %s", db, k)); got != fmt.Sprintf("$%d %d", len(fmt.Sprint(db)), db) {
					t.Fatalf("%s in database %d: %s", k, db, got)
				}
			}
		}
		r.checkDBs(want)
		time.Sleep(2 * time.Second)
		if err := r.nodes["n2"].Sweep(context.Background(), route.Quorum{}, wire.OnlyDB(1), nil, func(cells []wire.KeyedCell) error {
			for _, kc := range cells {
				seen := kc.Cell.Context()
				if got := do(r.nodes["n2"], fmt.Sprintf("%d: %s %s %s", kc.Key.DB, command.Wipe, kc.Key.Key, command.Token(&seen, kc.Key))); got != "+OK" {
					t.Error(got)
				}
			}
			return nil
		}); err != nil {
			t.Fatal(err)
		}
		clear(want[1])
		r.checkDBs(want)
	})
}

// MOVE and COPY find their keys in two databases, through any node.
func TestBetweenDatabases(t *testing.T) {
	bubble(t, 5, Options{}, func(r *rig) {
		do := r.client()
		for _, name := range r.names {
			for _, step := range [][2]string{
				{"SET {a}1 v", "+OK"},
				{"MOVE {a}1 3", ":1"},
				{"MOVE {a}1 3", ":0"},
				{"3: MOVE {a}1 0", ":1"},
				{"COPY {a}1 {a}1 DB 4", ":1"},
				{"4: COPY {a}1 b DB 5", ":1"},
				{"4: COPY {a}1 b DB 5", ":0"},
				{"5: RENAME b c", "+OK"},
				{"5: GET c", "$1 v"},
				{"5: MOVE c 5", "ERR source and destination objects are the same"},
				{"5: MOVE c 16", "ERR DB index is out of range"},
				{"GET {a}1", "$1 v"},
				{"4: DEL {a}1", ":1"},
				{"5: DEL c b", ":1"},
				{"DEL {a}1 b c", ":1"},
			} {
				if got := do(r.nodes[name], step[0]); got != step[1] {
					t.Fatalf("%s: %s: %q, want %q", name, step[0], got, step[1])
				}
			}
		}
	})
}
