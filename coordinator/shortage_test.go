package coordinator

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/ring"
)

// keysOf returns a key in every range of slots with the same preference list.
func keysOf(r *ring.Ring, prefix string) []string {
	stretches := r.Ranges()
	keys := make([]string, len(stretches))
	for i, left := 0, len(keys); left > 0; i++ {
		k := fmt.Sprint(prefix, i)
		at, _ := slices.BinarySearchFunc(stretches, ring.Slot([]byte(k)), func(s ring.Segment, slot uint16) int {
			return int(s.Range.Hi) - int(slot)
		})
		if keys[at] == "" {
			keys[at], left = k, left-1
		}
	}
	return keys
}

// Whichever nodes are away, a node reports a shortage exactly where writing some key, or
// reading one that does not exist, fails.
func TestShortageIsWhatClientsSee(t *testing.T) {
	bubble(t, 5, Options{}, func(r *rig) {
		n, others := r.nodes["n1"], r.names[1:]
		seen := map[string]bool{}
		for away := range 1 << len(others) {
			for i, name := range others {
				r.setDown(name, away&(1<<i) != 0)
			}
			time.Sleep(time.Second)
			failed := 0
			for _, k := range keysOf(n.View().Ring, fmt.Sprint(away, "-")) {
				_, reading := n.get(k)
				_, writing := n.set(k, "v")
				if reading != nil || writing != nil {
					failed++
				}
			}
			err := n.Shortage()
			if (err != nil) != (failed > 0) {
				t.Errorf("away %04b: %d keys cannot be used, and the node says %v", away, failed, err)
			}
			if short, ok := errors.AsType[*route.ShortageError](err); ok {
				if seen[string(short.Op)] = true; short.Minor {
					t.Errorf("away %04b: a node in the minority has a minor shortage: %v", away, err)
				}
			}
		}
		if !seen["write"] || !seen["read of a new key"] {
			t.Errorf("the test has met a shortage for %v only", seen)
		}
	})
}

// A shortage names the missing nodes, also one that answers but is degraded.
func TestShortageNamesWhoIsMissing(t *testing.T) {
	bubble(t, 3, Options{}, func(r *rig) {
		n := r.nodes["n1"]
		r.setDown("n2", true)
		if err := n.Shortage(); err != nil {
			t.Fatal(err)
		}
		n.Degrade("n3", command.ErrSlowDisk)
		want := "n2 cannot be reached, n3 cannot store, so writes fail for every key (a write needs 2 nodes, and has 1)"
		if err := n.Shortage(); err == nil || err.Error() != want {
			t.Errorf("%v, want %s", err, want)
		}
		r.setDown("n3", true)
		want = "n2, n3 cannot be reached, so reads and writes fail for every key (a write needs 2 nodes, and has 1)"
		if err := n.Shortage(); err == nil || err.Error() != want {
			t.Errorf("%v, want %s", err, want)
		}
		n.setView(route.View{})
		if err := n.Shortage(); !errors.Is(err, ring.ErrLoading) {
			t.Errorf("%v before the ring is known", err)
		}
	})
}

func TestShortageOfSomeKeys(t *testing.T) {
	e := &route.ShortageError{Slots: 64, Op: route.OpWrite, Need: 2, Can: 1, Unreachable: []string{"n2", "n3"}}
	if got := e.Error(); !strings.Contains(got, "64 of 16384 slots") || !strings.Contains(got, "n2, n3 cannot") {
		t.Error(got)
	}
}

// If every member can be reached, the shortage names the pending owners.
func TestShortageWhileDataIsOnItsWay(t *testing.T) {
	e := &route.ShortageError{Slots: ring.Slots, Op: route.OpRead, Need: 2, Can: 1, Pending: []string{"n2", "n3"}}
	if got, want := e.Error(), "n2, n3 cannot be read yet, so reads fail for every key (a read needs 2 nodes, and has 1)"; got != want {
		t.Errorf("%s, want %s", got, want)
	}
	e.Pending = nil
	if got, want := e.Error(), "reads fail for every key (a read needs 2 nodes, and has 1)"; got != want {
		t.Errorf("%s, want %s", got, want)
	}
}
