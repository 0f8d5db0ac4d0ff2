package rdb

import (
	"encoding/binary"

	"github.com/dynaring/dynaring/storage/codec"
)

// Annex is what the version of a file cannot express of a value. A backup has it in AUX fields.
type Annex struct {
	FieldExpiries []byte // of a hash: a packed ExpiryList
	Idempotence   []byte // of a stream, as in typeStream4
}

// IsEmpty reports whether the value is complete without the annex.
func (a Annex) IsEmpty() bool { return len(a.FieldExpiries)+len(a.Idempotence) == 0 }

// ExpiryList has the expiries of a hash's fields, in the order of the fields. For each field that
// expires it packs two varints: how many fields without an expiry precede it, and how far its
// expiry is from the one before. So a million expiries take about 5 MB, and none take nothing.
type ExpiryList struct {
	packed         []byte
	skipped        uint64
	last, earliest int64
}

// Add appends the expiry of the next field; 0: never.
func (l *ExpiryList) Add(expiry int64) {
	if expiry == 0 {
		l.skipped++
		return
	}
	expiry = min(expiry, MaxFieldExpiry)
	l.packed = binary.AppendVarint(binary.AppendUvarint(l.packed, l.skipped), expiry-l.last)
	l.skipped, l.last, l.earliest = 0, expiry, earlierExpiry(l.earliest, expiry)
}

// expiryReader unpacks an ExpiryList.
type expiryReader struct {
	codec.Reader
	ahead uint64 // fields up to and including the one that has the expiry
	last  int64
}

// next returns the expiry of the next field.
func (r *expiryReader) next() int64 {
	if r.ahead == 0 {
		if len(r.Rest) == 0 {
			return 0
		}
		r.ahead = r.Uint() + 1
		r.last += r.Int()
		r.Check(r.ahead > 0 && r.last > 0 && r.last <= MaxFieldExpiry)
	}
	if r.ahead--; r.ahead > 0 {
		return 0
	}
	return r.last
}

// annexReader completes the pieces of a value with its annex.
type annexReader struct {
	expiries    expiryReader
	idempotence []byte
}

func newAnnexReader(a Annex) annexReader {
	return annexReader{expiryReader{Reader: codec.Read(a.FieldExpiries)}, a.Idempotence}
}

func (a *annexReader) hasExpiries() bool { return len(a.expiries.Rest) > 0 || a.expiries.ahead > 0 }

// complete adds to the next piece what the annex has for it. The last piece must leave nothing.
func (a *annexReader) complete(piece *Value, isLast bool) error {
	if piece.Kind == Hash && a.hasExpiries() {
		piece.Expiries = make([]int64, piece.Len())
		for i := range piece.Expiries {
			piece.Expiries[i] = a.expiries.next()
		}
	}
	if isLast && piece.Kind == Stream && len(a.idempotence) > 0 {
		r := reader{Reader: codec.Read(a.idempotence), remaining: noLimit}
		if piece.Stream.Idempotence = r.idempotence(); !r.Bad {
			a.idempotence = r.Rest
		}
	}
	if a.expiries.Bad || isLast && (a.hasExpiries() || len(a.idempotence) > 0) {
		return ErrFormat
	}
	return nil
}
