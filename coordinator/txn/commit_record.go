package txn

import (
	"slices"
	"sync"
	"time"

	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/replica"
	"github.com/dynaring/dynaring/replica/peer"
	"github.com/dynaring/dynaring/replica/wire"
)

// This file replicates commit records. A two-phase commit is decided once W nodes store its
// commit record, which holds all of its writes. The record stays until the owners have stored
// the writes. If the coordinator fails before that, any holder of the record completes the
// transaction (recover.go).

const (
	// staleRecordAge is the age at which a record's holder recovers the transaction.
	staleRecordAge = 3 * time.Second
	// recoverTimeout bounds the wait for a recovery.
	recoverTimeout = 3 * time.Second
	// RecordDeleteInterval aligns the deletions of records in time, so that their messages
	// share network writes.
	RecordDeleteInterval = 20 * time.Millisecond
	// recoverInterval is how often a node looks for stale records.
	recoverInterval = time.Second
	// maxRecoveries bounds how many records a node recovers at a time.
	maxRecoveries = 8
)

// RecordCopies tracks which nodes store a commit record.
type RecordCopies struct {
	p       *Participant
	record  *wire.CommitRecord
	need    int
	changed chan struct{} // capacity 1; a token means that a node has answered

	mu      sync.Mutex
	holders []string // the nodes that have acknowledged the record; "" is this node
	pending int      // requests without an answer
	deleted bool     // Delete was called
}

// RecordHolders returns the other nodes that can store a commit record, in order of preference.
// answered come first: they have just responded. If there are too few for a quorum of need, it
// waits briefly, as their messages may only be late.
func (p *Participant) RecordHolders(answered []string, need int) []string {
	for began := time.Now(); ; time.Sleep(route.PollInterval) {
		v, nodes := p.router.View(), slices.Clone(answered)
		for _, least := range []route.Health{route.Healthy, route.Suspected, route.Degraded} {
			for _, m := range v.Ring.Members() {
				if m.Name != p.router.Self() && p.router.HealthIn(&v, m.Name, nodes) == least {
					nodes = append(nodes, m.Name)
				}
			}
		}
		if len(nodes) >= need-1 || time.Since(began) >= route.ReconnectGrace {
			return nodes
		}
	}
}

// ReplicateRecord stores a commit record on this node and on some of others. It returns when
// need nodes have the record, when that has become impossible, or at the deadline.
func (p *Participant) ReplicateRecord(r *wire.CommitRecord, others []string, need int, until time.Time) *RecordCopies {
	c := &RecordCopies{p: p, record: r, need: need, changed: make(chan struct{}, 1)}
	c.pending++
	p.replica.WriteCommitRecord(&replica.CommitRecordBatch{CommitRecord: *r, Own: true, Done: func(err error) { c.onAnswer("", err) }})
	body, more := wire.AppendCommitRecord(nil, r), 0
	for !c.HasQuorum() && time.Now().Before(until) {
		for len(others) > 0 && c.reserveRequest(need+more) {
			node := others[0]
			others = others[1:]
			p.peers.Call(node, peer.Foreground, wire.KindCommitRecord, body, until, func(r peer.Reply) { c.onAnswer(node, r.Err) })
		}
		if c.isHopeless(len(others)) {
			break
		}
		if !c.wait(min(route.MaxHedgeDelay, time.Until(until))) { // hedge: ask one more node
			more++
		}
	}
	return c
}

// rereplicateRecord restores the write quorum of a record that is being recovered: its
// coordinator may have failed before W nodes had it.
func (p *Participant) rereplicateRecord(r *wire.CommitRecord) *RecordCopies {
	need := p.router.WriteQuorum(0, len(p.router.Ring().Members()))
	return p.ReplicateRecord(r, p.RecordHolders(nil, need), need, time.Now().Add(p.router.Timeout()+bulkTime(r.Cells)))
}

// bulkTime returns the extra time that very large collections among cells need to reach another
// node's disk.
func bulkTime(cells []wire.KeyedCell) time.Duration {
	if !replica.AnyStaged(cells) {
		return 0
	}
	return wire.StoreTime(cells)
}

// reserveRequest counts one more request, unless n nodes already have the record or were asked.
func (c *RecordCopies) reserveRequest(n int) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.holders)+c.pending >= n {
		return false
	}
	c.pending++
	return true
}

// isHopeless reports whether the quorum is out of reach, even if more nodes are asked.
func (c *RecordCopies) isHopeless(more int) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.holders)+c.pending+more < c.need
}

// wait reports whether an answer arrives in time.
func (c *RecordCopies) wait(most time.Duration) bool {
	timer := time.NewTimer(most)
	defer timer.Stop()
	select {
	case <-c.changed:
		return true
	case <-timer.C:
		return false
	}
}

func (c *RecordCopies) onAnswer(node string, err error) {
	c.mu.Lock()
	c.pending--
	if err == nil {
		c.holders = append(c.holders, node)
	}
	late := c.deleted && err == nil && node != ""
	c.mu.Unlock()
	if late { // not earlier, or the deletion could overtake the record
		c.deleteAt(node)
	}
	select {
	case c.changed <- struct{}{}:
	default:
	}
}

// HasQuorum reports whether enough nodes have acknowledged the record.
func (c *RecordCopies) HasQuorum() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.holders) >= c.need
}

// Delete removes the record from all its holders, in the background. The caller has stored the
// transaction's writes.
func (c *RecordCopies) Delete() {
	c.mu.Lock()
	c.deleted = true
	nodes := slices.Clone(c.holders)
	c.mu.Unlock()
	c.p.replica.WriteCommitRecord(&replica.CommitRecordBatch{CommitRecord: wire.CommitRecord{ID: c.record.ID}, Done: func(error) {}})
	for _, node := range nodes {
		if node != "" {
			c.deleteAt(node)
		}
	}
}

func (c *RecordCopies) deleteAt(node string) {
	nothing := wire.CommitRecord{ID: c.record.ID}
	c.p.peers.Call(node, peer.Foreground, wire.KindCommitRecord, wire.AppendCommitRecord(nil, &nothing), time.Now().Add(c.p.router.Timeout()), func(peer.Reply) {})
}
