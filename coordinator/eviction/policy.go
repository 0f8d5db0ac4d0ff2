package eviction

import (
	"math"
	"math/rand/v2"
	"slices"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/eviction/access"
	"github.com/dynaring/dynaring/coordinator/eviction/maxdata"
	"github.com/dynaring/dynaring/coordinator/strict"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/storage/version"
)

// UsageFunc is [access.Tracker.Usage].
type UsageFunc func(key wire.Key, cell *version.Cell, now int64) access.Usage

// policy says which keys a sweep may choose, and in which order.
type policy struct {
	volatile  bool // only keys that have an expiry
	expired   bool // only keys that have expired, instead of live ones
	databases maxdata.Databases
	runs      []run           // of databases
	spared    strict.Prefixes // strict keys are never evicted
	// heat is lower for a key that is to be evicted sooner. now is in Unix ms.
	heat func(key wire.Key, cell *version.Cell, now int64) uint64
}

// newPolicy returns the policy of settings that evict.
func newPolicy(s *maxdata.Settings, usage UsageFunc) policy {
	p, name := policy{volatile: s.Policy.IsVolatile(), databases: s.Databases, runs: runsOf(&s.Databases)}, s.Policy
	switch {
	case name.IsLRU(), name.IsLFU():
		p.heat = func(key wire.Key, cell *version.Cell, now int64) uint64 { return usage(key, cell, now).Heat(name) }
	case name.IsLRM():
		p.heat = func(_ wire.Key, cell *version.Cell, _ int64) uint64 { return uint64(access.LastWrite(cell)) }
	case name == maxdata.VolatileTTL:
		p.heat = func(_ wire.Key, cell *version.Cell, _ int64) uint64 { return uint64(cell.KeyEnd()) }
	default:
		p.heat = func(wire.Key, *version.Cell, int64) uint64 { return rand.Uint64() }
	}
	return p
}

// run is databases whose rows are adjacent in a slot.
type run struct{ first, last uint8 }

// runsOf returns a set of databases as runs, in the order of their rows: database 0 is the last.
func runsOf(databases *maxdata.Databases) (runs []run) {
	for i := range math.MaxUint8 + 1 {
		switch db := uint8(i + 1); {
		case !databases.Contains(db):
		case len(runs) > 0 && runs[len(runs)-1].last == db-1:
			runs[len(runs)-1].last = db
		default:
			runs = append(runs, run{db, db})
		}
	}
	return runs
}

// everyKey is the policy of a sweep that returns all live keys as they come.
var everyKey = policy{heat: func(wire.Key, *version.Cell, int64) uint64 { return 0 }}

// allows reports whether a key of the policy's databases may be evicted. An expired key may not: it
// no longer counts against the bound.
func (p *policy) allows(cell *version.Cell, now int64) bool {
	if p.expired {
		return command.IsLongExpired(cell, now)
	}
	return cell.End() > now && (!p.volatile || isVolatile(cell))
}

// isVolatile reports whether a key has an expiry, and no sibling that would outlast it forever.
func isVolatile(cell *version.Cell) bool {
	return cell.KeyEnd() != version.Forever && !slices.ContainsFunc(cell.Versions, func(v version.Version) bool {
		return v.Kind() == version.String && !v.Dead(version.Forever)
	})
}
