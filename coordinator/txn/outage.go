package txn

import (
	"time"

	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/ring/peer"
)

// checkOutage follows an attempt that has to be repeated. A transaction outlasts a hiccup of the other nodes, but only
// one: a peer behind a flapping link seems to have just paused for ever.
func (t *Txn) checkOutage() error {
	err := t.cluster.CheckQuorum(t.opts.W)
	if err == nil {
		return nil
	}
	if t.outageBegan.IsZero() {
		t.outageBegan = time.Now()
	}
	if time.Since(t.outageBegan) < peer.MaxHiccup {
		return nil
	}
	return err
}

// CheckQuorum implements [Cluster].
func (m *Manager) CheckQuorum(w int) error {
	r := m.router.Ring()
	if r == nil {
		return nil
	}
	need := m.router.WriteQuorum(w, len(r.Names()))
	if got := m.router.CountReachable(need, r.Names()); got < need {
		return &route.NoQuorumError{Op: route.OpTransaction, Need: need, Got: got}
	}
	return nil
}
