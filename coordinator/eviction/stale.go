package eviction

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/dynaring/dynaring/coordinator/eviction/maxdata"
	"github.com/dynaring/dynaring/replica/merkle"
	"github.com/dynaring/dynaring/storage/rowkey"
)

// A replica that has missed deletes, as after a restart, is over the bound only until it is
// repaired. That is no reason to evict keys that the other owners have kept, nor to refuse writes.

const (
	// Every probeInterval, probeKeys keys are compared with their other owners' copies. If that
	// frees one staleDivisor-th of their bytes, this replica has missed deletes.
	probeInterval = time.Second
	probeKeys     = 128
	staleDivisor  = 16
	// probeBytes ends a probe of large values early: all owners read them, and eviction waits.
	probeBytes = 8 << 20
	// probeLifetime is how long a probe's result holds: longer than the slowest next probe takes.
	probeLifetime = 10 * time.Second
)

// probeResult is what the latest probe has found. It is never changed.
type probeResult struct {
	at     time.Time
	stale  bool
	failed bool     // some keys had no quorum
	down   []string // the nodes that it could not ask
}

// NeedsProbe reports whether it is unknown if the replica has missed deletes: there has been no
// probe lately, or a node has become reachable since. Only a node over the bound runs probes.
func (e *Evictor) NeedsProbe() bool {
	last := e.probed.Load()
	if last == nil || time.Since(last.at) >= probeLifetime || slices.ContainsFunc(last.down, e.opts.Up) {
		return true
	}
	heard := e.heardFromDown.Load()
	return last.failed && heard != nil && time.Since(*heard) < probeInterval
}

// NoteRequest is called when a node asks for this one's usage. After an outage, a peer can connect before this node does. A
// probe that has failed without that peer is about to succeed, and must not have the peer refuse writes meanwhile.
func (e *Evictor) NoteRequest(from string) {
	if last := e.probed.Load(); last != nil && last.failed && slices.Contains(last.down, from) {
		e.heardFromDown.Store(new(time.Now()))
	}
}

// probeIsDue reports whether a node that is over the bound has to probe its replica now.
func (e *Evictor) probeIsDue() bool {
	last := e.probed.Load()
	return e.NeedsProbe() || last.stale || time.Since(last.at) >= probeInterval
}

// checkExcess does what is left to do under noeviction: it lets Err tell whether the node is over
// the bound only because it has missed deletes.
func (e *Evictor) checkExcess(ctx context.Context, s *maxdata.Settings) {
	if e.probeIsDue() && (e.excess(s.MaxData) <= 0 || e.probeReplica(ctx, s) != ErrCatchingUp) {
		e.last.Store(nil)
	}
}

// probeReplica returns [ErrCatchingUp] if this replica has missed many deletes.
func (e *Evictor) probeReplica(ctx context.Context, s *maxdata.Settings) error {
	result := &probeResult{down: e.unreachableNodes()}
	defer func() {
		result.at = time.Now()
		e.probed.Store(result)
	}()
	if e.probe == nil {
		e.probe = e.sweepBy(everyKey)
	}
	b := batch{maxKeys: probeKeys, maxBytes: probeBytes}
	if err := e.probe.fill(ctx, &b, e.now()); err != nil {
		return fmt.Errorf("cannot read the keys: %w", err)
	}
	// A key without a quorum is left out: the keys of other slots may still be evicted.
	result.failed = e.repairKeys(ctx, b.victims) != nil
	freed := int64(0)
	for _, v := range b.victims {
		if cell, err := e.opts.Replica.GetShallow(v.key); err == nil {
			freed += v.bytes - merkle.DataBytes(rowkey.AppendCell(nil, v.key.Slot, v.key.DB, v.key.Key), cell)
		}
	}
	if result.stale = e.isStale(s, freed, b.bytes); result.stale {
		e.last.Store(&outcome{s, ErrCatchingUp}) // before NeedsProbe turns false
		return ErrCatchingUp
	}
	return nil
}

// isStale judges a probe that has freed some of the bytes that it has sampled. While keys are
// evicted, every probe frees a few that other owners have just chosen. Under noeviction, the share
// that it frees only has to explain the excess.
func (e *Evictor) isStale(s *maxdata.Settings, freed, sampled int64) bool {
	if s.Evicts() {
		return freed*staleDivisor > sampled
	}
	excess := float64(e.excess(s.MaxData))
	return freed > 0 && float64(freed)/float64(sampled) >= excess/(float64(s.MaxData)+excess)
}

// unreachableNodes returns the other owners of this node's slots that are down.
func (e *Evictor) unreachableNodes() (down []string) {
	for _, in := range e.opts.Ring().Ranges() {
		if !e.owns(in.Range.Lo) {
			continue
		}
		for _, owner := range in.Preference.Owners {
			if owner != e.opts.Self && !e.opts.Up(owner) && !slices.Contains(down, owner) {
				down = append(down, owner)
			}
		}
	}
	return down
}
