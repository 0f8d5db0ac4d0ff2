package txn

import (
	"time"

	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/replica/wire"
)

// This file ends the locks and lock requests whose coordinator has failed. No command goes around a lock, so a leader
// waits for the TTL only if it knows no better. To end a lock is safe at any time: see rule 8 of package leadership.

// ejectedTTL is the TTL of an ejected coordinator, which does not renew the locks of what may be stuck on its disk. Those that it
// renews have to stay: to end a lock takes a failover, which would revoke the epoch of the retry too, and so on.
const ejectedTTL = LockTTL / 2

// expireLocks runs periodically while a transaction holds or awaits locks.
func (p *Participant) expireLocks() {
	t := p.locks
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.checkScheduled = !t.closed && t.table.Len() > 0; !t.checkScheduled {
		return
	}
	time.AfterFunc(ttlCheckInterval, p.expireLocks)
	for _, id := range t.table.Expired(time.Now()) {
		p.expire(id)
	}
	for _, id := range t.table.Expired(time.Now().Add(LockTTL - ejectedTTL)) {
		if l := t.holders[id]; l != nil && l.coordinator != "" && p.router.Status(l.coordinator).IsEjected() {
			p.expire(id)
		}
	}
	pinged := map[string]bool{}
	for id, node := range t.table.All() {
		switch l, status := t.holders[id], p.router.Status(node); {
		case status.Contact == route.Local, l != nil && !l.isIdle():
		case status.Contact == route.Gone, l == nil && status.IsSuspected(): // a wrong suspicion costs a waiter only a retry
			p.expire(id)
		case status.IsSuspected():
			t.jobs.Go(func() { p.expireIfAbsent(id, node) })
		case !pinged[node]: // only an unanswered call raises a suspicion
			pinged[node] = true
			t.jobs.Go(func() { p.callAsync(node, &Message{Kind: MsgRenew}, func(Response, error) {}) })
		}
	}
}

// expire drops a waiter, or resolves a holder that is idle. The mutex of the locks is held.
func (p *Participant) expire(id wire.TxnID) {
	t := p.locks
	if l := t.holders[id]; l == nil {
		t.table.Release(id)
	} else if l.isIdle() {
		l.resolving = true
		t.jobs.Go(func() { p.resolveInDoubt(id, l) })
	}
}

// expireIfAbsent ends a transaction if a prober misses its coordinator too.
func (p *Participant) expireIfAbsent(id wire.TxnID, coordinator string) {
	if p.Leadership.IsAbsent(coordinator) {
		p.locks.mu.Lock()
		defer p.locks.mu.Unlock()
		p.expire(id)
	}
}
