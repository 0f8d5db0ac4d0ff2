package eviction

import (
	"context"
	"math"
	"time"

	"github.com/dynaring/dynaring/replica/bound"
)

// Expired keys do not count against the bound, but their values stay on disk until tombstone
// collection, which waits for every member that is down. So where they pile up, they are replaced
// with tombstones. That is a delete like an eviction: only evict-databases are touched.

const (
	// expiredDivisor: a purge begins when expired keys take that fraction (1/n) of the bound.
	expiredDivisor = 4
	// purgePause separates two checks. After a lap, the pause is at least as long as the lap.
	purgePause = 2 * time.Second
)

// purge is one lap of a sweep for expired keys.
type purge struct {
	sweep     *sweep // nil: no lap is running
	began     time.Time
	notBefore time.Time // of the next lap
}

// expiredPolicy returns the policy of a sweep that returns the keys that expired a while ago.
func expiredPolicy(s *bound.Settings) policy {
	return policy{expired: true, volatile: true, databases: s.Databases, runs: runsOf(&s.Databases), heat: everyKey.heat}
}

// purgeExpired deletes a batch of expired keys if too many have piled up.
func (e *Evictor) purgeExpired(ctx context.Context, s *bound.Settings) {
	p := &e.purge
	if p.sweep == nil || p.sweep.policy.databases != s.Databases {
		if time.Now().Before(p.notBefore) {
			return
		}
		live, exact := e.opts.Replica.LiveBytes(e.now())
		if !exact || e.opts.Replica.StoredBytes()-live <= s.MaxData/expiredDivisor {
			*p = purge{notBefore: time.Now().Add(purgePause)}
			return
		}
		*p = purge{sweep: e.sweepBy(expiredPolicy(s)), began: time.Now()}
	}
	b := batch{maxKeys: maxBatchKeys, maxBytes: math.MaxInt64}
	err := p.sweep.fill(ctx, &b, e.now())
	if err == nil {
		err = e.runOnEach(ctx, b.victims, (*victim).evictRequest)
	}
	if err == nil && !p.sweep.hasLapped() {
		e.Wake()
		return
	}
	*p = purge{notBefore: time.Now().Add(max(purgePause, time.Since(p.began)))}
}
