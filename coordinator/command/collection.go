package command

import (
	"fmt"
	"strconv"

	"github.com/dynaring/dynaring/storage/version"
)

// This file is what commands on all kinds of collections share.

func elementCount(tx *Tx, c *Call) Reply { return Int(int64(tx.Collection(c.Kind).Len())) }

func hasElement(tx *Tx, c *Call) Reply {
	_, known := tx.Collection(c.Kind).Get(c.Args[2])
	return Bool(known)
}

func removeNamed(tx *Tx, c *Call) Reply { return Int(int64(tx.RemoveElements(c.Kind, c.Args[2:]))) }

// nameReplies returns the names of all elements.
func nameReplies(tx *Tx, c *Call) []Reply {
	v := tx.Collection(c.Kind)
	list := make([]Reply, 0, v.Len())
	for name := range v.All() {
		list = append(list, Bulk(name))
	}
	return list
}

// SetElements sets elements of a collection, and returns how many of them are new. Of one that is named
// twice the last value counts.
func (tx *Tx) SetElements(kind version.Kind, names, values [][]byte) (added int) {
	v := tx.Collection(kind)
	if tx.err != nil {
		return 0
	}
	e := version.Edit{Kind: kind, Changes: make([]version.FieldChange, 0, len(names))}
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
		old, known := v.Get(name) // it is written all the same: it may have been removed elsewhere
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

// newNameIndex returns a map for the names of an edit that were there already; nil for a single name.
func newNameIndex(names [][]byte) map[string]int {
	if len(names) < 2 {
		return nil
	}
	return make(map[string]int, len(names))
}

// ElementBytes is about what an element takes beside its name and value.
const ElementBytes = 16

// CheckLimits returns the error of an edit that sets a name which some node would refuse, adds several elements that are
// larger together than a value may be, or makes the collection too long as a whole. grows is by how many bytes; where the
// collection does not grow, it may be too long already.
func (tx *Tx) CheckLimits(e *version.Edit, grows int) error {
	if err := tx.env.checkNames(e); err != nil {
		return err
	}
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

// addsSeveral reports whether an edit brings more than one element. A single one is bounded as its arguments are.
func addsSeveral(e *version.Edit) bool {
	if e.Push != nil {
		return len(e.Push.Values) > 1
	}
	return e.Kind != version.Stream && len(e.Changes) > 1 // XADD adds one entry, whatever else it changes
}

// StoreResult makes the key what a command on several keys has found: n elements of some bytes. If there are none, the key is
// deleted. It answers their number.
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

// ElementNoun returns what an element of a collection is called.
func ElementNoun(k version.Kind) string {
	switch k {
	case version.Hash:
		return "field"
	case version.Stream:
		return "name"
	}
	return "member"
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
		if _, known := v.Get(name); known {
			if done != nil {
				done[string(name)] = 0
			}
			e.Changes = append(e.Changes, version.FieldChange{Name: name})
		}
	}
	if len(e.Changes) > 0 {
		tx.Edit(e)
	}
	return len(e.Changes)
}

// Bounds of replies that may show an element more than once.
const (
	PartBytes = 64 // of a reply's part, beside its text
	MaxParts  = MaxBulk / PartBytes
)

var errLongReply = Fault(fmt.Sprintf("ERR the reply would be longer than the limit of %d bytes: ask for fewer elements at a time", MaxBulk))

// boundedReply returns a reply unless it is too long.
func boundedReply(tx *Tx, r Reply) Reply {
	size := 0
	for i := range r.list {
		if size += PartBytes + len(r.list[i].b); size > MaxBulk {
			return tx.Fail(errLongReply)
		}
	}
	return r
}

// scanCount is how many elements a scan looks at unless the client says it.
const scanCount = 10

// What commands name of a collection: one element, all words after the key, or every second one.

func oneName(args [][]byte) [][]byte { return args[2:3] }

func secondName(args [][]byte) [][]byte { return args[3:4] }

func allNames(args [][]byte) [][]byte { return args[2:] }

func everySecondName(args [][]byte) (names [][]byte) {
	if len(args) == 4 {
		return args[2:3]
	}
	for i := 2; i < len(args); i += 2 {
		names = append(names, args[i])
	}
	return names
}

// scanCollection is HSCAN, SSCAN and ZSCAN. It answers a small collection as a whole, as Redis does, so that
// clients need one call for most. What is small may change between two calls: then elements come
// again, but none is missed.
func scanCollection(tx *Tx, c *Call) Reply {
	v := tx.Collection(c.Kind)
	var list []Reply
	next := uint64(0)
	if v.Len() > 0 {
		pattern, count, err := scanOptions(c.Args[3:])
		if err != nil {
			return tx.Fail(err)
		}
		isSmall := v.Len() <= maxIntset && v.Given().Len() == v.Len() && isPacked(v)
		found := func(name, value []byte) {
			if pattern != nil && !Glob(pattern, name) {
				return
			}
			switch list = append(list, Bulk(name)); c.Kind {
			case version.Hash:
				list = append(list, Bulk(value))
			case version.SortedSet:
				list = append(list, Bulk(scannedScore(value, isSmall)))
			}
		}
		if isSmall {
			inOrder(v, found)
		} else {
			next = clientCursor(tx.env, v.Scan(c.Cursor, count, found))
		}
	}
	return Array(Bulk(strconv.AppendUint(nil, next, 10)), Array(list...))
}

// inOrder calls fn with all elements: with those of a sorted set in their order.
func inOrder(v version.View, fn func(name, value []byte)) {
	if v.Kind != version.SortedSet {
		for name, value := range v.All() {
			fn(name, value)
		}
		return
	}
	m := v.Members()
	for i := range m.Len() {
		name := m.At(i).Name
		value, _ := v.Get(name)
		fn(name, value)
	}
}

func scanOptions(words [][]byte) (pattern []byte, count int, err error) {
	count = scanCount
	for ; len(words) > 0; words = words[2:] {
		switch {
		case len(words) > 1 && Is(words[0], "MATCH"):
			pattern = words[1]
		case len(words) > 1 && Is(words[0], "COUNT"):
			n, err := ParseInt(words[1])
			if err != nil {
				return nil, 0, err
			}
			if n < 1 {
				return nil, 0, ErrSyntax
			}
			count = int(n)
		default:
			return nil, 0, ErrSyntax
		}
	}
	return pattern, count, nil
}
