package command

import (
	"bytes"
	"encoding/binary"
	"strconv"

	"github.com/dynaring/dynaring/replica"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/storage/version"
)

// What nodes ask of each other for parts of commands. Clients cannot send it.
const (
	// Of commands on keys of several slots.
	Cell    = "dynaring.cell"
	Outline = "dynaring.outline"
	Probe   = "dynaring.probe"
	Select  = "dynaring.select"
	Change  = "dynaring.change"

	// Of FLUSHDB and FLUSHALL.
	Drop = "dynaring.drop"
	Wipe = "dynaring.wipe"

	// Of clients that wait.
	GiveBack = "dynaring.giveback"
	LastID   = "dynaring.lastid"
	TrimSome = "dynaring.trimsome"

	// Of transactions.
	MayRead   = "dynaring.mayread"
	Watch     = "dynaring.watch"
	Unchanged = "dynaring.unchanged"
	StoreCell = "dynaring.part"
	Restamp   = "dynaring.renew"
)

// StoreCellRequest returns the command that stores what a transaction has written to a key. It may be carried out again.
func StoreCellRequest(kc *wire.KeyedCell) Request {
	return Request{kc.Key.DB, [][]byte{[]byte(StoreCell), kc.Key.Key, kc.Cell.Bytes()}}
}

func storeCell(tx *Tx, c *Call) Reply {
	made, err := version.DecodeCell(bytes.Clone(c.Args[2]))
	if err != nil {
		return tx.Fail(err)
	}
	tx.Apply(replica.Change{Kind: replica.Merge, Cell: made})
	return OK()
}

// RestampRequest returns the command that gives a later time to what a transaction has written to a key.
func RestampRequest(kc *wire.KeyedCell, at version.Timestamp) Request {
	return Request{kc.Key.DB, [][]byte{[]byte(Restamp), kc.Key.Key, kc.Cell.Bytes(), strconv.AppendInt(nil, int64(at), 10)}}
}

func restamp(tx *Tx, c *Call) Reply {
	made, err := version.DecodeCell(bytes.Clone(c.Args[2]))
	at, bad := ParseInt(c.Args[3])
	if err != nil || bad != nil {
		return tx.Fail(ErrSyntax)
	}
	if len(made.Versions) == 0 {
		return OK()
	}
	if change, ok := Restamped(tx.cell, made.Versions[0].Dot); ok {
		change.Time = version.Timestamp(at)
		tx.Apply(change)
		tx.wrote = false // subscribers have heard of it
	}
	return OK()
}

// Restamped returns the change that replaces a value, or a deletion, by itself. ok is false if it was replaced meanwhile.
func Restamped(cell *version.Cell, dot version.Dot) (c replica.Change, ok bool) {
	for i := 0; cell != nil && i < len(cell.Versions); i++ {
		if v := &cell.Versions[i]; v.Dot == dot && v.Kind() == version.String {
			c = replica.Change{Kind: replica.Put, Value: v.Value, Expiry: v.Expiry, Context: &version.Context{Past: v.Clock(), Totals: v.Seen}}
			if v.Flags&version.Tombstone != 0 {
				c.Kind = replica.Delete
			}
			return c, true
		}
	}
	return c, false
}

func parseContextArg(c *Call) error { return c.parseContextAt(2) }

func (c *Call) parseContextAt(word int) error {
	seen, err := version.ParseContext(string(c.Args[word]), ContextScope(c.Key))
	c.Context = &seen
	return err
}

// contextArgs says what was seen of a key: a context, and what was added to the fields of its cell.
func contextArgs(seen []byte, cell *version.Cell) [][]byte {
	if numbers := cell.Numbers(); numbers != nil {
		return [][]byte{seen, numbers.Bytes()}
	}
	return [][]byte{seen}
}

// DropArgs returns the command that deletes what was seen of a key.
func DropArgs(key, seen []byte, cell *version.Cell) [][]byte {
	return append([][]byte{[]byte(Drop), key}, contextArgs(seen, cell)...)
}

func drop(tx *Tx, c *Call) Reply { return tx.deleteSeen(c.Context, c.Args[3:]) }

// deleteSeen deletes what a context has seen, unless there is a value that the context has not
// seen. Such a value may also be on its way here. So the delete is older than it: else a plain read would not
// show that value any more. Increments and elements of collections that the context has not seen survive a
// delete anyway.
func (tx *Tx) deleteSeen(seen *version.Context, numbers [][]byte) Reply {
	var here []version.Version // there may be none: owners that answer now may lack what was seen
	if tx.cell != nil {
		here = tx.cell.Versions
	}
	for i := range here {
		if v := &here[i]; v.Kind() == version.String && !v.Dead(tx.Now) && !seen.Past.Contains(v.Dot) {
			return OK()
		}
	}
	deletion := replica.Change{Kind: replica.Delete, Context: seen, Time: seen.Past.Latest() + 1}
	if len(numbers) > 0 {
		var err error
		if deletion.Numbers, err = version.DecodeCell(bytes.Clone(numbers[0])); err != nil {
			return tx.Fail(err)
		}
	}
	tx.Apply(deletion)
	return OK()
}

// wipe deletes what a context has seen, and all that is there. It writes even where nothing
// is alive, because other replicas may hold something that is.
func wipe(tx *Tx, c *Call) Reply {
	all := c.Context.Union(tx.cell.Context())
	tx.Apply(replica.Change{Kind: replica.Delete, Context: &all})
	return OK()
}

// Token returns a context in the form that clients and nodes send. It is only valid for the key.
func Token(seen *version.Context, k wire.Key) string { return seen.Token(ContextScope(k)) }

// ContextScope returns what a key's contexts are bound to: its name, and its database unless that is 0.
func ContextScope(k wire.Key) []byte {
	if k.DB == 0 {
		return k.Key
	}
	return append([]byte{0, 0, k.DB}, k.Key...)
}

// FieldContextScope returns what a field's contexts are bound to. No key's contexts are bound to the same:
// where those begin with two zeros, a database other than 0 follows.
func FieldContextScope(k wire.Key, kind version.Kind, name []byte) []byte {
	b := binary.AppendUvarint([]byte{0, 0, 0, k.DB, byte(kind)}, uint64(len(k.Key)))
	return append(append(b, k.Key...), name...)
}

// MemberToken returns the context of someone who has seen nothing of a member of a set.
func MemberToken(k wire.Key, member []byte) string {
	return (version.Context{}).Token(FieldContextScope(k, version.Set, member))
}
