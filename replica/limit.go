package replica

import (
	"errors"

	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/version"
)

// This file bounds how much of a large collection one read loads into memory.

var errOverLimit = errors.New("the part is larger than its limit")

// GetLimited is GetProjection for a part that may have a Limit. Where loading the part would pass
// that limit, it returns the head alone ([version.Cell.IsOverLimit]); the caller then reads the
// fields from a [Snapshot].
func (r *Replica) GetLimited(k wire.Key, part version.Projection) (*version.Cell, error) {
	if part.Limit == 0 {
		return r.GetProjection(k, part)
	}
	head, err := r.Head(k)
	if err != nil || !head.IsLarge() {
		return head, err
	}
	if leastLoaded(head, part, r.now()) <= part.Limit {
		if cell, err := r.GetProjection(k, part); !errors.Is(err, errOverLimit) {
			return cell, err
		}
	}
	if r.damage.inFields(storage.AppendRow(nil, k.Slot, k.DB, k.Key)) {
		part.Limit = 0 // fail now, while another owner can still answer, and not in the middle of the reply
		return r.GetProjection(k, part)
	}
	return head.OverLimit(), nil
}

// leastLoaded returns how much memory a part takes at least, as far as the head tells.
func leastLoaded(head *version.Cell, part version.Projection, now int64) int {
	v, _ := head.View(now)
	if part.IsWhole() {
		return head.Size() + v.Len()*version.FieldOverhead
	}
	if part.Count > 0 && v.Len() > 0 { // nothing meters these as they are read
		return min(part.Count, v.Len()) * (head.Size()/v.Len() + version.FieldOverhead)
	}
	fields := len(part.Names)
	for _, s := range version.Stretches(part.Ranks, v.Len()) {
		fields += s.N
	}
	return fields * version.FieldOverhead
}

// loadBudget is what a read may still load. A nil budget has no limit.
type loadBudget struct{ left int }

func budgetOf(part version.Projection) *loadBudget {
	if part.Limit == 0 {
		return nil
	}
	return &loadBudget{part.Limit}
}

// spend accounts for one field of so many bytes.
func (b *loadBudget) spend(bytes int) error {
	if b == nil {
		return nil
	}
	if b.left -= bytes + version.FieldOverhead; b.left < 0 {
		return errOverLimit
	}
	return nil
}

// meter returns a walk that fails with errOverLimit when the rows it has visited pass the budget.
// Rows that the reader only skips count too: that errs towards the snapshot, which is always right.
func (b *loadBudget) meter(walk rowWalk) rowWalk {
	if b == nil || walk == nil {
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
