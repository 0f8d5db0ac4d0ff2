package version

import "strconv"

// Flags mark a version.
type Flags uint8

// Tombstone marks a version without a value: a delete.
const Tombstone Flags = 1

// Version is one write's result: a sibling while nothing has replaced it.
type Version struct {
	Dot    Dot
	Past   DotSet    // the dots that the writer had seen, Dot not among them
	Time   Timestamp // when the write was coordinated
	Flags  Flags
	page   uint16             // in an excerpt: where Value begins, in pages
	length uint32             // in an excerpt: of the whole value; else 0
	Expiry int64              // Unix ms from which the version is a tombstone; 0: never
	Seen   []SeenContribution // counter totals that the writer had seen, sorted by actor
	Value  []byte             // nil in a tombstone, or where it was dropped
}

// Dead reports whether v is a tombstone at the Unix time now, in ms. An expired version becomes
// one on every node without any message.
func (v *Version) Dead(now int64) bool {
	return v.Flags&Tombstone != 0 || v.expired(now)
}

func (v *Version) expired(now int64) bool { return v.Expiry != 0 && now >= v.Expiry }

// Clock returns the version's vector clock: its past and its dot.
func (v *Version) Clock() DotSet { return v.Past.With(v.Dot, v.Time) }

// newer orders versions for plain reads: by time, ties by dot.
func (v *Version) newer(w *Version) bool {
	if v.Time != w.Time {
		return v.Time > w.Time
	}
	return v.Dot.Compare(w.Dot) > 0
}

// SeenContribution is how much of one actor's increments a writer had seen.
type SeenContribution struct {
	Actor Actor
	Count uint64 // increments
	Sum   int64  // their sum, modulo 2^64
}

// Contribution is everything one actor has added to a cell since the cell began. It only grows: a
// counter is reset by a version whose writer has seen the total.
type Contribution struct {
	Actor Actor
	Count uint64 // increments
	Sum   int64  // their sum, modulo 2^64
	Base  Dot    // the version that the last increment was applied on
	// From is the count after which Sum began anew, because the increments before it were
	// collected with their cell (invariant: unique dots), or deleted. A writer that has seen no more than From
	// has seen nothing of Sum. 0: Sum began with the first increment.
	From uint64
}

// unseen returns what the totals hold beyond what v's writer had seen, and whether there is
// anything. Increments that were deleted with a dead version of the cell count for no version:
// those that its writer had seen, and, if it has expired, those that were applied on it or on
// something older.
func (c *Cell) unseen(v *Version, now int64) (sum int64, any bool) {
	for i := range c.Totals {
		t := &c.Totals[i]
		seen, gone := findSeen(v.Seen, t.Actor), v.expiredWith(t, now)
		for j := range c.Versions {
			if w := &c.Versions[j]; len(c.Versions) > 1 && w.Dead(now) {
				gone = gone || w.expiredWith(t, now)
				if s := findSeen(w.Seen, t.Actor); s.Count > seen.Count {
					seen = s
				}
			}
		}
		if gone || t.Count <= seen.Count {
			continue
		}
		if seen.Count <= t.From {
			seen.Sum = 0
		}
		sum, any = sum+t.Sum-seen.Sum, true
	}
	return sum, any
}

// expiredWith reports whether v has expired, and the total's increments with it.
func (v *Version) expiredWith(t *Contribution, now int64) bool {
	return v.Flags&Tombstone == 0 && v.expired(now) && (t.Base == v.Dot || v.Past.Contains(t.Base))
}

func findSeen(seen []SeenContribution, a Actor) SeenContribution {
	for _, s := range seen {
		if s.Actor == a {
			return s
		}
	}
	return SeenContribution{Actor: a}
}

// maxIntegerLen is the length of the longest 64-bit decimal.
const maxIntegerLen = len("-9223372036854775808")

// ParseInteger reads a value as Redis does: a signed 64-bit decimal in its
// only canonical form, without spaces, plus sign or leading zeros.
func ParseInteger(b []byte) (int64, bool) {
	if len(b) == 0 || len(b) > maxIntegerLen {
		return 0, false
	}
	digits := b
	if b[0] == '-' {
		digits = b[1:]
	}
	if len(digits) == 0 || digits[0] == '0' && len(b) > 1 {
		return 0, false
	}
	for _, c := range digits {
		if c < '0' || c > '9' {
			return 0, false
		}
	}
	n, err := strconv.ParseInt(string(b), 10, 64)
	return n, err == nil
}

func formatInteger(n int64) []byte {
	return strconv.AppendInt(make([]byte, 0, maxIntegerLen), n, 10)
}
