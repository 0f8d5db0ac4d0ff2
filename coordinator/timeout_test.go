package coordinator

import (
	"testing"
	"time"

	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/replica/wire"
)

// With one node down every write needs the other two. If one of them is silent for a
// moment, as under load, the write waits for it; if it is gone, the write does not.
func TestMomentOfSilence(t *testing.T) {
	bubble(t, 3, Options{}, func(r *rig) {
		p := r.list("k")
		n := r.nodes[p.Owners[0]]
		r.setDown(p.Owners[2], true)
		write := func() (time.Duration, error) {
			began := time.Now()
			err := n.write(put("k", "v"))[0].Err
			return time.Since(began), err
		}
		if _, err := write(); err != nil {
			t.Fatal(err)
		}
		time.Sleep(2 * route.LongOutage) // without any request
		r.setDown(p.Owners[1], true)
		time.AfterFunc(route.ReconnectGrace/2, func() { r.setDown(p.Owners[1], false) })
		if took, err := write(); err != nil || took < route.ReconnectGrace/2 {
			t.Errorf("%v after %v", err, took)
		}
		if cell, err := n.read("k", 2); err != nil || cell == nil {
			t.Error(cell, err)
		}
		r.setDown(p.Owners[1], true)
		took, err := write()
		quorumError(t, err, 2, 1)
		if took < route.ReconnectGrace || took > 2*route.ReconnectGrace {
			t.Errorf("gave up after %v", took)
		}
		time.Sleep(route.LongOutage)
		took, err = write()
		quorumError(t, err, 2, 1)
		if took > route.PollInterval {
			t.Errorf("waited %v for a node that is gone", took)
		}
	})
}

// An owner that needs a read repair while its disk hangs does not wait for the sync. The other owners
// are its quorum, and it is degraded.
func TestStuckOwnerGoesOn(t *testing.T) {
	bubble(t, 5, Options{}, func(r *rig) {
		do := r.client()
		out, p := r.outsider("k")
		first, second := r.nodes[p.Owners[0]], r.nodes[p.Owners[1]]
		r.setDown(first.name, true)
		if got := do(second, "SET k 5"); got != "+OK" {
			t.Fatal(got)
		}
		r.setDown(first.name, false)
		r.setSync(first.name, 10*time.Second)
		time.Sleep(2 * wire.BusyDisk)
		if got := do(out, "APPEND k 0"); got != ":2" {
			t.Error(got)
		}
		if !out.Degraded(first.name) {
			t.Error("its disk hangs, and it is not passed over")
		}
	})
}
