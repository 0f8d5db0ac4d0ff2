package topology

import (
	"sync/atomic"
	"time"

	"github.com/dynaring/dynaring/ring"
)

// In Redis a failover leaves every slot in its shard. Here slots move to other shards and back, so
// each port remembers which slots it has had, for clients with an earlier table. Times are Unix ms.

const (
	// WalkTime is for how long commands on the keyspace may cover slots that a port has lost.
	WalkTime = int64(time.Hour / time.Millisecond)
	// SettleTime is how long an owner waits before it redirects the clients of a slot that it has lost,
	// so that they get the new table from whichever node they ask.
	SettleTime = int64(time.Second / time.Millisecond)

	longAgo = 1
)

type history struct {
	// lostAt says when each port last lost each slot; nil or 0: never. Tables share the arrays.
	lostAt [1 + MaxReplicaPorts]*[ring.Slots]int64
	gains  int          // how often this node has gained slots
	shown  *atomic.Bool // a client has read this table or an earlier one
}

// MarkShown records that a client has read the table.
func (t *SlotTable) MarkShown() { t.history.shown.Store(true) }

// Succeed makes t, which must not be published yet, the successor of a table. hadKeys says whether the node
// had any keys under that table. If not, as while a cluster is founded, no walk can miss one.
//
// As in Redis, the node's own epoch grows when it gains slots. That tells a client which ticks off
// scanned slots to scan the node again.
func (t *SlotTable) Succeed(before *SlotTable, now int64, hadKeys bool) {
	if t.history = before.history; !hadKeys {
		if !t.history.shown.Load() {
			return
		}
		now = longAgo
	}
	gained := false
	for p := range Port(1 + len(t.Nodes[t.Self].ReplicaPorts)) {
		was, is := &before.Nodes[before.Shard(p)], &t.Nodes[t.Shard(p)]
		for slot := range uint16(ring.Slots) {
			had, has := before.Leader(slot) == was, t.Leader(slot) == is
			if gained = gained || has && !had && p == MasterPort; had && !has {
				t.history.unshare(p, &before.history)[slot] = now
			}
		}
	}
	if gained {
		t.history.gains++
	}
	t.Nodes[t.Self].Epoch += t.history.gains * t.CurrentEpoch()
}

// unshare returns a port's times for writing.
func (h *history) unshare(p Port, before *history) *[ring.Slots]int64 {
	if shared := before.lostAt[p]; h.lostAt[p] == shared {
		if h.lostAt[p] = new([ring.Slots]int64); shared != nil {
			*h.lostAt[p] = *shared
		}
	}
	return h.lostAt[p]
}

// CurrentEpoch returns the highest epoch of all nodes.
func (t *SlotTable) CurrentEpoch() (epoch int) {
	for i := range t.Nodes {
		epoch = max(epoch, t.Nodes[i].Epoch)
	}
	return epoch
}

// SlotsSince returns the slots of a port's shard, and those that it has lost after a time.
func (t *SlotTable) SlotsSince(p Port, since int64) []ring.Range {
	var lost []ring.Range
	if times := t.history.lostAt[p]; times != nil {
		for slot := range uint16(ring.Slots) {
			switch last := len(lost) - 1; {
			case times[slot] <= max(since, longAgo):
			case last >= 0 && lost[last].Hi+1 == slot:
				lost[last].Hi = slot
			default:
				lost = append(lost, ring.Range{Lo: slot, Hi: slot})
			}
		}
	}
	return ring.JoinRanges(append(lost, t.Led(t.Shard(p))...))
}

// HandedBack returns when this node ceased to lead a slot whose leader now outranks it; else 0.
func (t *SlotTable) HandedBack(slot uint16) int64 {
	if times := t.history.lostAt[MasterPort]; times != nil && t.Ranges[t.at[slot]].Outranked {
		return times[slot]
	}
	return 0
}
