package rdb

import (
	"encoding/binary"
	"iter"
	"slices"
	"strconv"
)

// MaxFieldExpiry is the latest expiry of a field that Redis takes, in the year 4199. A later one,
// which Valkey allows, is read as this.
const MaxFieldExpiry = 1<<46 - 1

// valkeyNoExpiry is the expiry of a field that has none, in Valkey's form.
const valkeyNoExpiry = -1

// MayExpireFields reports whether a payload has one of the types for hashes with field expiries.
func MayExpireFields(payload []byte) bool {
	payload = plainType(payload)
	return len(payload) > 0 && payload[0] >= typeHashExpiring && payload[0] <= typeHashTimed
}

// AddField appends a field to a hash. expiry is in Unix ms; 0: never.
func (v *Value) AddField(name, value []byte, expiry int64) {
	if expiry != 0 && v.Expiries == nil {
		v.Expiries = make([]int64, len(v.Pairs)/2, len(v.Pairs)/2+1)
	}
	if v.Pairs = append(v.Pairs, name, value); v.Expiries != nil {
		v.Expiries = append(v.Expiries, min(expiry, MaxFieldExpiry))
	}
}

// FieldExpiry returns when the i-th field of a hash expires; 0: never.
func (v *Value) FieldExpiry(i int) int64 {
	if v.Expiries == nil {
		return 0
	}
	return v.Expiries[i]
}

// HasFieldExpiries reports whether v is a hash in which any field expires.
func (v *Value) HasFieldExpiries() bool { return v.earliestExpiry() != 0 }

func (v *Value) earliestExpiry() (earliest int64) {
	for _, expiry := range v.Expiries {
		earliest = earlierExpiry(earliest, expiry)
	}
	return earliest
}

// earlierExpiry returns the earlier of two expiries, of which 0 is never.
func earlierExpiry(a, b int64) int64 {
	if a == 0 || b == 0 {
		return max(a, b)
	}
	return min(a, b)
}

// WithoutExpired returns v without the fields and the older siblings that have expired at a time. It may be empty then.
func (v *Value) WithoutExpired(now int64) Value {
	if len(v.Siblings) > 1 {
		return StringOf(append(v.Siblings.Older().Live(now), v.Siblings.Newest()))
	}
	if earliest := v.earliestExpiry(); v.Kind != Hash || v.FieldSiblings == nil && (earliest == 0 || earliest > now) {
		return *v
	}
	left := Value{Kind: Hash}
	for i := range v.Len() {
		name, value, expiry := v.Pairs[2*i], v.Pairs[2*i+1], v.FieldExpiry(i)
		if expiry != 0 && expiry <= now {
			continue
		}
		if siblings := v.FieldSiblings[string(name)].Live(now); len(siblings) > 0 {
			value = siblings.Newest().Value
			left.SetSiblings(name, siblings)
		}
		left.AddField(name, value, expiry)
	}
	return left
}

// appendExpiringHash appends a hash with field expiries, with its type, in Redis's form.
func appendExpiringHash(dst []byte, v *Value) []byte {
	earliest := v.earliestExpiry()
	dst = appendExpiringHeader(append(dst, typeHashMetadata), earliest, v.Len())
	for i, expiry := range v.Expiries {
		dst = appendExpiringField(dst, v.Pairs[2*i:2*i+2], expiry, earliest)
	}
	return dst
}

func appendExpiringHeader(dst []byte, earliest int64, fields int) []byte {
	return appendLength(binary.LittleEndian.AppendUint64(dst, uint64(earliest)), fields)
}

func appendExpiringField(dst []byte, pair [][]byte, expiry, earliest int64) []byte {
	if expiry != 0 {
		expiry -= earliest - 1
	}
	return appendStrings(AppendNumber(dst, uint64(expiry)), pair)
}

// AppendForValkey is Append for Valkey, which has its own form of field expiries, and no
// idempotent producers.
func AppendForValkey(dst []byte, v Value) []byte {
	if v.Stream != nil {
		plain := *v.Stream
		plain.Idempotence, v.Stream = nil, &plain
	}
	if !v.HasFieldExpiries() || v.HasSiblings() {
		return Append(dst, v)
	}
	from := len(dst)
	dst = appendLength(append(dst, typeHashExpiring), v.Len())
	for i, expiry := range v.Expiries {
		if expiry == 0 {
			expiry = valkeyNoExpiry
		}
		dst = binary.LittleEndian.AppendUint64(appendStrings(dst, v.Pairs[2*i:2*i+2]), uint64(expiry))
	}
	return appendFooter(dst, from, valkey)
}

// expiringHash gathers the fields of a hash, each with its value, and its expiry.
func (r *reader) expiringHash(all iter.Seq2[[2][]byte, uint64]) Value {
	var expiries []int64
	v := r.hash(func(yield func([]byte) bool) {
		for pair, expiry := range all {
			expiries = append(expiries, int64(min(expiry, MaxFieldExpiry)))
			if r.Bad || !yield(pair[0]) || !yield(pair[1]) {
				return
			}
		}
	})
	if slices.ContainsFunc(expiries, func(expiry int64) bool { return expiry != 0 }) {
		v.Expiries = expiries
	}
	return v
}

// redisFields reads a table of fields whose expiries count from the millisecond before earliest.
func (r *reader) redisFields(earliest uint64) iter.Seq2[[2][]byte, uint64] {
	return func(yield func([2][]byte, uint64) bool) {
		for range r.number() {
			expiry := r.count()
			if expiry != 0 {
				expiry = max(min(expiry, MaxFieldExpiry)+min(earliest, MaxFieldExpiry)-1, 1)
			}
			if !yield([2][]byte{r.str(r.remaining), r.str(r.remaining)}, expiry) {
				return
			}
		}
	}
}

func (r *reader) valkeyFields(yield func([2][]byte, uint64) bool) {
	for range r.number() {
		pair, expiry := [2][]byte{r.str(r.remaining), r.str(r.remaining)}, r.signed(timeSize)
		if r.Check(expiry >= valkeyNoExpiry); expiry == valkeyNoExpiry {
			expiry = 0
		} else {
			expiry = max(expiry, 1)
		}
		if !yield(pair, uint64(expiry)) {
			return
		}
	}
}

// packedFields reads a listpack in which an expiry follows each field's value.
func (r *reader) packedFields(yield func([2][]byte, uint64) bool) {
	var pair [2][]byte
	n := 0
	for word := range r.inside(r.listpack) {
		if n < len(pair) {
			pair[n] = word
			n++
			continue
		}
		expiry, err := strconv.ParseUint(string(word), 10, 64)
		if r.Check(err == nil); !yield(pair, expiry) {
			return
		}
		n = 0
	}
	r.Check(n == 0)
}
