package version

import (
	"slices"

	"github.com/dynaring/dynaring/storage/version/hlc"
	"github.com/dynaring/dynaring/storage/version/vclock"
)

// Edit is a command's change to a collection. If the key is absent or of another kind, it
// becomes a collection with only the fields that the edit sets.
type Edit struct {
	Kind    Kind
	Changes []FieldChange // each name once
	Push    *Push         // elements that are added to a list; nil: none
	// Replace removes everything that the key held before.
	Replace bool
	// Expires sets the collection's expiry to Expiry, in Unix ms; 0: none.
	Expires bool
	Expiry  int64
	// OnlyExpired makes the edit remove those of the named fields of a hash that have expired, and
	// do nothing else. It only frees space. If none has expired, there is no write, and no delta.
	OnlyExpired bool
	// Sweep is like OnlyExpired for the fields that it frees ([Stable.Frees]).
	Sweep *Stable

	// Rule is that of the values which the edit sets: LastWriter, Greater, Less or Kept.
	Rule Rule
	// ExpiryIsFinal says that no other replica has extended an expiry, so what has expired can go.
	ExpiryIsFinal bool
	// IgnoresExpiry has the edit run as if nothing had expired yet, so that it can fill a collection which
	// its expiry hides, and then show it.
	IgnoresExpiry bool
	// Intent replaces the key's intent; nil: that stays.
	Intent *Intent
}

// deletion returns the write of an edit that leaves no field. Its command has nothing left to do.
func (e *Edit) deletion() Write {
	w := Write{Tombstone: true}
	if e.Intent != nil {
		w.Intent = new(e.Intent.Next(nil))
	}
	return w
}

// ChangesOnlyExpiry reports whether the edit sets or removes no value.
func (e *Edit) ChangesOnlyExpiry() bool {
	return !e.Replace && e.Push == nil && (e.Expires || e.Intent != nil || len(e.Changes) > 0) &&
		!slices.ContainsFunc(e.Changes, func(c FieldChange) bool { return !c.KeepValue })
}

func (e *Edit) onlyRemoves() bool {
	return !slices.ContainsFunc(e.Changes, func(c FieldChange) bool { return !c.Removes() })
}

// changesBy returns the changes that are not skipped for an actor.
func (e *Edit) changesBy(a vclock.Actor) []FieldChange {
	unless := func(c FieldChange) bool { return c.SkipFor == a && a != (vclock.Actor{}) }
	switch at := slices.IndexFunc(e.Changes, unless); at {
	case -1:
		return e.Changes
	case len(e.Changes) - 1: // as in nearly every XADD
		return e.Changes[:at]
	}
	return slices.DeleteFunc(slices.Clone(e.Changes), unless)
}

// emptiedBy reports whether the changes remove every field. A removal with a client's own
// context never counts, because the field may have siblings. If it has none, the collection
// stays without fields, which reads as an absent key.
func (v View) emptiedBy(changes []FieldChange) bool {
	if v.Kind == Stream {
		return false // a stream may have no entries
	}
	removed := 0
	for i := range changes {
		if !changes[i].Removes() || changes[i].Context != nil {
			return false
		}
		if _, ok := v.Get(changes[i].Name); ok {
			removed++
		}
	}
	return removed == v.n
}

// keepsInvisible reports whether an edit that empties or refills the collection names only its own
// fields, at the Unix time now, in ms. One that replaced the key would remove fields whose expiry another
// replica may have extended, and would have to name all counters.
func (c *Cell) keepsInvisible(e *Edit, now int64) bool {
	switch {
	case !c.IsCollection() || !c.hasExpiry() && c.dead == 0 && c.expiryCount() == nil:
		return false
	case c.hasExpired(now):
		return !e.ExpiryIsFinal || c.counters > 0 && c.bytes > amortizedBytes
	case e.Replace, !c.HasExpiredFields() && (!e.Kind.hasCounters() || c.dead == 0 && !c.expiryCount().hasExpired(now)):
		return false
	}
	// Fields that only a replacement would remove must not stay.
	return !slices.ContainsFunc(c.kinds, func(k kindCount) bool {
		return k.fields > 0 && (k.kind != e.Kind || k.kind != c.Kind())
	})
}

// EditTime returns the timestamp for an edit at the time t. Generations are told apart by timestamps, and
// the stored ones may come from a clock that was ahead. An edit with an earlier timestamp could be
// hidden at once, or set an expiry that hides nothing.
func (c *Cell) EditTime(e *Edit, t hlc.Timestamp) hlc.Timestamp {
	if !c.IsCollection() || !c.hasExpiry() && !e.Expires {
		return t
	}
	var latest hlc.Timestamp
	for i := range c.Versions {
		latest = max(latest, c.Versions[i].Written())
	}
	for i := range c.kinds {
		latest = max(latest, c.kinds[i].latest)
	}
	for _, v := range c.expiry().Live {
		latest = max(latest, generationIn(v.Value).Begin)
	}
	if t < latest { // the writes of a transaction share their timestamp
		return latest + 1
	}
	return t
}

// NeedsAll reports whether the head must be joined with all of its fields before the edit e at
// the Unix time now, in ms. A nil e stands for a write that replaces what its context seen
// covers; a nil seen covers everything. The fields that e changes are already loaded.
func (h Head) NeedsAll(now int64, e *Edit, seen *Context) bool {
	if e != nil && e.IgnoresExpiry {
		now = 0
	}
	return h.VisibleCountUnknown(now) || h.needsFieldNames() && h.replacedBy(now, e) || h.replacesUnions(e, now) ||
		seen != nil && !h.isCoveredBy(seen.Past.Without(seen.Missing))
}

// needsFieldNames reports whether a write that replaces the head has to name single fields:
// counters, and fields with a Past of their own.
func (h Head) needsFieldNames() bool {
	return h.counters > 0 || slices.ContainsFunc(h.Fields, func(f Field) bool { return len(f.Past) > 0 })
}

// replacedBy reports whether an edit removes all that the key holds. A nil edit always does.
func (h Head) replacedBy(now int64, e *Edit) bool {
	if e == nil || e.Replace {
		return true
	}
	if e.OnlyExpired || e.Sweep != nil || h.keepsInvisible(e, now) {
		return false
	}
	was, alive := h.View(now)
	return !alive || was.Kind != e.Kind || was.emptiedBy(e.Changes)
}
