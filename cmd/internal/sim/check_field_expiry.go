package sim

import (
	"fmt"
	"slices"
	"strings"
)

// fieldHistory is the writes to one field of a hash whose fields expire.
type fieldHistory struct {
	*checker
	name   string
	writes []*Op
}

// checkFieldExpiry checks the invariant of deterministic field expiry, for each field separately.
func (c *checker) checkFieldExpiry(ops []*Op) {
	writes := make(map[string][]*Op)
	for _, o := range ops {
		if o.wrote() {
			writes[o.Field] = append(writes[o.Field], o)
		}
	}
	for _, r := range ops {
		if r.Kind != HGetAll || r.Outcome != Acked {
			continue
		}
		shown := make(map[string]bool)
		for _, pair := range r.Values {
			name, value, _ := strings.Cut(pair, "=")
			shown[name] = true
			fieldHistory{c, name, writes[name]}.checkValue(r, value)
		}
		for _, name := range sortedKeys(writes) {
			if !shown[name] {
				fieldHistory{c, name, writes[name]}.checkMissing(r)
			}
		}
	}
}

// writerOf returns the HSet that wrote a value, or nil.
func (f fieldHistory) writerOf(value string) *Op {
	for _, o := range f.writes {
		if o.Kind == HSet && o.Value == value {
			return o
		}
	}
	return nil
}

// checkValue checks a value that r shows: some version with that value must have neither expired
// nor been replaced. The HSet wrote one version, and each change of its expiry another.
func (f fieldHistory) checkValue(r *Op, value string) {
	w := f.writerOf(value)
	if w == nil || w.Start > r.End {
		f.report(fmt.Sprintf("%q has a value that was never stored", strings.TrimSpace(f.name)), r)
		return
	}
	var why []*Op
	for _, o := range f.writes {
		if o != w && !(o.mayHaveRenewed(w) && o.Start < r.End) {
			continue
		}
		why = append(why, o)
		if o.TTL > 0 && o.TTL <= r.Start {
			continue
		}
		by := f.replacer(o, w, r)
		if by == nil {
			return
		}
		why = append(why, by)
	}
	why = slices.Compact(why)
	f.report(fmt.Sprintf("%q is back, though it had expired or been replaced", strings.TrimSpace(f.name)), append(why, r)...)
}

// mayHaveRenewed reports whether o may have given the value of w another expiry.
func (o *Op) mayHaveRenewed(w *Op) bool {
	if o.Kind == HGetEx && o.Outcome == Acked {
		return o.Value == w.Value
	}
	return (o.Kind == HGetEx || o.Kind == HExpireAt) && o.settled() >= w.Start
}

// replacer returns a write that r must reflect, and that has replaced the version which o gave
// the value of w; nil if there is none.
func (f fieldHistory) replacer(o, w, r *Op) *Op {
	for _, by := range f.writes {
		if by == o || by.Outcome != Acked || !f.knows(r, by) {
			continue
		}
		readIt := o == w && by.Kind == HGetEx && by.Value == w.Value
		mayBeIdle := by.Kind == HSet && by.TTL > 0 && by.TTL <= by.End // if it found no key
		if readIt || f.mustSee(by, o) && !mayBeIdle {
			return by
		}
	}
	return nil
}

// checkMissing checks a field that r does not show: each HSet that r must see has expired, or a
// write that could have seen it has removed it or made it expire.
func (f fieldHistory) checkMissing(r *Op) {
	for _, w := range f.writes {
		if w.Kind == HSet && f.mustSee(r, w) && !slices.ContainsFunc(f.writes, func(o *Op) bool { return f.mayHaveEnded(o, w, r) }) {
			f.report(fmt.Sprintf("%q is gone, though nobody who had seen it has made it expire", strings.TrimSpace(f.name)), w, r)
			return
		}
	}
}

// mayHaveEnded reports whether o, which may be w itself, explains that r misses the value of w.
func (f fieldHistory) mayHaveEnded(o, w, r *Op) bool {
	switch {
	case o.Start > r.End || o.settled() < w.Start:
		return false
	case o.Kind == HDel:
		return true
	case o.TTL == 0 || o.TTL-clockSlack > r.End:
		return false
	case o.Kind != HGetEx || o.Outcome != Acked:
		return true
	}
	// An HGETEX that answered an older value had not seen w.
	read := f.writerOf(o.Value)
	return read == nil || !f.Clocks || read.settled() >= w.Start-clockSlack
}
