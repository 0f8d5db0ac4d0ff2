package coordinator

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/forward"
	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/replica"
	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/storage/version"
)

// A timeout says nothing about a peer: this process may have been paused while it waited.
func TestOwnPauseBlamesNobody(t *testing.T) {
	bubble(t, 3, Options{}, func(r *rig) {
		owners := r.list("k").Owners
		n := r.nodes[owners[0]]
		if n.Observe(owners[1], peer.KindApply, time.Now().Add(-time.Minute), peer.ErrTimeout); n.Degraded(owners[1]) {
			t.Error("the peer is passed over")
		}
	})
}

// A reachable node whose disk hangs is degraded after the first timeout. No request waits for
// it any more, though it is still sent its copies, and it is used again once its disk answers.
func TestHangingDiskDegradesNode(t *testing.T) {
	bubble(t, 5, Options{}, func(r *rig) {
		p := r.list("k")
		sick, n := p.Owners[0], r.nodes[p.Owners[1]]
		r.setSync(sick, 3*time.Second)
		all := put("k", "v")
		all.W = 3
		if w := n.write(all); w[0].Err != nil { // covered once it is degraded
			t.Fatal(w[0].Err)
		}
		time.Sleep(route.DefaultTimeout)
		if s := n.Stats(); !n.Degraded(sick) || s.Degraded != 1 {
			t.Fatalf("%+v", s)
		}
		r.count(peer.KindApply)
		began := time.Now()
		if w := n.write(all); w[0].Err != nil {
			t.Fatal(w[0].Err)
		}
		if took := time.Since(began); took > 5*time.Millisecond || r.count(peer.KindApply) != 2 {
			t.Fatalf("took %v", took)
		}
		if to, err := n.Route(key("k").Slot, command.RMW); to != "" || err != nil {
			t.Fatal("a node that cannot store orders changes", to, err)
		}
		if v, err := n.incr("{k}n"); v != "1" || err != nil {
			t.Fatal(v, err)
		}
		time.Sleep(time.Second)
		if !n.Degraded(sick) {
			t.Fatal("its disk still hangs")
		}
		r.setSync(sick, 0)
		time.Sleep(5 * time.Second)
		if n.Degraded(sick) || n.Stats().Degraded != 0 {
			t.Fatal("it is still passed over")
		}
		if text(r.nodes[sick].holds("k")) != "v" {
			t.Fatal("it was not sent what it is to have")
		}
		if to, err := n.Route(key("k").Slot, command.RMW); to != sick || err != nil {
			t.Fatal("it is not used again", to, err)
		}
	})
}

// A degraded node that goes down is not used when it is back, while its disk still hangs.
func TestDegradedStaysSoWhileDown(t *testing.T) {
	bubble(t, 5, Options{}, func(r *rig) {
		p := r.list("k")
		sick, n := p.Owners[0], r.nodes[p.Owners[1]]
		r.setSync(sick, 3*time.Second)
		if w := n.write(put("k", "v")); w[0].Err != nil {
			t.Fatal(w[0].Err)
		}
		time.Sleep(route.DefaultTimeout)
		r.setDown(sick, true)
		time.Sleep(3 * degradedFor)
		r.setDown(sick, false)
		if !n.Degraded(sick) {
			t.Fatal("it is used, though its disk hangs")
		}
		r.setSync(sick, 0)
		time.Sleep(5 * time.Second)
		if n.Degraded(sick) {
			t.Fatal("it is still passed over")
		}
	})
}

// If the node that runs a write has to sync before it answers, other nodes stop forwarding to
// it once a command has taken too long. It also forwards its own clients' commands.
func TestSlowCoordinatorIsDegraded(t *testing.T) {
	bubbleOne(t, 5, func(r *rig) {
		p := r.list("k")
		sick, n := r.nodes[p.Owners[0]], r.nodes[p.Fallbacks()[0]]
		r.setSync(sick.name, 3*time.Second)
		if reply, err := n.incr("k"); reply != "1" || err != nil {
			t.Fatalf("a coordinator whose disk stalls answers %q, %v", reply, err)
		}
		time.Sleep(5 * time.Second)
		r.setSync(sick.name, 8*time.Second)
		if reply, err := n.incr("k"); err != nil || !strings.HasPrefix(reply, "UNCERTAIN") {
			t.Fatalf("a coordinator whose disk hangs answers %q, %v", reply, err)
		}
		if !n.Degraded(sick.name) || !sick.Degraded(sick.name) {
			t.Fatal("it is not passed over", n.Degraded(sick.name), sick.Degraded(sick.name))
		}
		if to, err := sick.Route(key("k").Slot, command.RMW); to == "" || err != nil {
			t.Fatal("it goes on by itself", to, err)
		}
		for range 10 {
			began := time.Now()
			if reply, err := n.incr("k"); err != nil || strings.HasPrefix(reply, "UNCERTAIN") || time.Since(began) > route.FairWait {
				t.Fatal(time.Since(began), reply, err)
			}
			time.Sleep(degradedFor / 2)
		}
		r.setSync(sick.name, 0)
		time.Sleep(5 * time.Second)
		if to, err := n.Route(key("k").Slot, command.RMW); to != sick.name || err != nil {
			t.Fatal("it is not used again", to, err)
		}
	})
}

