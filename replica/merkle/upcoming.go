package merkle

import "slices"

// ScanShare says what a scan for expired keys may cost: it lists about one in so many of the slot's keys,
// those that expire next, and is not repeated before these have.
const ScanShare = 64

// upcoming lists when the next keys of a slot in one database expire, so that a recount need not read them.
// It has exactly the keys that end after the last recount and before the horizon. Only the slot's lane uses it.
type upcoming struct {
	ends    []int64 // Unix ms, sorted
	horizon int64
}

// add lists a key, and lowers the horizon so that at most limit are listed.
func (u *upcoming) add(key lifetime, limit int) {
	switch {
	case key.end >= u.horizon:
	case key.fieldsExpire || limit == 0: // the former's end does not tell its summary
		u.lowerHorizon(key.end)
	default:
		at, _ := slices.BinarySearch(u.ends, key.end)
		if u.ends = slices.Insert(u.ends, at, key.end); len(u.ends) > limit {
			u.lowerHorizon(u.ends[limit])
		}
	}
}

func (u *upcoming) lowerHorizon(to int64) {
	at, _ := slices.BinarySearch(u.ends, to)
	u.ends, u.horizon = u.ends[:at], to
}

// replace replaces a key's lifetime. The last recount was at the time counted.
func (u *upcoming) replace(before, after lifetime, counted int64, limit int) {
	if before.end > counted && before.end < u.horizon {
		if at, listed := slices.BinarySearch(u.ends, before.end); listed {
			u.ends = slices.Delete(u.ends, at, at+1)
		}
	}
	if after.end > counted {
		u.add(after, limit)
	}
}

func (t *Tree) upcomingLimit(slot uint16) int { return int(t.slots[slot].cells.Load()) / ScanShare }

func (t *Tree) setUpcoming(slot uint16, db uint8, u upcoming) {
	if t.upcoming[slot] == nil {
		t.upcoming[slot] = map[uint8]*upcoming{}
	}
	t.upcoming[slot][db] = &u
}

// updateUpcoming replaces a key's lifetime, before k.next is lowered for it.
func (t *Tree) updateUpcoming(slot uint16, k *slotKeys, before, after lifetime) {
	limit := t.upcomingLimit(slot)
	if next := k.next.Load(); limit > 0 && after.expires() && after.end < next && t.upcoming[slot][k.db] == nil {
		t.setUpcoming(slot, k.db, upcoming{horizon: next})
	}
	if u := t.upcoming[slot][k.db]; u != nil {
		u.replace(before, after, k.countedAt.Load(), limit)
	}
}

// recountUpcoming recounts from the list, and reports whether that reaches until now.
func (t *Tree) recountUpcoming(slot uint16, k *slotKeys, now int64) bool {
	u := t.upcoming[slot][k.db]
	if u == nil || now >= u.horizon || now < k.countedAt.Load() {
		return false
	}
	expired, next := k.expired.load(), u.horizon
	for ; len(u.ends) > 0 && u.ends[0] <= now; u.ends = u.ends[1:] {
		expired.add(lifetime{end: u.ends[0], expiry: u.ends[0]}.summary())
	}
	if len(u.ends) > 0 {
		next = u.ends[0]
	}
	k.setRecount(expired, now, next, k.last.Load())
	return true
}
