package collection

import (
	"bytes"
	"errors"

	"github.com/dynaring/dynaring/replica/rank"
	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/version"
)

// This file finds the expired fields of large hashes by their order rows (order.go). An expired
// field keeps its rows until a write removes it. So the number of expired fields is the rank of the
// present time, which the rank index gives without a walk past all of them.

// loadExpired returns the head with some of its expired fields, or with their number.
func (l *Loader) loadExpired(p *version.Projection) (*version.Cell, error) {
	if all := l.Head.FieldExpiries(); p.Expired == 0 && l.Now >= all.Latest {
		return l.Head.WithExpiredCount(all.Fields), nil
	}
	o, end := l.indexedOrder(expiries), version.ExpiryPosition(l.Now+1)
	if p.Expired > 0 {
		names, err := o.namesBefore(end, p.Expired)
		if err != nil {
			return nil, err
		}
		return l.LoadFields(version.Projection{Kind: version.Hash, Names: names}.Fields())
	}
	if o.isAheadOfIndex() {
		return nil, errIndexBehind
	}
	n, err := o.rankOf(end)
	if errors.Is(err, errIndexBehind) && !l.memoryOnly {
		n, err = o.shortRankOf(end)
	}
	if err != nil {
		return nil, err
	}
	return l.Head.WithExpiredCount(n), nil
}

// namesBefore returns the names of the first fields before an expiry position, at most limit.
func (o *order) namesBefore(end []byte, limit int) (names [][]byte, err error) {
	err = o.walkPositions(o.by.from, end, false, func(position []byte) bool {
		_, name := version.ParseExpiryPosition(position)
		names = append(names, bytes.Clone(name))
		return len(names) < limit
	})
	return names, err
}

// shortRankOf is rankOf without the rank index, which later writes have moved on. It fails with
// errIndexBehind rather than walk far.
func (o *order) shortRankOf(position []byte) (n int, err error) {
	err = o.walkPositions(o.by.from, position, false, func([]byte) bool {
		n++
		return n < rank.MaxCachedBlock
	})
	if err == nil && n == rank.MaxCachedBlock {
		err = errIndexBehind
	}
	return n, err
}

// TightenExpiryBounds returns the head with the exact times at which its first and its last field
// expire. If it fails, it returns the head as it is.
func (l *Loader) TightenExpiryBounds() (*version.Cell, error) {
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

// unexpiredFieldsIn is FieldsIn without the expired fields, which may be nearly all of a hash.
func (l *Loader) unexpiredFieldsIn(from, to []byte, limit int) (fields []version.Field, err error) {
	err = l.walk(from, to, false, func(row, value []byte, damaged error) (bool, error) {
		f, err := DecodeField(row, value, damaged)
		if err != nil {
			return false, err
		}
		if at := l.Head.FieldExpiry(&f); at == 0 || at > l.Now {
			fields = append(fields, f)
		}
		return len(fields) != limit, nil
	})
	return fields, err
}