// When all owners' disks stall together, one of them still leads, and no fallback that would know nothing of the order.
func TestSharedStallKeepsAnOwnerLeading(t *testing.T) {
	bubble(t, 5, Options{}, func(r *rig) {
		out, p := r.outsider("k")
		for _, owner := range p.Owners {
			out.Degrade(owner, command.ErrSlowDisk)
		}
		if to, err := out.Route(key("k").Slot, command.RMW); to != p.Owners[1] || err != nil {
			t.Errorf("%q leads for the owners %v: %v", to, p.Owners, err)
		}
	})
}

// Where one synced copy is enough, a write waits for the first disk that syncs, and the others are asked only if the leader's is late.
func TestLateSyncIsHedged(t *testing.T) {
	const stall = 2 * time.Second
	for slowDisks, want := range []time.Duration{0, route.MaxHedgeDelay, route.MaxHedgeDelay, stall} {
		bubbleOne(t, 3, func(r *rig) {
			r.setFate(nil)
			owners := r.list("k").Owners
			for _, name := range owners[:slowDisks] {
				r.setSync(name, stall)
				defer r.setSync(name, 0)
			}
			began := time.Now()
			reply, err := r.nodes[owners[1]].incr("k")
			if took := time.Since(began); reply != "1" || err != nil || took < want || took > want+2*route.PollInterval {
				t.Errorf("with %d slow disks: %q, %v after %v, want about %v", slowDisks, reply, err, took, want)
			}
			time.Sleep(route.PollInterval) // the first answer can come before the second node is asked
			if asked := r.count(peer.KindProbe); asked != min(slowDisks, 1)*2 {
				t.Errorf("with %d slow disks, %d nodes were asked to sync", slowDisks, asked)
			}
		})
	}
}

// A leader's sync that fails is replaced as a late one is.
func TestFailedSyncIsHedged(t *testing.T) {
	bubbleOne(t, 3, func(r *rig) {
		r.setFate(nil)
		owners := r.list("k").Owners
		r.failSyncs(owners[0])
		if reply, err := r.nodes[owners[1]].incr("k"); reply != "1" || err != nil || r.count(peer.KindProbe) == 0 {
			t.Errorf("it answers %q, %v, or no node was asked to sync", reply, err)
		}
		time.Sleep(time.Second)
	})
}

// If the disk of a key's first owner is full, nothing is stored there, and the next owner leads
// the slot, whichever node is asked.
func TestFullDiskIsRoutedAround(t *testing.T) {
	bubble(t, 5, Options{}, func(r *rig) {
		out, p := r.outsider("k")
		first, second := r.nodes[p.Owners[0]], r.nodes[p.Owners[1]]
		r.setFull(first.name, true)
		if v, err := out.incr("k"); v != "1" || err != nil {
			t.Fatal(v, err)
		}
		if s := out.Stats(); s.Rerouted != 1 || !out.Degraded(first.name) {
			t.Fatalf("%+v", s)
		}
		if v, err := out.incr("k"); v != "2" || err != nil || out.Stats().Rerouted != 1 {
			t.Fatal(v, err, out.Stats().Rerouted)
		}
		if v, err := first.incr("k"); v != "3" || err != nil || !first.Degraded(first.name) {
			t.Fatal(v, err)
		}
		if v, err := first.set("{k}blind", "v"); v != "OK" || err != nil {
			t.Fatal(v, err)
		}
		if first.holds("k") != nil || second.holds("k").Versions[0].Dot.Actor != second.store.Actor() {
			t.Fatal("not the second owner")
		}
		if got := r.hintsFor(first.name); len(got) == 0 {
			t.Fatal("nobody keeps it for the first owner")
		}
		r.setFull(first.name, false)
		if to, err := out.Route(key("k").Slot, command.RMW); to != first.name || err != nil {
			t.Fatal(to, err)
		}
		if to, err := first.Route(key("k").Slot, command.RMW); to != "" || err != nil {
			t.Fatal(to, err)
		}
		time.Sleep(time.Second)
	})
}

