package eviction

import (
	"math/rand/v2"
	"slices"
)

const (
	// sampleSize is how many heats estimate a quantile.
	sampleSize = 1024
	// keysPerVictim makes the coldest quarter of the keys victims. It is also how many values are
	// read for each victim. Twice as many would raise the hit rate by less than 1%.
	keysPerVictim = 4
	// Where tombstones would make the sweep read more than maxRowsPerVictim rows for each victim,
	// the quantile rises, until there are minKeysPerVictim.
	maxRowsPerVictim = 6
	minKeysPerVictim = 3
)

// cutoff separates victims from the keys that stay. It is a quantile of the heats in the sweep's
// previous window, which reservoir sampling estimates. In the first window only heat 0 is a victim.
type cutoff struct {
	heat   uint64
	seen   int // keys in this window
	sample []uint64
}

// admit counts a key of this window, and reports whether it is a victim.
func (c *cutoff) admit(heat uint64) (victim bool) {
	if c.seen++; len(c.sample) < sampleSize {
		c.sample = append(c.sample, heat)
	} else if at := rand.IntN(c.seen); at < sampleSize {
		c.sample[at] = heat
	}
	return heat <= c.heat
}

// endWindow moves the cutoff to this window's quantile, and begins the next window. The window has
// also passed so many tombstones.
func (c *cutoff) endWindow(tombstones int) {
	if len(c.sample) > 0 {
		slices.Sort(c.sample)
		keys := min(max(maxRowsPerVictim*c.seen/(c.seen+tombstones), minKeysPerVictim), keysPerVictim)
		c.heat = c.sample[(len(c.sample)-1)/keys]
	}
	c.seen, c.sample = 0, c.sample[:0]
}
