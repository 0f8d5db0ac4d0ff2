package eviction

import (
	"context"
	"math"
	"slices"
	"time"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/eviction/maxdata"
	"github.com/dynaring/dynaring/ring"
)

// Expired keys do not count against the bound, but their values stay on disk until tombstone
// collection, which waits for every member that is down. So where they pile up, they are replaced
// with tombstones. That is a delete like an eviction: only evict-databases are touched.

const (
	// expiredDivisor: a purge begins when expired keys take that fraction (1/n) of the bound.
	expiredDivisor = 4
	// purgePause separates two checks. After a lap, the pause is at least as long as the lap.
	purgePause = 2 * time.Second
	// replicationTime is how long the expiry of an evicted collection may take to reach all owners.
	// If it takes longer, the collection is left to a lap.
	replicationTime = 250 * time.Millisecond
)

// evictedBatch is collections that were made to expire (persist.go).
type evictedBatch struct {
	at   time.Time
	keys []victim
}

// noteEvicted remembers the collections among victims, for purgeEvicted.
func (e *Evictor) noteEvicted(victims []victim) {
	if keys := slices.DeleteFunc(victims, func(v victim) bool { return !v.strict }); len(keys) > 0 {
		e.evicted = append(e.evicted, evictedBatch{time.Now(), keys})
	}
}

// purgeEvicted deletes the collections that were evicted a moment ago. That spares them a lap.
func (e *Evictor) purgeEvicted(ctx context.Context) {
	for len(e.evicted) > 0 && time.Since(e.evicted[0].at) >= replicationTime {
		var keys []victim
		for ; len(e.evicted) > 0 && len(keys) < maxBatchKeys && time.Since(e.evicted[0].at) >= replicationTime; e.evicted = e.evicted[1:] {
			for _, v := range e.evicted[0].keys {
				if cell, err := e.opts.Replica.GetShallow(v.key); err == nil && command.IsLongExpired(cell, e.now()) {
					v.digest = cell.Digest()
					keys = append(keys, v)
				}
			}
		}
		_ = e.deleteExpired(ctx, keys) // a lap finds those that are left
	}
}

// deleteExpired replaces expired keys with tombstones.
func (e *Evictor) deleteExpired(ctx context.Context, keys []victim) error {
	return e.runOnEach(ctx, e.withoutUnconfirmed(ctx, keys), (*victim).evictRequest)
}

// purge is one lap of a sweep for expired keys.
type purge struct {
	sweep     *sweep // nil: no lap is running
	began     time.Time
	notBefore time.Time // of the next lap
}

// expiredPolicy returns the policy of a sweep that returns the keys that expired a while ago. Only a
// volatile policy has to keep a collection for the sake of a PERSIST that it does not know. But
// with other sites, every policy has to keep it for the sake of their EXPIRE.
func expiredPolicy(s *maxdata.Settings, otherSites bool) policy {
	return policy{expired: true, volatile: s.Policy.IsVolatile() || otherSites, databases: s.Databases, runs: runsOf(&s.Databases), heat: everyKey.heat}
}

// purgeExpired deletes a batch of expired keys if too many have piled up.
func (e *Evictor) purgeExpired(ctx context.Context, s *maxdata.Settings) {
	e.purgeEvicted(ctx)
	p, r := &e.purge, e.opts.Ring()
	if p.sweep == nil || p.sweep.policy.databases != s.Databases || p.sweep.policy.volatile != (s.Policy.IsVolatile() || r.HasOtherSites()) {
		if time.Now().Before(p.notBefore) {
			return
		}
		live, exact := e.opts.Replica.LiveBytes(e.now())
		if !exact || e.opts.Replica.StoredBytes()-live <= s.MaxData/expiredDivisor {
			*p = purge{notBefore: time.Now().Add(purgePause)}
			return
		}
		*p = purge{sweep: e.sweepBy(expiredPolicy(s, r.HasOtherSites())), began: time.Now()}
	}
	b := batch{maxKeys: maxBatchKeys, maxBytes: math.MaxInt64}
	allUp := e.countDown(ring.MembersOf(r.Scope().Sites)) == 0
	p.sweep.takesCollections = func(uint16) bool { return allUp }
	err := p.sweep.fill(ctx, &b, e.now())
	if err == nil {
		err = e.deleteExpired(ctx, b.victims)
	}
	if err == nil && !p.sweep.hasLapped() {
		e.Wake()
		return
	}
	*p = purge{notBefore: time.Now().Add(max(purgePause, time.Since(p.began)))}
}
