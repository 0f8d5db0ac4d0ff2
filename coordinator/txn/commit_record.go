package txn

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/dynaring/dynaring/coordinator/quorum"
	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/replica"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring/peer"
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
	// urgentRecordAge replaces staleRecordAge when a node waits for the recovery. It is negative
	// because a new record's age starts below 0, by the time that its writes may take to be stored
	// (wire.StoreTime, which grows with their size). So it selects every record, except those
	// whose writes may take longer than that node waits.
	urgentRecordAge = -recoverTimeout
	// recordDeleteInterval aligns the deletions of records in time, so that their messages
	// share network writes.
	recordDeleteInterval = 20 * time.Millisecond
	// recoverInterval is how often a node looks for stale records.
	recoverInterval = time.Second
	// maxRecoveries bounds how many records a node recovers at a time.
	maxRecoveries = 8
)

// recordCopies tracks which nodes store a commit record.
type recordCopies struct {
	p         *Participant
	id        wire.TxnID
	hasQuorum bool

	mu      sync.Mutex
	remote  []string // the other nodes that have acknowledged the record
	deleted bool     // Delete was called
}

// recordHolders returns the other nodes that can store a commit record, in order of preference.
// answered come first: they have just responded. If there are too few for a quorum of need, it
// waits briefly, as their messages may only be late.
func (p *Participant) recordHolders(answered []string, need int) []string {
	for began := time.Now(); ; time.Sleep(route.PollInterval) {
		v, nodes := p.router.View(), slices.Clone(answered)
		for _, least := range []route.Health{route.Healthy, route.Suspected, route.Degraded} {
			for _, m := range v.Ring.Members() {
				health := p.router.HealthIn(&v, m.Name, nodes)
				if m.Leaving { // it cannot stop while it holds a record
					health = min(health, route.Degraded)
				}
				if m.Name != p.router.Self() && health == least {
					nodes = append(nodes, m.Name)
				}
			}
		}
		if len(nodes) >= need-1 || time.Since(began) >= route.ReconnectGrace {
			return nodes
		}
	}
}

// placeOwnCopy returns others with this node ("") inserted, in the order in which they are asked to
// store a commit record. Normally this node is first, which saves a message.
//
// But a record that only its coordinator has is invisible while the coordinator is down, and commits
// when the coordinator is back, after other transactions have read the old values. With WATCH that
// would corrupt the keys. So for a watched transaction this node comes after another one: last, or
// last of the quorum if the durability mode relies on this node's sync. So does an ejected node, whose disk may hang.
func (p *Participant) placeOwnCopy(others []string, need int, watched bool) []string {
	at := 0
	switch {
	case need < 2 || !watched && !p.router.IsEjected(""):
	case p.replica.OnlyCoordinatorSyncs():
		at = need - 1
	default:
		at = len(others)
	}
	return slices.Insert(others, at, "")
}

// replicateRecord stores a commit record on need of nodes, the earlier ones if possible. Unless this
// node is the first, it stores its copy only after another node has acknowledged one. replicateRecord
// returns when the quorum is reached, when that has become impossible, or at the deadline.
func (p *Participant) replicateRecord(r *wire.CommitRecord, nodes []string, need int, until time.Time) *recordCopies {
	c := &recordCopies{p: p, id: r.ID}
	body, mayStore := wire.AppendCommitRecord(nil, r), nodes[0] == ""
	var ownCopy *replica.CommitRecordBatch // asked for, but not yet queued
	storeOwnCopy := func() {
		if mayStore && ownCopy != nil {
			p.replica.CommitRecords().Write(ownCopy)
			ownCopy = nil
		}
	}
	acks := quorum.Gather(context.Background(), quorum.Round[struct{}]{
		Nodes: nodes, Need: need, HedgeAfter: route.MaxHedgeDelay, Deadline: until,
		Answer: func(_ int, _ struct{}, err error) bool {
			mayStore = mayStore || err == nil
			storeOwnCopy()
			return false
		},
		Ask: func(i int, done func(struct{}, error)) {
			if nodes[i] == "" {
				ownCopy = &replica.CommitRecordBatch{CommitRecord: *r, Own: true, Done: func(err error) { done(struct{}{}, err) }}
				storeOwnCopy()
				return
			}
			p.peers.Call(nodes[i], peer.Foreground, peer.KindCommitRecord, body, until, func(reply peer.Reply) {
				if reply.Err == nil {
					c.addHolder(nodes[i])
				}
				done(struct{}{}, reply.Err)
			})
		},
	})
	c.hasQuorum = acks >= need
	return c
}

// rereplicateRecord restores the write quorum of a record that is being recovered: its
// coordinator may have failed before W nodes had it.
func (p *Participant) rereplicateRecord(r *wire.CommitRecord) *recordCopies {
	need := p.router.WriteQuorum(0, len(p.router.Ring().Members()))
	return p.replicateRecord(r, p.placeOwnCopy(p.recordHolders(nil, need), need, false), need, time.Now().Add(p.router.Timeout()+p.bulkTime(r.Cells)))
}

// bulkTime returns the extra time that very large collections among cells need to reach another
// node's disk.
func (p *Participant) bulkTime(cells []wire.KeyedCell) time.Duration {
	if !p.replica.AnyStaged(cells) {
		return 0
	}
	return wire.StoreTime(cells)
}

// addHolder notes another node's acknowledgement, which may arrive after Delete.
func (c *recordCopies) addHolder(node string) {
	c.mu.Lock()
	c.remote = append(c.remote, node)
	deleted := c.deleted
	c.mu.Unlock()
	if deleted { // not earlier, or the deletion could overtake the record
		c.deleteAt(node)
	}
}

// reachedQuorum reports whether enough nodes have acknowledged the record.
func (c *recordCopies) reachedQuorum() bool { return c.hasQuorum }

// deleteAll removes the record from all its holders, in the background. The caller has stored the
// transaction's writes.
func (c *recordCopies) deleteAll() {
	c.mu.Lock()
	c.deleted = true
	nodes := slices.Clone(c.remote)
	c.mu.Unlock()
	c.p.replica.CommitRecords().Write(&replica.CommitRecordBatch{CommitRecord: wire.CommitRecord{ID: c.id}, Done: func(error) {}})
	for _, node := range nodes {
		c.deleteAt(node)
	}
}

func (c *recordCopies) deleteAt(node string) {
	body := wire.AppendCommitRecord(nil, &wire.CommitRecord{ID: c.id})
	c.p.peers.Call(node, peer.Foreground, peer.KindCommitRecord, body, time.Now().Add(c.p.router.Timeout()), func(peer.Reply) {})
}
