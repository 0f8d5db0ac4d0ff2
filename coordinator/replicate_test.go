package coordinator

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"testing"
	"time"

	"github.com/dynaring/dynaring/coordinator/quorum"
	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/replica"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/storage/version"
)

// prepare returns a transaction's writes of keys, divided among their leaders as node n sees them. A
// leader's Commit stores its copy without a message, unless that leader is failing.
func (r *rig) prepare(n *node, failing string, keys ...string) (all []quorum.Prepared) {
	cells := map[string][]wire.KeyedCell{}
	for _, k := range keys {
		leader := r.list(k).Owners[0]
		cells[leader] = append(cells[leader], wire.KeyedCell{Key: key(k), Cell: sampleCell(r.t, "v", false)})
	}
	for leader, own := range cells {
		all = append(all, quorum.Prepared{Leader: n.PeerName(leader), Cells: own, Commit: func(done func(error)) {
			if leader == failing {
				done(errors.New("the lease has expired"))
				return
			}
			r.nodes[leader].replica.Apply(&replica.ApplyBatch{Cells: own, Done: done})
		}})
	}
	return all
}

// A commit reaches all owners of all its slots, with one message for each other node.
func TestReplicateSendsOneMessageToEachNode(t *testing.T) {
	bubble(t, 5, Options{}, func(r *rig) {
		var keys []string
		for i := range 100 {
			keys = append(keys, fmt.Sprint("k", i))
		}
		n := r.nodes["n1"]
		got := n.Replicate(context.Background(), route.Quorum{}, r.prepare(n, "", keys...))
		<-got.Idle
		if applies, hints := r.count(peer.KindApply), r.count(peer.KindHint); !got.OK || applies != 4 || hints != 0 {
			t.Errorf("ok: %t, after %d messages and %d hints", got.OK, applies, hints)
		}
		for _, k := range keys {
			for name, other := range r.nodes {
				if holds := other.holds(k) != nil; holds != slices.Contains(r.list(k).Owners, name) {
					t.Errorf("%s holds %s: %t", name, k, holds)
				}
			}
		}
	})
}

// A fallback keeps the copy of an owner that is down or silent, even if it is the committing node.
func TestReplicateLeavesHints(t *testing.T) {
	for _, silent := range []bool{false, true} {
		for _, atFallback := range []bool{false, true} {
			bubble(t, 4, Options{}, func(r *rig) {
				n, p := r.outsider("k")
				if !atFallback {
					n = r.nodes[p.Owners[1]]
				}
				if silent {
					r.setFate(only(p.Owners[2], peer.KindApply, fate{loseRequest: true}))
					r.suspect(300*time.Millisecond, p.Owners[2])
				} else {
					r.setDown(p.Owners[2], true)
				}
				got := n.Replicate(context.Background(), route.Quorum{W: 3}, r.prepare(n, "", "k"))
				if keepers := r.hintsFor(p.Owners[2]); !got.OK || len(keepers) != 1 {
					t.Errorf("silent %t, at the fallback %t: ok %t, hints at %v", silent, atFallback, got.OK, keepers)
				}
				<-got.Idle
			})
		}
	}
}

func TestReplicateNeedsTheLeaderAndW(t *testing.T) {
	bubble(t, 3, Options{}, func(r *rig) {
		owners := r.list("k").Owners
		n := r.nodes[owners[1]]
		if n.Replicate(context.Background(), route.Quorum{W: 2}, r.prepare(n, owners[0], "k")).OK {
			t.Error("two owners make up for the leader")
		}
		r.setDown(owners[2], true)
		for w, want := range map[int]bool{2: true, 3: false} {
			if got := n.Replicate(context.Background(), route.Quorum{W: w}, r.prepare(n, "", "k")); got.OK != want {
				t.Errorf("with two of three owners at W = %d: ok %t", w, got.OK)
			}
		}
	})
}

// A SET that an EXPIRE follows is restamped, although the transaction's last write to its key has no value.
func TestRestampSkipsRenewals(t *testing.T) {
	bubble(t, 2, Options{}, func(r *rig) {
		n := r.nodes["n1"]
		set := r.prepare(n, "", "k")[0].Cells[0]
		_, delta, _, err := set.Cell.Renew(version.Mint{Time: n.replica.Timestamp()}, math.MaxInt64, true)
		if err != nil || !delta.Cell().IsBlank() {
			t.Fatalf("the renewal is %v: %v", delta.Cell(), err)
		}
		cells := []wire.KeyedCell{set, {Key: set.Key, Cell: delta.Cell()}}
		got := n.RestampRequests(cells, func(wire.Key) bool { return true }, []wire.Shadowed{{Key: set.Key, Time: n.replica.Timestamp()}})
		if len(got) != 1 || !bytes.Equal(got[0].Args[2], set.Cell.Bytes()) {
			t.Errorf("the restamps are %q", got)
		}
	})
}

// Replicas report a SET that a later time shadows, whether they are the committing node or another one.
func TestReplicateReportsShadowedWrites(t *testing.T) {
	for _, at := range []int{0, 1} {
		bubble(t, 2, Options{}, func(r *rig) {
			n := r.nodes[r.list("k").Owners[at]]
			if _, err := n.set("k", "later"); err != nil {
				t.Fatal(err)
			}
			prepared := r.prepare(n, "", "k")
			shadowed := n.Replicate(context.Background(), route.Quorum{W: 2}, prepared).Shadowed
			for blind, want := range map[bool]int{true: 1, false: 0} {
				if got := n.RestampRequests(prepared[0].Cells, func(wire.Key) bool { return blind }, shadowed); len(got) != want {
					t.Errorf("at owner %d, blind %t: %d writes are restamped", at, blind, len(got))
				}
			}
		})
	}
}

// A commit is announced when only its leader lacks the write. At a lone node, reads that no leader orders wait for the commit instead.
func TestAnnouncedWriteIsFound(t *testing.T) {
	for _, nodes := range []int{1, 3} {
		bubble(t, nodes, Options{}, func(r *rig) {
			n, found := r.nodes[r.list("k").Owners[nodes-1]], make(chan bool, 2)
			prepared := r.prepare(n, "", "k")
			prepared[0].OnCopied = func(isComplete bool) {
				if leaderHolds := r.nodes[r.list("k").Owners[0]].holds("k") != nil; !isComplete || leaderHolds {
					t.Errorf("%d nodes: the copies are complete: %t, and the leader has one: %t", nodes, isComplete, leaderHolds)
				}
				go func() {
					count, err := n.Count(context.Background(), quorum.ScanQuorum{}, 0)
					found <- err == nil && count.Live == 1
				}()
				go func() {
					reads := []quorum.Read{{Key: key("k")}}
					n.Coordinator.Read(context.Background(), quorum.Request{}, reads)
					found <- reads[0].Cell != nil
				}()
				time.Sleep(route.PollInterval)
			}
			<-n.Replicate(context.Background(), route.Quorum{}, prepared).Idle
			if first, second := <-found, <-found; !first || !second {
				t.Errorf("%d nodes: a read has missed the write", nodes)
			}
		})
	}
}
