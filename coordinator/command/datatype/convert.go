package datatype

import (
	"github.com/dynaring/dynaring/storage/rdb"
	"github.com/dynaring/dynaring/storage/version"
	"github.com/dynaring/dynaring/storage/version/zset"
	"math"
)

// This file converts between the fields of a cell and RDB values.

// Dump converts a fully loaded collection to the value of a DUMP payload.
func Dump(view version.View, now int64) rdb.Value {
	t := Of(view.Kind)
	v := t.DumpWithoutElements(view, now)
	expires := view.HasFieldExpiries()
	for name, value := range view.All() {
		var expiry int64
		if expires {
			expiry, _ = view.FieldExpiry(name)
		}
		t.DumpElement(&v, name, value, expiry)
	}
	if v.Kind == rdb.Stream {
		v.Stream.RaiseEntriesAdded(v.Len())
	}
	return v
}

// DumpWithSiblings is Dump with all siblings of the fields.
func DumpWithSiblings(view version.View, now int64) rdb.Value {
	v := Dump(view, now)
	for name, siblings := range view.AllCarried() {
		v.SetSiblings(name, siblings)
	}
	return v
}

// DumpWithoutElements returns the value to which DumpElement adds a collection's elements.
func (t *Type) DumpWithoutElements(view version.View, now int64) rdb.Value {
	v := rdb.Value{Kind: t.RDB}
	if t.dumpMetadata != nil {
		t.dumpMetadata(&v, view, now)
	}
	return v
}

func dumpListElement(v *rdb.Value, _, value []byte, _ int64) { v.Elements = append(v.Elements, value) }

func dumpMember(v *rdb.Value, name, _ []byte, _ int64) { v.Members = append(v.Members, name) }

func dumpScoredMember(v *rdb.Value, name, value []byte, _ int64) {
	score, _ := zset.ParseScore(value)
	v.Members, v.Scores = append(v.Members, name), append(v.Scores, score)
}

func restoreHash(e *version.Edit, v *rdb.Value) {
	for i := 0; i < len(v.Pairs); i += 2 {
		name := v.Pairs[i]
		e.Changes = append(e.Changes, version.FieldChange{Name: name, Value: v.Pairs[i+1], Expiry: v.FieldExpiry(i / 2), Siblings: v.FieldSiblings[string(name)]})
	}
}

func restoreList(e *version.Edit, v *rdb.Value) { e.Push = &version.Push{Values: v.Elements} }

func restoreSet(e *version.Edit, v *rdb.Value) {
	for _, name := range v.Members {
		e.Changes = append(e.Changes, version.FieldChange{Name: name, Value: []byte{}})
	}
}

func restoreSortedSet(e *version.Edit, v *rdb.Value) {
	for i, name := range v.Members {
		e.Changes = append(e.Changes, version.FieldChange{Name: name, Value: zset.FormatScore(v.Scores[i]), Siblings: v.FieldSiblings[string(name)]})
	}
}

func copyFields(e *version.Edit, from version.View) { e.Changes, _ = from.Page(nil, math.MaxInt) }

func copyList(e *version.Edit, from version.View) {
	e.Push = &version.Push{}
	for _, value := range from.All() {
		e.Push.Values = append(e.Push.Values, value)
	}
}
