package command

import (
	"github.com/dynaring/dynaring/coordinator/command/hyperloglog"
	"github.com/dynaring/dynaring/replica"
	"github.com/dynaring/dynaring/storage/version"
)

// Tx is how a command sees its key's cell, and changes it. If a change fails, its error is
// answered instead of the command's reply.
type Tx struct {
	Now      int64 // Unix ms
	cell     *version.Cell
	access   CellAccess // nil: the command only reads
	winner   version.Sibling
	found    bool // shown is what plain commands see
	resolved bool // whether it was looked for yet
	err      error

	// For events: it has written the key; deleted it; only written once more what was there.
	wrote, deleted, NoEvent bool
	ExtraEvent              string // a second event

	txn   *SlotTxn  // of its transaction
	multi *MultiKey // of a command on several keys
	env   *Env
}

// Fail ends the command with an error, unless it has failed before. Nothing must have been written.
func (tx *Tx) Fail(err error) Reply {
	if tx.err == nil {
		tx.err = err
	}
	return Reply{}
}

// Cell returns all versions of the key; nil: there are none.
func (tx *Tx) Cell() *version.Cell { return tx.cell }

// Kind returns what kind of key plain commands see, as it was before this one; ok is false if
// there is no key.
func (tx *Tx) Kind() (k version.Kind, ok bool) {
	if !tx.resolved {
		tx.winner, tx.found = winner(tx.cell, tx.Now)
		tx.resolved = true
	}
	if !tx.found {
		return version.String, false
	}
	return tx.winner.Version.Kind(), true
}

// Exists reports whether plain commands see a key, of whatever kind.
func (tx *Tx) Exists() bool {
	_, ok := tx.Kind()
	return ok
}

// Get returns the string that plain commands see. If the key is of another kind, the command
// fails, and cannot write any more.
func (tx *Tx) Get() (value []byte, ok bool) {
	switch k, ok := tx.Kind(); {
	case !ok:
		return nil, false
	case k != version.String:
		tx.err = ErrWrongType
		return nil, false
	}
	return tx.winner.Value, true
}

// Collection returns the collection that plain commands see; an empty one if there is no key. If
// the key is of another kind, the command fails, and cannot write any more.
func (tx *Tx) Collection(kind version.Kind) version.View {
	k, ok := tx.Kind()
	if ok && k != kind {
		tx.err = ErrWrongType
	}
	if !ok || k != kind {
		return version.View{Kind: kind}
	}
	return tx.View()
}

func (tx *Tx) View() version.View {
	v, _ := tx.cell.View(tx.Now)
	return v
}

// Expiry returns the Unix ms at which the key expires; 0: never, or there is none.
func (tx *Tx) Expiry() int64 {
	switch k, ok := tx.Kind(); {
	case !ok:
		return 0
	case k != version.String:
		return tx.View().Expiry()
	}
	return ExpiryOf(tx.winner, tx.Now)
}

// Expire gives the key another end, in Unix ms; 0: it does not expire.
func (tx *Tx) Expire(at int64) {
	if k, _ := tx.Kind(); k != version.String {
		tx.Edit(version.Edit{Kind: k, Expires: true, Expiry: at})
		return
	}
	tx.Put(tx.winner.Value, at) // a counter's number becomes its value
}

// Edit changes a collection. An element without a value is removed; values must not be nil.
func (tx *Tx) Edit(e version.Edit) {
	tx.Apply(replica.Change{Kind: replica.Edit, Edit: &e})
}

// Replacement returns the edit that makes a key an empty collection, which expires at a Unix ms, or never: 0.
func Replacement(k version.Kind, expiry int64) version.Edit {
	return version.Edit{Kind: k, Replace: true, Expires: expiry != 0, Expiry: expiry}
}

// Put writes a value, which expires at a Unix ms, or never: 0.
func (tx *Tx) Put(value []byte, expiry int64) {
	tx.Apply(replica.Change{Kind: replica.Put, Value: value, Expiry: expiry})
}

