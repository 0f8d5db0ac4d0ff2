package tombstone

import (
	"context"
	"time"

	"github.com/dynaring/dynaring/antientropy/pace"
	"github.com/dynaring/dynaring/storage"
)

// This file adapts the speed of collection to the disk budget of a bounded cache. There every new
// key makes a tombstone, and every slot changes all the time. The budget decides only when
// candidates are looked for, never when they may be dropped.

// sweepRate is how many bytes of tables a bounded cache scans in a second, about, unless its
// budget is tight.
const sweepRate = 32 << 20

// scanSchedule says how long after its last scan a slot is scanned again.
type scanSchedule struct {
	rest     time.Duration // at the earliest
	patience time.Duration // at the latest, if the slot has changed and is never quiet
}

// scheduleFor returns the schedule of a store with the given budget.
func scheduleFor(b storage.Budget, patience time.Duration) scanSchedule {
	if b.Tight() {
		return scanSchedule{patience: SafetyDelay}
	}
	rest := time.Duration(b.TableBytes/sweepRate) * time.Second
	return scanSchedule{rest: min(rest, maxExpiryWait), patience: patience}
}

// budgetLimiter paces collection unless the budget is tight. Clients that cause tombstones faster
// than they are collected would otherwise fill the disk.
type budgetLimiter struct {
	pace   pace.Limiter
	budget func() storage.Budget
}

func (l budgetLimiter) Wait(ctx context.Context, bytes int) error {
	if l.budget().Tight() {
		return ctx.Err()
	}
	return l.pace.Wait(ctx, bytes)
}
