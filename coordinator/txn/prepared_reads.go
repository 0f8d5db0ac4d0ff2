package txn

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/replica/wire"
)

// This file has reads wait for the commits that are prepared for their keys (invariant: linearizability).

// barrierTimeout bounds the wait of a msgBarrier.
const barrierTimeout = time.Second

// IsPrepared implements [quorum.Participant].
func (p *Participant) IsPrepared(key wire.Key) bool { return p.locks.writerOf(key) != nil }

// PreparingSince implements [quorum.Participant].
func (p *Participant) PreparingSince(slot uint16) int64 {
	if l, _ := p.locks.preparingIn(slot); l != nil {
		return l.firstPrepare.Load()
	}
	return math.MaxInt64
}

// AwaitPreparing implements [quorum.Participant].
func (p *Participant) AwaitPreparing(slot uint16, before int64) error {
	for began := time.Now(); time.Since(began) < maxLockWait; {
		l, refusal := p.locks.preparingIn(slot)
		if l == nil || l.firstPrepare.Load() >= before {
			return nil
		}
		if refusal != "" && refusal != command.ErrCopying { // which only has writes wait elsewhere
			return refusal
		}
		select {
		case <-l.released:
		case <-time.After(route.PollInterval):
		}
	}
	return route.ErrBusy
}

// AwaitPrepared implements [quorum.Participant]. A transaction that takes long may still be running, and a read can then
// come before it. Only its coordinator knows: a barrier there ends at once unless a commit has begun.
func (p *Participant) AwaitPrepared(keys []wire.Key, until time.Time) error {
	var writers []*lockHolder
	for _, key := range keys {
		if l := p.locks.writerOf(key); l != nil && !slices.Contains(writers, l) {
			writers = append(writers, l)
		}
	}
	for _, l := range writers {
		if !p.awaitCommitOf(l, until) {
			return cmp.Or(p.locks.WriteRefusal(keys[0].Slot), route.ErrBusy)
		}
	}
	return nil
}

// awaitCommitOf waits until a transaction has ended here, or is known not to have been committing.
func (p *Participant) awaitCommitOf(l *lockHolder, until time.Time) (inTime bool) {
	for time.Now().Before(until) {
		select {
		case <-l.released:
			return true
		case <-time.After(route.PollInterval):
		}
		passed := make(chan bool, 1)
		p.spawn(func() {
			began := time.Now()
			_, err := p.Call(l.coordinator, &Message{Kind: msgBarrier, Timeout: barrierTimeout})
			passed <- err == nil && time.Since(began) < barrierTimeout*9/10
		})
		select {
		case <-l.released:
			return true
		case ok := <-passed:
			if ok {
				return true
			}
		}
	}
	return false
}
