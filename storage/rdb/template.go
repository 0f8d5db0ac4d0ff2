package rdb

import "iter"

// The forms of the field names in a payload of typeInlinePack or typeInlineTable.
const (
	namesPacked = 0 // a listpack
	namesListed = 1 // a count, and strings
)

// inlineTemplateHash reads a hash whose field names all precede its values.
func (r *reader) inlineTemplateHash(code byte) Value {
	names := r.collect(1, r.templateNames)
	values := r.list(r.templateValues(code, len(names))).Elements
	hash := Value{Kind: Hash}
	if r.Check(len(values) == len(names)); r.Bad {
		return hash
	}
	for i, name := range names {
		hash.AddField(name, values[i], 0)
	}
	return hash
}

func (r *reader) templateNames(yield func([]byte) bool) {
	switch r.count() {
	case namesPacked:
		r.inside(r.listpack)(yield)
	case namesListed:
		r.table(1)(yield)
	default:
		r.Check(false)
	}
}

// templateValues reads n strings, or a listpack. That begins with the id of the template, which means
// something only to the server that has written it.
func (r *reader) templateValues(code byte, n int) iter.Seq[[]byte] {
	if code == typeInlineTable {
		return r.strings(uint64(n))
	}
	return func(yield func([]byte) bool) {
		isID := true
		for s := range r.inside(r.listpack) {
			if !isID && !yield(s) {
				return
			}
			isID = false
		}
	}
}
