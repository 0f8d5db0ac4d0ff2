package rdb

import (
	"bytes"
	"encoding/binary"
	"iter"
	"slices"

	"github.com/dynaring/dynaring/storage/version"
	"github.com/dynaring/dynaring/storage/version/zset"
)

// A value with siblings has a payload of dynaring's own. It begins with a type that no other server knows, and not
// with the value, because a server that ignores what follows a value would drop the siblings.
//
//	typeSiblings, the type and the value that plain reads see, the siblings, the value's footer
//
// The siblings of a string are one [version.Carried], whose newest has no value and no expiry of its own. Those of a
// collection are a varint count, and for each field that has several its index as a varint, and the list.
const typeSiblings = 200

// HoldsSiblings reports whether a payload is one that only dynaring restores.
func HoldsSiblings(payload []byte) bool { return len(payload) > 0 && payload[0] == typeSiblings }

// plainType returns a payload from the type on that its value has without siblings.
func plainType(payload []byte) []byte { return bytes.TrimPrefix(payload, []byte{typeSiblings}) }

// StringOf returns the string that has some siblings.
func StringOf(siblings version.Carried) Value {
	return Value{String: siblings.Newest().Value, Siblings: siblings}
}

// SetSiblings records the siblings of a field or member, if it has several.
func (v *Value) SetSiblings(name []byte, siblings version.Carried) {
	if len(siblings) < 2 {
		return
	}
	if v.FieldSiblings == nil {
		v.FieldSiblings = map[string]version.Carried{}
	}
	v.FieldSiblings[string(name)] = siblings
}

// NameAt returns the name of the i-th field of a hash, or member of a set or sorted set.
func (v *Value) NameAt(i int) []byte {
	if v.Kind == Hash {
		return v.Pairs[2*i]
	}
	return v.Members[i]
}

// ElementsWithSiblings yields the index of each field or member that has several siblings, and these.
func (v *Value) ElementsWithSiblings() iter.Seq2[int, version.Carried] {
	return func(yield func(int, version.Carried) bool) {
		for i := 0; len(v.FieldSiblings) > 0 && v.Kind.hasFieldSiblings() && i < v.Len(); i++ {
			if siblings := v.FieldSiblings[string(v.NameAt(i))]; siblings != nil && !yield(i, siblings) {
				return
			}
		}
	}
}

func (k Kind) hasFieldSiblings() bool { return k == Hash || k == SortedSet }

// anySiblings reports whether a test holds for the siblings of the string, or of any field.
func (v *Value) anySiblings(test func(version.Carried) bool) bool {
	for _, siblings := range v.ElementsWithSiblings() {
		if test(siblings) {
			return true
		}
	}
	return test(v.Siblings)
}

// HasSiblings reports whether the string, or any field, has more than one value.
func (v *Value) HasSiblings() bool {
	return v.anySiblings(func(c version.Carried) bool { return len(c) > 1 })
}

// NeedsMerge is [version.Carried.NeedsMerge] for the string, or for any field.
func (v *Value) NeedsMerge() bool { return v.anySiblings(version.Carried.NeedsMerge) }

// WithoutSiblings returns what plain reads see of the value.
func (v Value) WithoutSiblings() Value {
	v.Siblings, v.FieldSiblings = nil, nil
	return v
}

// appendWithSiblings is Append for a value that has siblings, or the mark of DPUT.
func appendWithSiblings(dst []byte, v *Value) []byte {
	from := len(dst)
	dst = Append(append(dst, typeSiblings), v.WithoutSiblings())
	footer := len(dst) - footerSize
	dst, rdbVersion := dst[:footer], binary.LittleEndian.Uint16(dst[footer:])
	if v.Kind == String {
		dst = append(slices.Clip(v.Siblings.Older()), version.CarriedValue{Kept: v.Siblings.Newest().Kept}).Append(dst)
		return appendFooter(dst, from, rdbVersion)
	}
	count := uint64(0)
	for range v.ElementsWithSiblings() {
		count++
	}
	dst = binary.AppendUvarint(dst, count)
	for i, siblings := range v.ElementsWithSiblings() {
		dst = siblings.Append(binary.AppendUvarint(dst, uint64(i)))
	}
	return appendFooter(dst, from, rdbVersion)
}

// valueWithSiblings reads a payload of any type.
func (r *reader) valueWithSiblings() (Value, error) {
	if !HoldsSiblings(r.Rest) {
		return r.value()
	}
	r.Byte()
	v, err := r.value()
	switch {
	case err != nil || r.Bad:
	case v.Kind != String:
		r.fieldSiblings(&v)
	default:
		if v.Siblings = version.ReadCarried(&r.Reader); !r.Bad {
			v.Siblings[len(v.Siblings)-1].Value = v.String
		}
	}
	return v, err
}

func (r *reader) fieldSiblings(v *Value) {
	r.Check(v.Kind.hasFieldSiblings() && v.Len() > 0)
	for n := r.UpTo(v.Len()); n > 0 && !r.Bad; n-- {
		i, siblings := r.UpTo(v.Len()-1), version.ReadCarried(&r.Reader)
		for j := range siblings {
			s := &siblings[j]
			if r.Check(s.Expiry == 0 || v.Kind == Hash && s.Expiry <= MaxFieldExpiry); v.Kind == SortedSet {
				score, ok := zset.ParseScore(s.Value)
				r.Check(ok)
				s.Value = zset.FormatScore(score)
			}
		}
		if !r.Bad {
			v.SetSiblings(v.NameAt(i), siblings)
		}
	}
}