// Replace writes a value that keeps the expiry of the one before.
func (tx *Tx) Replace(value []byte) { tx.Put(value, tx.Expiry()) }

// Delete deletes the key.
func (tx *Tx) Delete() { tx.Apply(replica.Change{Kind: replica.Delete}) }

// Incr adds to the key's number and returns what it comes to.
func (tx *Tx) Incr(by int64) int64 {
	if tx.cell != nil && tx.cell.Collection != nil {
		tx.Get() // fails if it still is one
	}
	tx.Apply(replica.Change{Kind: replica.Incr, By: by})
	return tx.access.Number()
}

func (tx *Tx) Apply(c replica.Change) {
	if tx.err != nil || tx.multi != nil && tx.multi.Err() != nil {
		return
	}
	if tx.txn != nil {
		c.Time = tx.txn.time
	}
	err := tx.access.Change(c)
	tx.wrote, tx.deleted = err == nil, c.Kind == replica.Delete
	if err != nil {
		tx.err = err
	} else if tx.txn != nil && c.Kind != replica.Incr && c.Kind != replica.Merge {
		tx.txn.time = tx.access.Written().Time
	}
}

// ExpiryOf returns the Unix ms at which a value that is read now expires; 0:
// never. Increments that outlived their version have no expiry.
func ExpiryOf(s version.Sibling, now int64) int64 {
	if s.Version.Dead(now) {
		return 0
	}
	return s.Version.Expiry
}

// winner returns what plain commands see of a cell: its newest version. Where that is a
// HyperLogLog, siblings that are HyperLogLogs too are merged into it, so that elements
// added at the same time all count.
func winner(c *version.Cell, now int64) (version.Sibling, bool) {
	s, ok := c.Winner(now)
	if !ok || len(c.Versions) == 1 || !hyperloglog.Is(s.Value) {
		return s, ok
	}
	sketch, err := hyperloglog.Parse(s.Value)
	if err != nil {
		return s, ok
	}
	for _, sibling := range c.Siblings(now) {
		if sibling.Version == s.Version {
			continue
		}
		other, err := hyperloglog.Parse(sibling.Value)
		if err != nil {
			continue
		}
		if err := sketch.Merge(other); err != nil {
			return s, ok // damaged: left as it is, and commands that count it say so
		}
	}
	s.Value = sketch.Bytes()
	return s, ok
}

// Err returns the error that the command has failed with; nil if it has not.
func (tx *Tx) Err() error { return tx.err }

// Written returns the version that the command's change has created.
func (tx *Tx) Written() *version.Version { return tx.access.Written() }

// CellAccess is a command's turn on its key, in which it sees and changes the cell. *replica.Tx
// is one.
type CellAccess interface {
	Now() int64 // Unix ms
	Cell() *version.Cell
	Change(replica.Change) error
	Number() int64             // the result of an Incr
	Written() *version.Version // by a Put or Delete
}

// Excerpt is a string of which only the bytes are sure to be at hand that the command has named ([Command.NeedsBytes]).
type Excerpt struct {
	Bytes  []byte
	Offset int64 // of these in the string
	Length int64 // of the string
}

// Excerpt is Get for a command that names the bytes that it needs.
func (tx *Tx) Excerpt() (e Excerpt, ok bool) {
	e.Bytes, ok = tx.Get()
	e.Length = int64(len(e.Bytes))
	if ok && tx.cell.IsExcerpt() {
		offset, length := tx.cell.Extent()
		e.Offset, e.Length = int64(offset), int64(length)
	}
	return e, ok
}

// Bit returns where a bit of the string is in the bytes at hand.
func (e *Excerpt) Bit(at int64) int64 { return at - 8*e.Offset }

// IsShort reports whether the string has at most a page. Such a one is always at hand.
func (e *Excerpt) IsShort() bool { return e.Length <= version.PageBytes }
