package driver

import (
	"testing"
	"time"

	"github.com/dynaring/dynaring/coordinator/leadership"
	"github.com/dynaring/dynaring/coordinator/route"
)

func TestDeposeRevokesAnAbsentLeaderAtAllMembers(t *testing.T) {
	withThreeNodes(t, func(t *testing.T, a, b, c *rigNode) {
		epoch := a.lead(t)
		if b.Depose("A", time.Now().Add(time.Second)) || b.Epochs().IsRevoked("A", epoch) {
			t.Fatal("a leader that is well is deposed")
		}
		a.isDown.Store(true)
		if !b.Depose("A", time.Now().Add(time.Second)) || !b.Epochs().IsRevoked("A", epoch) || !c.Epochs().IsRevoked("A", epoch) {
			t.Fatal("the epoch is not revoked")
		}
		if b.gate.leads(0) {
			t.Error("it has claimed the slot")
		}
	})
}

// Rule 9 of package commitpoint: the origin may be the node that fails.
func TestDeposeNeedsAProber(t *testing.T) {
	withThreeNodes(t, func(t *testing.T, a, b, _ *rigNode) {
		epoch := a.lead(t)
		b.isDown.Store(true)
		if b.Depose("A", time.Now().Add(time.Second)) || b.Epochs().IsRevoked("A", epoch) {
			t.Error("an isolated node has deposed its leader")
		}
	})
}

func TestDeposeGivesUpOnABusyMember(t *testing.T) {
	withThreeNodes(t, func(t *testing.T, a, b, c *rigNode) {
		a.lead(t)
		a.isDown.Store(true)
		c.isCommitting.Store(true)
		until := time.Now().Add(time.Second)
		if ok, late := b.Depose("A", until), time.Since(until); ok || late < 0 || late > route.PollInterval {
			t.Errorf("it has returned %t, %v after its time", ok, late)
		}
		c.isCommitting.Store(false)
		if !b.Depose("A", time.Now().Add(time.Second)) {
			t.Error("the next try fails too")
		}
	})
}

// The host drops the writes that it holds in a revoked epoch, whoever has revoked that.
func TestHostHearsOfEachRevocationOfItsEpochs(t *testing.T) {
	withThreeNodes(t, func(t *testing.T, a, _, _ *rigNode) {
		for i, step := range []struct {
			event   leadership.Event
			revoked uint64
			calls   int32
		}{
			{leadership.EndEpoch{}, 0, 0},
			{leadership.Revoke{NodeEpoch: leadership.NodeEpoch{Node: "B", Epoch: 1}}, 0, 0},
			{leadership.Abandon{Epoch: 1}, 1, 1},
			{leadership.Drop{Epoch: 1}, 2, 2},
			{leadership.Drop{Epoch: 2}, 2, 2},
			{leadership.Heard{From: "B", Stamp: leadership.Stamp{Revoked: 5}}, 5, 3},
			{leadership.EndEpoch{}, 5, 3},
		} {
			if a.Step(step.event); a.revoked.Load() != step.revoked || a.revocations.Load() != step.calls {
				t.Errorf("after step %d: epoch %d, in %d calls", i, a.revoked.Load(), a.revocations.Load())
			}
		}
	})
}
