package collection

import (
	"bytes"
	"errors"
	"math"
	"math/rand/v2"

	"github.com/dynaring/dynaring/replica/collection/rank"
	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/version"
)

// This file finds the expired fields of large hashes by their order rows (order.go). An expired
// field keeps its rows until a write removes it. So the number of expired fields is the rank of the
// present time, which the rank index gives without a walk past all of them.

// loadExpired returns the head with some of its expired fields, or with their number.
func (l *Loader) loadExpired(p *version.Projection) (version.Head, error) {
	if all := l.Head.FieldExpiries(); p.Expired == 0 && l.Now >= all.Latest {
		return l.Head.WithExpiredCount(all.Fields), nil
	}
	o, end := l.indexedOrder(expiries), version.ExpiryPosition(l.Now+1)
	if p.Expired > 0 {
		names, err := o.namesIn(o.by.from, end, p.Expired)
		if err != nil {
			return version.Head{}, err
		}
		return l.LoadFields(version.Projection{Kind: version.Hash, Names: names}.Fields())
	}
	if o.isAheadOfIndex() {
		return version.Head{}, errIndexBehind
	}
	n, err := o.countBefore(end)
	if err != nil {
		return version.Head{}, err
	}
	return l.Head.WithExpiredCount(n), nil
}

// namesIn returns the names of the first fields with expiry positions in [from, to), at most limit.
func (o *order) namesIn(from, to []byte, limit int) (names [][]byte, err error) {
	err = o.walkPositions(from, to, false, func(position []byte) bool {
		_, name := version.ParseExpiryPosition(position)
		names = append(names, bytes.Clone(name))
		return len(names) < limit
	})
	return names, err
}

// countBefore is rankOf within the Loader's MaxCounted.
func (o *order) countBefore(position []byte) (int, error) {
	if o.MaxCounted == 0 {
		return o.rankOf(position)
	}
	from, before, err := o.seekNear(0, position)
	if err != nil { // later writes have moved the rank index on
		from, before = o.by.from, 0
	}
	walked := 0
	err = o.walkRanks(from, position, before, func(int, []byte) bool {
		walked++
		return walked < o.MaxCounted
	})
	if err == nil && walked == o.MaxCounted {
		err = ErrPartlyCounted
	}
	return before + walked, err
}

// TightenExpiryBounds returns the head with the exact times at which its first and its last field
// expire. If it fails, it returns the head as it is.
func (l *Loader) TightenExpiryBounds() (version.Head, error) {
	o := l.indexedOrder(expiries)
	earliest, errFirst := o.expiryAtEnd(false)
	latest, errLast := o.expiryAtEnd(true)
	if err := errors.Join(errFirst, errLast); err != nil {
		return l.Head, err
	}
	return l.Head.WithExpiryBounds(earliest, latest), nil
}

// expiryAtEnd returns the time in the first order row, or in the last.
func (o *order) expiryAtEnd(back bool) (at int64, err error) {
	err = o.walkPositions(o.by.from, o.by.to, back, func(position []byte) bool {
		at, _ = version.ParseExpiryPosition(position)
		return false
	})
	if err == nil && at == 0 {
		err = storage.DamagedRow(o.name, 0, "a hash with fields that expire has no order rows")
	}
	return at, err
}

const (
	// sparseRatio is the number of expired fields for each other field at which the order rows and
	// a read of each field cost less than a walk through the field rows.
	sparseRatio = 16
	// minSearched is how many rows a sample may always search, of fields or of their order.
	minSearched = 1024
	// maxListed bounds the names of unexpired fields that a snapshot holds in memory.
	maxListed = 1 << 16
)

// unexpiredSample is page for a hash of which nearly all fields may have expired. If it returns
// fewer than count fields, at least wanted are visible, or it has found all that are.
//
// It looks near the cursor first, and then in the order rows. A field without an expiry has no order
// row, so only a walk finds it. That is the last resort, although it makes the sample uneven until
// the expired fields are removed.
func (l *Loader) unexpiredSample(cursor uint64, count, wanted int) ([]version.Field, error) {
	near := fieldSearch{Loader: l, matches: l.isUnexpired, maxSkipped: minSearched + sparseRatio*count}
	found, err := l.page(version.Hash, cursor, count, near.fieldsIn)
	if err != nil || near.maxSkipped > 0 {
		return found, err
	}
	if len(found) >= wanted {
		return found, nil
	}
	if found, err = l.sampleByExpiry(count); err != nil {
		return nil, err
	}
	missing := min(wanted-len(found), l.Head.NumPersistentFields())
	if missing <= 0 {
		return found, nil
	}
	far := fieldSearch{Loader: l, matches: l.isPersistent, maxSkipped: math.MaxInt}
	persistent, err := l.page(version.Hash, cursor, missing, far.fieldsIn)
	return version.Sorted(append(found, persistent...)), err
}

// sampleByExpiry returns at most count of the fields that have yet to expire, sorted.
func (l *Loader) sampleByExpiry(count int) ([]version.Field, error) {
	names, err := l.unexpiredNames(l.Now, max(count, minSearched))
	if err != nil {
		return nil, err
	}
	rand.Shuffle(len(names), func(i, j int) { names[i], names[j] = names[j], names[i] })
	p := version.Projection{Kind: version.Hash, Names: names[:min(count, len(names))]}
	return l.namedFields(p.Fields(), nil)
}

// unexpiredNames returns the names of the first fields that expire after the Unix time now, in ms.
func (l *Loader) unexpiredNames(now int64, limit int) ([][]byte, error) {
	o := l.uncachedExpiries()
	return o.namesIn(version.ExpiryPosition(now+1), o.by.to, limit)
}

// uncachedExpiries is for rows that may be newer than the head, which the shared index must not cache.
func (l *Loader) uncachedExpiries() *order {
	o := l.order(expiries, l.Rows.Walk)
	o.index = &rank.Index{MarkSpacing: o.index.MarkSpacing}
	return o
}

func (l *Loader) isUnexpired(f *version.Field) bool {
	at := l.Head.FieldExpiry(f)
	return (at == 0 || at > l.Now) && l.isInHash(f) // the row of a removed field has no expiry either
}

func (l *Loader) isPersistent(f *version.Field) bool {
	return l.Head.FieldExpiry(f) == 0 && l.isInHash(f)
}

// isInHash reports whether a field is visible in the hash, unless it has expired.
func (l *Loader) isInHash(f *version.Field) bool {
	_, visible := l.Head.VisibleValue(f)
	return visible && version.Kind(f.Name[0]) == version.Hash
}

// fieldSearch reads the fields that match a condition, until it has skipped maxSkipped others.
type fieldSearch struct {
	*Loader
	matches    func(*version.Field) bool
	maxSkipped int // counts down
}

// fieldsIn is a [fieldReader].
func (s *fieldSearch) fieldsIn(from, to []byte, limit int) (fields []version.Field, err error) {
	var f version.Field
	err = s.walk(from, to, false, func(row, value []byte, damaged error) (_ bool, err error) {
		if f, err = version.DecodeField(value); damaged == nil && err == nil && !s.matches(&f) {
			s.maxSkipped--
			return s.maxSkipped > 0, nil
		}
		f, err = DecodeField(row, value, damaged) // a copy, or the error
		fields = append(fields, f)
		return len(fields) != limit, err
	})
	return fields, err
}
