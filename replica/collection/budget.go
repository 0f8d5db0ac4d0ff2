package collection

import (
	"cmp"
	"errors"

	"github.com/dynaring/dynaring/replica/budget"
	"github.com/dynaring/dynaring/replica/collection/overlay"
	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/version"
)

// This file bounds how much of a large collection one read loads into memory.

var errOverLimit = errors.New("the projection is larger than its limit")

// minLoadedBytes returns a lower bound, from the head alone, on the memory that loading p takes.
func minLoadedBytes(head version.Head, p *version.Projection, now int64) int {
	if head.IsPaged() {
		return 0 // a string is never read from a snapshot
	}
	v, _ := head.View(now)
	if p.IsWhole() {
		return head.Size() + v.Len()*version.FieldOverhead
	}
	if p.Count > 0 && v.Len() > 0 { // cursor pages are not metered as they are read
		return min(p.Count, v.Len()) * (head.Size()/v.Len() + version.FieldOverhead)
	}
	fields := len(p.Names)
	for _, s := range version.Intervals(p.Ranks, v.Len()) {
		fields += s.N
	}
	return fields * version.FieldOverhead
}

// loadBudget is how many bytes a read may still load. A nil budget has no limit.
type loadBudget struct{ left int }

func budgetOf(p *version.Projection) *loadBudget {
	if p.Limit == 0 {
		return nil
	}
	return &loadBudget{p.Limit}
}

// spend accounts for one field of the given size.
func (b *loadBudget) spend(bytes int) error {
	if b == nil {
		return nil
	}
	if b.left -= bytes + version.FieldOverhead; b.left < 0 {
		return errOverLimit
	}
	return nil
}

// meter returns a walk that fails with errOverLimit once the visited rows exceed the budget.
// Skipped rows count too. That errs towards reading from a [Snapshot], which is always correct.
func (b *loadBudget) meter(walk overlay.Walker) overlay.Walker {
	if b == nil {
		return walk
	}
	return func(from, to []byte, back bool, fn storage.Visit) error {
		return walk(from, to, back, func(row, value []byte, damaged error) (bool, error) {
			if err := b.spend(len(row) + len(value)); err != nil {
				return false, err
			}
			return fn(row, value, damaged)
		})
	}
}

// heldBytes counts the fields that a load keeps, against [version.Projection.MaxHeld].
type heldBytes struct {
	limit, sum int
	err        error // a budget.Refusal, once a field has not fitted
}

// room returns for how many of n fields a load may allocate in advance.
func (h *heldBytes) room(n int) int { return min(n, cmp.Or(h.limit/version.FieldOverhead, n)) }

// add counts a field of the given size, and reports whether the load may go on.
func (h *heldBytes) add(bytes int) bool {
	if h.limit > 0 && h.sum > h.limit {
		h.err = budget.Refusal{Need: budget.PerSelectedByte * h.sum, Limit: budget.Limit(budget.PerSelectedByte * h.limit)}
	}
	h.sum += bytes + version.FieldOverhead
	return h.err == nil
}
