package dblock

import (
	"context"
	"slices"
	"sync"
	"time"
)

const (
	// checkEvery is how often a member that holds locks looks at their leases.
	checkEvery = 50 * time.Millisecond
	// Each of the first maxStaggered members waits longer by stagger than the one before it, so that mostly only one recovers a lock.
	stagger      = 200 * time.Millisecond
	maxStaggered = 4
	// retryAfter is when the member that has abandoned a lock recovers it.
	retryAfter = 500 * time.Millisecond
)

// Finisher finishes the flush of a lock if that has committed. It may run at several members at once, and runs again until it succeeds.
type Finisher func(context.Context, Claim) error

// Run recovers the locks whose leases have expired, and keeps the stored locks current, until ctx ends.
func (t *Table) Run(ctx context.Context, finish Finisher) error {
	defer t.save()
	var recoveries sync.WaitGroup
	defer recoveries.Wait()
	for {
		var check <-chan time.Time
		if t.locked.Load() != nil {
			check = time.After(checkEvery)
		}
		select {
		case <-t.changed:
			t.save()
		case <-check:
		case <-ctx.Done():
			return nil
		}
		for _, c := range t.revokeExpired() {
			recoveries.Go(func() { t.recoverLock(ctx, c, finish) })
		}
	}
}

// revokeExpired returns the prepared locks whose leases have expired, and drops the other expired ones.
func (t *Table) revokeExpired() (expired []Claim) {
	rank := slices.IndexFunc(t.members(), func(name string) bool { return name == t.opts.Router.Self() })
	delay := stagger * time.Duration(min(max(rank, 0), maxStaggered))
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, g := range t.mu.grants {
		switch {
		case time.Since(g.expires) < delay:
		case g.isPrepared:
			g.isRevoked, g.expires = true, time.Now().Add(lease)
			expired = append(expired, g.Claim)
		default:
			t.drop(g)
		}
	}
	return expired
}

// expireSoon ends the lease of a lock at this member before the others.
func (t *Table) expireSoon(id ID) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if g := t.mu.grants[id]; g != nil {
		g.expires = time.Now().Add(retryAfter)
	}
}

// recoverLock revokes a lock, so that its flush has committed or never will, has the flush finished, and releases the lock.
func (t *Table) recoverLock(ctx context.Context, c Claim, finish Finisher) {
	l := &Lock{Claim: c, table: t}
	l.keepRenewing(opRevoke)
	defer l.Abandon()
	l.ask(opRevoke, t.others())
	if err := finish(ctx, c); err == nil {
		l.Release()
	} else if ctx.Err() == nil {
		t.opts.Logger.Warn("cannot finish an interrupted flush yet: its databases stay locked", "begun at", c.Node, "err", err)
	}
}
