package txn

import (
	"context"
	"slices"
	"time"

	"github.com/dynaring/dynaring/storage/version"
)

// This file is the time by which the keys of a transaction expire, and from which its TTLs count. The coordinator and each leader
// read their clocks once the locks are held, and then stop them, as Redis does. No time travels, so clock skew does no harm.

const (
	// maxTimeSpread is for how long a transaction may wait for locks after some leader has run its commands.
	maxTimeSpread = 20 * time.Millisecond
	// slowLockMemory is for how long a node expects more such waits.
	slowLockMemory = time.Second
	// slowValidation is how long a validation takes only if some nodes have paused, or the transaction is large.
	slowValidation = 250 * time.Millisecond
	// maxTTLLoss is the part of a TTL that such a validation may use up, as a divisor.
	maxTTLLoss = 10
)

// Now returns the transaction's time in Unix ms. The caller holds the locks.
func (t *Txn) Now() int64 {
	t.freezeTime()
	return t.now
}

// freezeTime stops the transaction's time, unless it stands still already. It follows whatever stops that of the leaders.
func (t *Txn) freezeTime() {
	if t.now == 0 {
		t.now = t.opts.Env.Now().UnixMilli()
	}
}

// Thaw lets time pass before the next calls, because their client has sent them apart from the earlier ones.
func (t *Txn) Thaw() {
	if t.now = 0; t.twoPhase != nil {
		t.twoPhase.Thaw()
	}
}

// Thaw implements [TwoPhase].
func (t *twoPhase) Thaw() { t.thawLeaders(t.leaders) }

func (t *twoPhase) thawLeaders(leaders []*leader) {
	for _, l := range leaders {
		l.thaws = l.messages > 0
	}
}

// Thaw implements [TwoPhase].
func (g *Guest) Thaw() { g.req.Lock.ThawTime() }

// firstExpiry returns when the first key that the workspace has written expires, in Unix ms.
func (w *workspace) firstExpiry() int64 {
	first := int64(version.Forever)
	for _, k := range w.Keys {
		if end := k.End(); k.IsWritten() && end > w.Now {
			first = min(first, end)
		}
	}
	return first
}

// rerunsForTTL reports whether a script has to run again, because its validation has used up much of a TTL that it has set.
// It does so only once: the next validation may be slow too.
func (t *Txn) rerunsForTTL(took time.Duration, firstExpiry int64) bool {
	if took < slowValidation || t.failures.lostTTL || firstExpiry-t.Now() > maxTTLLoss*took.Milliseconds() {
		return false
	}
	t.failures.lostTTL = true
	return true
}

// lockInOrder waits for the leaders one after the other. As a rule each runs its commands as soon as it has granted its locks, which
// saves a round trip. But their time would be outdated after a long wait for a later leader, so then all locks come first.
func (t *twoPhase) lockInOrder(ctx context.Context) error {
	// The pop of a queued client has no TTL, and would lose its element in a restart.
	needsOneTime := len(t.leaders) > 1 && !t.opts.Queued
	locksFirst := needsOneTime && time.Now().UnixNano()-t.m.slowLockAt.Load() < int64(slowLockMemory)
	waited, err := t.waitForLeaders(ctx, locksFirst)
	if err != nil || !needsOneTime || waited <= maxTimeSpread {
		return err
	}
	t.m.slowLockAt.Store(time.Now().UnixNano())
	early := t.leaders[:len(t.leaders)-1]
	if slices.ContainsFunc(early, func(l *leader) bool { return l.prepared > 0 }) {
		if t.hasNewLeader() { // the wait may have been for a disk on which a second prepare would hang
			return ErrRetry
		}
		t.restartLocking()
		_, err = t.waitForLeaders(ctx, true)
	}
	t.thawLeaders(early) // those of a script have stopped their clocks with their locks
	return err
}

// waitForLeaders takes the locks in order, and returns for how long it has waited after the first leader. With locksFirst,
// only the last leader runs commands.
func (t *twoPhase) waitForLeaders(ctx context.Context, locksFirst bool) (time.Duration, error) {
	var firstLocked time.Time
	for i, l := range t.leaders {
		commands := l.exec.Commands
		if locksFirst && i < len(t.leaders)-1 {
			l.exec.Commands = nil
		}
		err := t.waitForLock(ctx, l)
		if l.exec.Commands = commands; err != nil {
			return 0, err
		}
		if i == 0 {
			firstLocked = time.Now()
		}
	}
	return time.Since(firstLocked), nil
}
