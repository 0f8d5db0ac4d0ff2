package main

import (
	"cmp"
	"maps"
	"time"
)

const (
	// itemLifetime is how long an item stays in a cart after its last change.
	itemLifetime = 30 * 24 * time.Hour
	// lineLifetime is longer, so that a removal outlasts the item also where a clock is behind.
	lineLifetime = itemLifetime + 24*time.Hour
	// maxLines is the size at which a cart takes no further items. It counts the removed ones.
	maxLines = 1000
)

// Cart has the last change of each item. A removed item keeps its line, as a tombstone: otherwise a
// merge would bring the item back from a sibling.
type Cart map[string]Line

// Line is a change of one item.
type Line struct {
	Quantity int   `json:"quantity"` // 0: removed
	Changed  int64 `json:"changed"`  // in Unix milliseconds
}

// mergeCarts keeps the later change of each item.
func mergeCarts(carts []Cart) Cart {
	merged := Cart{}
	for _, cart := range carts {
		for item, line := range cart {
			if line.supersedes(merged[item]) {
				merged[item] = line
			}
		}
	}
	return merged
}

func (l Line) supersedes(other Line) bool {
	return cmp.Or(cmp.Compare(l.Changed, other.Changed), cmp.Compare(l.Quantity, other.Quantity)) > 0
}

func (l Line) age(now time.Time) time.Duration { return now.Sub(time.UnixMilli(l.Changed)) }

// set changes an item's quantity. The new line supersedes the old one, whatever the clocks say.
func (c *Cart) set(item string, quantity int, now time.Time) {
	if *c == nil {
		*c = Cart{}
	}
	(*c)[item] = Line{Quantity: quantity, Changed: max(now.UnixMilli(), (*c)[item].Changed+1)}
}

// prune drops old lines. A tombstone can go then, because all that it supersedes has expired too.
func (c Cart) prune(now time.Time) {
	maps.DeleteFunc(c, func(_ string, line Line) bool { return line.age(now) > lineLifetime })
}

// items returns the quantities that the customer sees.
func (c Cart) items(now time.Time) map[string]int {
	items := map[string]int{}
	for item, line := range c {
		if line.Quantity > 0 && line.age(now) < itemLifetime {
			items[item] = line.Quantity
		}
	}
	return items
}