// Where all disks are full, clients are told so, whichever node they ask.
func TestFullDisksAreNamed(t *testing.T) {
	bubble(t, 3, Options{}, func(r *rig) {
		for _, name := range r.names {
			r.setFull(name, true)
		}
		for range 3 {
			for _, name := range r.names {
				n := r.nodes[name]
				x := forward.Exec{Commands: []forward.Command{{Slot: key("k").Slot, Class: command.RMW, Key: key("k"), Args: [][]byte{[]byte("INCR"), []byte("k")}}}}
				n.Forward(context.Background(), r.names[(slices.Index(r.names, name)+1)%3], &x)
				if text, _ := route.Fault(x.Commands[0].Err, nil); !strings.HasPrefix(text, "NOQUORUM") || !strings.Contains(text, "disk full") {
					t.Errorf("%s answers %s: %v", name, text, x.Commands[0].Err)
				}
			}
		}
	})
}

// A degraded node is still used if there is no other.
func TestDegradedNodeIsLastResort(t *testing.T) {
	bubble(t, 3, Options{}, func(r *rig) {
		p := r.list("k")
		n := r.nodes[p.Owners[1]]
		for _, name := range r.names {
			n.Degrade(n.PeerName(name), errors.New("it is said to be full"))
		}
		if to, err := n.Route(key("k").Slot, command.RMW); to != p.Owners[0] || err != nil {
			t.Fatal(to, err)
		}
		if w := n.write(put("k", "v")); w[0].Err != nil {
			t.Fatal(w[0].Err)
		}
		r.setDown(p.Owners[0], true)
		r.setDown(p.Owners[2], true)
		if to, err := n.Route(key("k").Slot, command.RMW); to != "" || err != nil {
			t.Fatal(to, err)
		}
	})
}

// A node whose own replica hangs forwards commands until the replica works again.
func TestOwnHangIsRoutedAround(t *testing.T) {
	bubble(t, 5, Options{}, func(r *rig) {
		p := r.list("k")
		n := r.nodes[p.Owners[0]]
		hold := make(chan struct{})
		stuck := put("k", "v")
		change := *changeOf(stuck.Update)
		stuck.Update.Operation = decide(func(*version.Cell, int64) (replica.Change, error) {
			<-hold
			return change, nil
		})
		go func() {
			time.Sleep(2 * route.DefaultTimeout)
			close(hold)
		}()
		done := make(chan error, 1)
		go func() { done <- n.write(stuck)[0].Err }()
		time.Sleep(route.DefaultTimeout + time.Millisecond)
		for _, class := range []command.Class{command.Reading, command.Blind, command.RMW} {
			if to, err := n.Route(key("k").Slot, class); to == "" || err != nil {
				t.Fatal(class, err)
			}
		}
		if err := <-done; err != nil {
			t.Fatal(err)
		}
		time.Sleep(degradedFor)
		if to, err := n.Route(key("k").Slot, command.Blind); to != "" || err != nil {
			t.Fatal(to, err)
		}
	})
}

// An owner whose disk is full forwards what it cannot run, also if it is the read repair before
// the write that fails.
func TestFullDiskBeforeCatchingUp(t *testing.T) {
	for _, together := range []bool{false, true} {
		bubble(t, 5, Options{}, func(r *rig) {
			run, p := r.pipelines(together), r.list("k")
			for _, name := range p.Owners {
				at := r.nodes[name]
				run(at, "SET k old")
				r.setFull(name, true)
				for range 100 {
					for _, c := range append(run(at, "SET k v", "GET k"), run(at, "DEL k", "INCR k")...) {
						if c.Err != nil {
							t.Fatalf("together: %v, at %s: %s: %v", together, name, c.Name, c.Err)
						}
					}
					time.Sleep(17 * time.Millisecond)
				}
				r.setFull(name, false)
				time.Sleep(3 * time.Second)
			}
		})
	}
}
