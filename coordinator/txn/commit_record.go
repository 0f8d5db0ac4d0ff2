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

// This file keeps the records of transactions that were decided, at W nodes, until all parts are stored. If the node
// that has run a transaction does not get that done, each node that keeps its record does.

const (
	// staleRecordAge is how old a record is when its node brings it to its end.
	staleRecordAge = 3 * time.Second
	// recoverTimeout bounds how long that node waits.
	recoverTimeout = 3 * time.Second
	// RecordDeleteInterval is how often a node has the records of its transactions forgotten: their messages travel together.
	RecordDeleteInterval = 20 * time.Millisecond
	// recoverInterval is how often a node looks for such records.
	recoverInterval = time.Second
)

// RecordCopies is a record, and who keeps it.
type RecordCopies struct {
	p       *Participant
	record  *wire.CommitRecord
	need    int
	changed chan struct{} // of one: somebody has answered

	mu      sync.Mutex
	holders []string // that keep it; "" is this one
	pending int      // that have not answered
	deleted bool     // it is to be forgotten
}

// RecordHolders returns the other nodes that can keep a record, the best first: first those that have just answered. If they
// are too few, it waits for more, but not for long: their messages may only be late.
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

// ReplicateRecord has a record kept by this node and others, and waits until enough have it, or the time is over.
func (p *Participant) ReplicateRecord(r *wire.CommitRecord, others []string, need int, until time.Time) *RecordCopies {
	k := &RecordCopies{p: p, record: r, need: need, changed: make(chan struct{}, 1)}
	k.pending++
	p.replica.WriteCommitRecord(&replica.CommitRecordBatch{CommitRecord: *r, Own: true, Done: func(err error) { k.onAnswer("", err) }})
	body, more := wire.AppendCommitRecord(nil, r), 0
	for !k.HasQuorum() && time.Now().Before(until) {
		for len(others) > 0 && k.reserveRequest(need+more) {
			node := others[0]
			others = others[1:]
			p.peers.Call(node, peer.Foreground, wire.KindCommitRecord, body, until, func(r peer.Reply) { k.onAnswer(node, r.Err) })
		}
		if k.isHopeless(len(others)) {
			break
		}
		if !k.wait(min(route.MaxHedgeDelay, time.Until(until))) { // one more each time that it takes long
			more++
		}
	}
	return k
}

// rereplicateRecord is keep for a record that was left behind: too few nodes may have it.
func (p *Participant) rereplicateRecord(r *wire.CommitRecord) *RecordCopies {
	need := p.router.WriteQuorum(0, len(p.router.Ring().Members()))
	return p.ReplicateRecord(r, p.RecordHolders(nil, need), need, time.Now().Add(p.router.Timeout()+bulkTime(r.Cells)))
}

// bulkTime returns how much longer cells may take to reach another node's disk, if some are very large collections.
func bulkTime(cells []wire.KeyedCell) time.Duration {
	if !replica.AnyStaged(cells) {
		return 0
	}
	return wire.StoreTime(cells)
}

// reserveRequest reports whether another node has to be asked, so that n may keep the record.
func (k *RecordCopies) reserveRequest(n int) bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	if len(k.holders)+k.pending >= n {
		return false
	}
	k.pending++
	return true
}

// isHopeless reports whether too few will keep the record, even if so many more are asked.
func (k *RecordCopies) isHopeless(more int) bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	return len(k.holders)+k.pending+more < k.need
}

// wait reports whether an answer comes within some time.
func (k *RecordCopies) wait(most time.Duration) bool {
	timer := time.NewTimer(most)
	defer timer.Stop()
	select {
	case <-k.changed:
		return true
	case <-timer.C:
		return false
	}
}

func (k *RecordCopies) onAnswer(node string, err error) {
	k.mu.Lock()
	k.pending--
	if err == nil {
		k.holders = append(k.holders, node)
	}
	late := k.deleted && err == nil && node != ""
	k.mu.Unlock()
	if late { // only now, so that this does not overtake the record
		k.deleteAt(node)
	}
	select {
	case k.changed <- struct{}{}:
	default:
	}
}

func (k *RecordCopies) HasQuorum() bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	return len(k.holders) >= k.need
}

// Delete has all nodes forget the record: its parts are stored. Nobody waits for that.
func (k *RecordCopies) Delete() {
	k.mu.Lock()
	k.deleted = true
	nodes := slices.Clone(k.holders)
	k.mu.Unlock()
	k.p.replica.WriteCommitRecord(&replica.CommitRecordBatch{CommitRecord: wire.CommitRecord{ID: k.record.ID}, Done: func(error) {}})
	for _, node := range nodes {
		if node != "" {
			k.deleteAt(node)
		}
	}
}

func (k *RecordCopies) deleteAt(node string) {
	nothing := wire.CommitRecord{ID: k.record.ID}
	k.p.peers.Call(node, peer.Foreground, wire.KindCommitRecord, wire.AppendCommitRecord(nil, &nothing), time.Now().Add(k.p.router.Timeout()), func(peer.Reply) {})
}
