package sim

import (
	"fmt"
	"strconv"
)

// unit exceeds the sum of all increments of a field. HSet writes multiples of it, so a value
// shows both its base and the increments.
const unit = 1_000_000

// checkNumber checks a counter in a hash: it is a value that was set, or 0, plus the increments
// since.
func (k *collection) checkNumber(r *Op, field, value string) {
	n, err := strconv.ParseInt(value, 10, 64)
	if err != nil {
		k.report(fmt.Sprintf("%q is not a number", field), r)
		return
	}
	base := strconv.FormatInt(n-n%unit, 10)
	k.checkField(r, field, base)
	if low, high := k.added(r, field, base); n%unit < low || n%unit > high {
		k.report(fmt.Sprintf("what was added to %q is %d, not between %d and %d", field, n%unit, low, high), r)
	}
}

// added returns the lower and upper bound of the increments of a field that was set to base.
func (k *collection) added(r *Op, field, base string) (low, high int64) {
	var by *Op // the write that set base
	for _, a := range k.fields[field] {
		if a.Kind == HSet && a.value == base {
			by = a.Op
		}
	}
	for _, a := range k.fields[field] {
		switch {
		case a.Kind != HIncr || a.Outcome == Failed || a.Start >= r.End && a.Op != r:
		case a.Op == r, k.mustSee(r, a.Op) && !k.mayHaveGone(a, r):
			low, high = low+a.By, high+a.By
		case by != nil && k.mustSee(by, a.Op): // it was replaced
		case a.by != nil && a.by.Kind != HSet && k.knows(r, a.by): // it was removed
		default:
			high += a.By
		}
	}
	return low, high
}

// mayHaveGone reports whether an operation may have seen an increment, and removed or replaced
// it, before r ended.
func (k *collection) mayHaveGone(a *addition, r *Op) bool {
	if a.until < r.End {
		return true
	}
	for _, b := range k.fields[a.Field] {
		if b.Kind == HSet && b.wrote() && b.settled() >= a.Start && b.Start < r.End {
			return true
		}
	}
	return false
}
