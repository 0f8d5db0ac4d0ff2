package command

import (
	"fmt"

	"github.com/dynaring/dynaring/coordinator/command/proto"
	"github.com/dynaring/dynaring/storage/version"
)

// This file has the edits that are common to all collection types, and their size limits.

// SetElements sets elements of a collection, and returns how many are new. values is nil for a
// set. If a name is repeated, its last value wins.
func (tx *Tx) SetElements(kind version.Kind, names, values [][]byte) (added int) {
	return tx.SetElementsWithRule(kind, version.LastWriter, names, values)
}

// SetElementsWithRule is SetElements for values that resolve with concurrent ones by a rule.
func (tx *Tx) SetElementsWithRule(kind version.Kind, rule version.Rule, names, values [][]byte) (added int) {
	v := tx.Collection(kind)
	if tx.err != nil {
		return 0
	}
	e := version.Edit{Kind: kind, Rule: rule, Changes: make([]version.FieldChange, 0, len(names))}
	at := newNameIndex(names)
	grows := 0
	for i, name := range names {
		value := []byte{}
		if values != nil {
			value = values[i]
		}
		if j, again := at[string(name)]; again {
			grows += len(value) - len(e.Changes[j].Value)
			e.Changes[j].Value = value
			continue
		}
		old, known := v.Get(name) // written even if known: the add must win over a concurrent removal
		if grows += len(value) - len(old); !known {
			grows += len(name) + ElementBytes
			added++
		}
		if at != nil {
			at[string(name)] = len(e.Changes)
		}
		e.Changes = append(e.Changes, version.FieldChange{Name: name, Value: value})
	}
	if len(e.Changes) == 0 {
		return 0
	}
	if err := tx.CheckLimits(&e, grows); err != nil {
		tx.err = err
		return 0
	}
	tx.Edit(e)
	return added
}

// newNameIndex returns a map to detect repeated names; nil for a single name, to save the
// allocation.
func newNameIndex(names [][]byte) map[string]int {
	if len(names) < 2 {
		return nil
	}
	return make(map[string]int, len(names))
}

// ElementBytes estimates the storage overhead of an element, beyond its name and value.
const ElementBytes = 16

// CheckLimits checks an edit that adds grows bytes to a collection. It fails if several new elements
// together exceed the limit on a value, or if the collection would exceed its limit. An edit that
// does not grow the collection is allowed even if the collection is already too large.
func (tx *Tx) CheckLimits(e *version.Edit, grows int) error {
	if limit := tx.env.MaxValue(); grows > limit && addsSeveral(e) {
		return Fault(fmt.Sprintf("ERR one command cannot add %d bytes to a %s, the limit is %d (--max-value): add fewer elements at a time", grows, e.Kind, limit))
	}
	if e.Replace || grows <= 0 || !tx.Exists() {
		return nil
	}
	limit := tx.env.CollectionLimit()
	if size := grows + tx.cell.Size(); size > limit {
		return Fault(fmt.Sprintf("ERR a %s of %d bytes would be longer than the limit of %d bytes: use several", e.Kind, size, limit))
	}
	return nil
}

// addsSeveral reports whether an edit adds more than one element. A single element is already
// bounded by the limit on arguments.
func addsSeveral(e *version.Edit) bool {
	if e.Push != nil {
		return len(e.Push.Values) > 1
	}
	return e.Kind != version.Stream && len(e.Changes) > 1 // XADD adds one entry, whatever else it changes
}

// StoreResult replaces the key by the result of a ...STORE command, which has n elements of the
// given total size, and answers n. An empty result deletes the key.
func (tx *Tx) StoreResult(e version.Edit, n, bytes int) (Reply, error) {
	if err := tx.CheckLimits(&e, bytes); err != nil {
		return Reply{}, err
	}
	if n > 0 {
		tx.Edit(e)
	} else if tx.Exists() {
		tx.Delete()
	}
	return Int(int64(n)), nil
}

// RemoveElements removes elements of a collection, and returns how many there were.
func (tx *Tx) RemoveElements(kind version.Kind, names [][]byte) (removed int) {
	v := tx.Collection(kind)
	e := version.Edit{Kind: kind}
	done := newNameIndex(names)
	for _, name := range names {
		if _, again := done[string(name)]; again {
			continue
		}
		_, known := v.Get(name)
		if known {
			removed++
		}
		if known || tx.cell.MayBeRenewedField(kind, name, tx.Now) { // as in DeleteIfAny
			if done != nil {
				done[string(name)] = 0
			}
			e.Changes = append(e.Changes, version.FieldChange{Name: name})
		}
	}
	if len(e.Changes) > 0 {
		tx.NoEvent = tx.NoEvent || removed == 0
		tx.Edit(e)
	}
	return removed
}

// Limits for replies that can repeat an element, and so be larger than the key.
const (
	PartBytes = 64 // the overhead of a reply's part, beyond its bytes
	MaxParts  = proto.MaxBulk / PartBytes
)

// ErrLongReply refuses a reply that exceeds these limits.
var ErrLongReply = Fault(fmt.Sprintf("ERR the reply would be longer than the limit of %d bytes: ask for fewer elements at a time", proto.MaxBulk))

// BoundedReply returns r, or fails the command if r exceeds the limit on replies.
func (tx *Tx) BoundedReply(r Reply) Reply {
	size := 0
	for i := range r.list {
		if size += PartBytes + len(r.list[i].b); size > proto.MaxBulk {
			return tx.Fail(ErrLongReply)
		}
	}
	return r
}

// Removals returns the changes that remove the named fields.
func Removals(names [][]byte) []version.FieldChange {
	changes := make([]version.FieldChange, len(names))
	for i, name := range names {
		changes[i].Name = name
	}
	return changes
}
