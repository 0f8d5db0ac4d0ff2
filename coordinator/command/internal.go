package command

import (
	"bytes"
	"encoding/binary"
	"slices"
	"strconv"

	"github.com/dynaring/dynaring/coordinator/command/spec"
	"github.com/dynaring/dynaring/replica"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/storage/codec"
	"github.com/dynaring/dynaring/storage/version"
	"github.com/dynaring/dynaring/storage/version/hlc"
	"github.com/dynaring/dynaring/storage/version/vclock"
)

// The internal commands: steps of client commands that nodes send to each other. Clients cannot
// send them. Their names and arguments are part of the peer protocol, and must not change.
const (
	// Steps of cross-slot commands (crossslot.go, partialcopy.go, slice.go).
	Cell      = "dynaring.cell"
	Summary   = "dynaring.outline"
	String    = "dynaring.string"
	Probe     = "dynaring.probe"
	Select    = "dynaring.select"
	ReadSlice = "dynaring.slice"
	Change    = "dynaring.change"

	// Steps of the commands that have an intent (intent.go).
	Inspect = "dynaring.inspect"
	Trim    = "dynaring.trim"
	Page    = "dynaring.page"
	Store   = "dynaring.store"
	Mark    = "dynaring.mark"

	// A step of FLUSHDB and FLUSHALL, beside those in flush.go.
	Drop = "dynaring.drop"

	// Steps of blocking commands.
	GiveBack    = "dynaring.giveback"
	LastID      = "dynaring.lastid"
	LongestIdle = "dynaring.longestidle"

	// A step of a DEL (step.go).
	Drain = "dynaring.drain"

	// The step of package activeexpiry.
	RemoveExpired = "dynaring.hexpired"

	// Steps of transactions.
	MayRead   = "dynaring.mayread"
	Watch     = "dynaring.watch"
	Unchanged = "dynaring.unchanged"
	Fetch     = "dynaring.fetch"
	Validate  = "dynaring.validate"
	StoreCell = "dynaring.part"
	Restamp   = "dynaring.renew"
)

var internalCommands = []Command{
	{
		Spec: spec.Spec{Name: Cell, Arity: 2}, Internal: true,
		NeedsAll: true, CopiesKey: true, ReturnsCell: true, ReadsSlotTogether: true, Handler: cellOf,
	},
	{
		Spec: spec.Spec{Name: Summary, Arity: 2}, Internal: true,
		Needs: headFirst, NeedsBytes: NoBytes, ReadsSlotTogether: true, Handler: summaryOf,
	},
	{
		Spec: spec.Spec{Name: String, Arity: 2}, Internal: true,
		ReadsSlotTogether: true, Handler: stringOf,
	},
	{
		Spec: spec.Spec{Name: Probe, Arity: -4}, Internal: true,
		Needs: probeProjection, Parse: parseProbe, Handler: probe,
	},
	{
		Spec: spec.Spec{Name: Select, Arity: -4}, Internal: true,
		Needs: selectProjection, Parse: parseSelect, Handler: selectMembers,
	},
	{
		Spec: spec.Spec{Name: ReadSlice, Arity: 5}, Internal: true,
		Needs: sliceProjection, NeedsBytes: NoBytes, ReturnsCell: true, Parse: parseReadSlice, Handler: readSlice,
	},
	{
		Spec: spec.Spec{Name: Change, Arity: -4}, Internal: true,
		Class: RMW, MayGrow: true, Parse: parseChange, Handler: change, Event: eventOfChange,
	},
	{
		Spec: spec.Spec{Name: Inspect, Arity: 2}, Internal: true,
		NeedsBytes: NoBytes, Handler: inspect, IgnoresIntent: true,
	},
	{
		Spec: spec.Spec{Name: Trim, Arity: 3}, Internal: true,
		Class: RMW, Needs: headFirst, NeedsBytes: NoBytes, Handler: trim, publishesNothing: true, IgnoresIntent: true,
	},
	{
		Spec: spec.Spec{Name: Mark, Arity: 9}, Internal: true,
		Class: RMW, NeedsBytes: NoBytes, Handler: mark, Event: eventOfMark, IgnoresIntent: true,
	},
	{
		Spec: spec.Spec{Name: Drop, Arity: -3}, Internal: true,
		Class: RMW, Parse: parseContextArg, Handler: drop, Event: EventNamed("del"), takesAnyKey: true, IgnoresIntent: true,
	},
	{
		Spec: spec.Spec{Name: RemoveExpired, Arity: 3}, Internal: true,
		Class: RMW, Parse: parseRemoveExpired, Needs: expiredProjection, NeedsBytes: NoBytes, Handler: removeExpired,
		Event: EventNamed("hexpired"), eventClass: eventHash, RemovesExpired: true, IgnoresIntent: true,
	},
	{
		Spec: spec.Spec{Name: probeKey, Arity: 2}, Internal: true,
		Handler: fingerprint, IgnoresIntent: true,
	},
	{
		Spec: spec.Spec{Name: probeCommitted, Arity: 2}, Internal: true,
		Class: RMW, Handler: fingerprint, IgnoresIntent: true,
	},
	{
		Spec: spec.Spec{Name: Watch, Arity: 2}, Internal: true,
		NeedsBytes: NoBytes, ReadsMonotonically: true, Handler: watch,
	},
	{
		Spec: spec.Spec{Name: Unchanged, Arity: 3}, Internal: true,
		Class: RMW, NeedsBytes: NoBytes, ChecksWatch: true, Handler: unchanged,
	},
	{
		Spec: spec.Spec{Name: Fetch, Arity: 2}, Internal: true,
		NeedsBytes: NoBytes, Optimistic: true, Handler: fetch, IgnoresIntent: true,
	},
	{
		Spec: spec.Spec{Name: Validate, Arity: -3}, Internal: true,
		Class: RMW, NeedsBytes: NoBytes, Optimistic: true, Handler: validate, publishesNothing: true, IgnoresIntent: true,
	},
	{
		Spec: spec.Spec{Name: StoreCell, Arity: 3}, Internal: true,
		Class: Blind, Leaderless: true, StoresCommitted: true, Handler: storeCell, publishesNothing: true, IgnoresIntent: true,
	},
	{
		Spec: spec.Spec{Name: Restamp, Arity: 4}, Internal: true,
		Class: RMW, Handler: restamp, IgnoresIntent: true, // a new leader may have to fetch the write first
	},
}

// StoreCellRequest returns the request that applies a committed transaction's write to one key.
// It is idempotent.
func StoreCellRequest(kc *wire.KeyedCell) Request {
	return Request{kc.Key.DB, [][]byte{[]byte(StoreCell), kc.Key.Key, kc.Cell.Bytes()}}
}

func storeCell(tx *Tx, c *Call) Reply {
	made, err := version.DecodeCell(bytes.Clone(c.Args[2]))
	if err != nil {
		return tx.Fail(err)
	}
	delta, ok := made.AsMergeable()
	if !ok {
		return tx.Fail(version.ErrNotMergeable)
	}
	tx.Apply(replica.Change{Kind: replica.Merge, Cell: delta})
	return OK()
}

// RestampRequest returns the request that gives a transaction's write to one key a later
// timestamp, so that a concurrent write does not shadow it.
func RestampRequest(kc *wire.KeyedCell, at hlc.Timestamp) Request {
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
	change, ok := Restamped(tx.cell, made.Versions[0].Dot)
	if made.IsBlank() { // a renewal that has not found its value
		change, ok = Resent(tx.cell)
	}
	if ok {
		change.Time, tx.txn = hlc.Timestamp(at), nil // not the time of this attempt, so that it is idempotent
		tx.Apply(change)
		tx.wrote = false // the keyspace event was published with the original write
	}
	return OK()
}

// Resent returns the change that replicates a string's whole cell. ok is false if there is none.
func Resent(cell *version.Cell) (c replica.Change, ok bool) {
	whole, ok := cell.AsMergeable()
	return replica.Change{Kind: replica.Merge, Cell: whole}, ok && !cell.IsBlank()
}

// Restamped returns the change that replaces the value or tombstone with a dot by a copy of
// itself. ok is false if that version has been superseded.
func Restamped(cell *version.Cell, dot vclock.Dot) (c replica.Change, ok bool) {
	for i := 0; cell != nil && i < len(cell.Versions); i++ {
		if v := &cell.Versions[i]; v.Dot == dot && (v.Flags == 0 || v.Flags == version.Tombstone) {
			c = replica.Change{Kind: replica.Put, Value: v.Value, Expiry: v.Expiry, Rule: v.Rule, Context: &version.Context{Past: v.Clock(), Seen: v.Seen}}
			if v.Flags&version.Tombstone != 0 {
				c.Kind = replica.Delete
			} else if _, isNumber := codec.ParseInteger(v.Value); !isNumber { // no increment can have come after it
				c.Context.Seen = cell.Context().Seen
			}
			return c, true
		}
	}
	return c, false
}

func parseContextArg(c *Call) error { return c.parseContextAt(2) }

func (c *Call) parseContextAt(arg int) error {
	seen, err := version.ParseContext(string(c.Args[arg]), ContextScope(c.Key))
	c.Context = &seen
	return err
}

// contextArgs encodes what a deletion has seen: a causal context, and the counters in the
// cell's fields.
func contextArgs(seen []byte, cell *version.Cell) [][]byte {
	if numbers := cell.CounterFields(); numbers != nil {
		return [][]byte{seen, numbers.Bytes()}
	}
	return [][]byte{seen}
}

// DropArgs returns the [Drop] command that deletes the versions of a key in the causal context
// seen.
func DropArgs(key, seen []byte, cell *version.Cell) [][]byte {
	return append([][]byte{[]byte(Drop), key}, contextArgs(seen, cell)...)
}

func drop(tx *Tx, c *Call) Reply { return tx.deleteSeen(c.Context, c.Args[3:]) }

// deleteSeen deletes the versions in a causal context, unless the key has a live string outside
// that context. Such a string may also still be in flight. So the tombstone gets a timestamp
// just above those in the context: with the current time it would shadow the string for plain
// reads. Increments and collection elements outside the context survive a deletion anyway.
func (tx *Tx) deleteSeen(seen *version.Context, numbers [][]byte) Reply {
	var here []version.Version // may be empty: the owners that answer now may lack what was seen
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
		if deletion.CounterFields, err = version.DecodeCell(bytes.Clone(numbers[0])); err != nil {
			return tx.Fail(err)
		}
	}
	tx.Apply(deletion)
	return OK()
}

// RemoveExpiredRequest returns the request that removes expired fields of a hash, and answers how
// many. Of a large hash it removes at most limit, unless all have expired.
func RemoveExpiredRequest(k wire.Key, limit int) Request {
	return Request{k.DB, [][]byte{[]byte(RemoveExpired), k.Key, strconv.AppendInt(nil, int64(limit), 10)}}
}

func parseRemoveExpired(c *Call) (err error) {
	c.Amount, err = ParseInt32(c.Args[2])
	return err
}

func expiredProjection(c *Call) version.Projection {
	return version.Projection{Head: true, Expired: int(c.Amount)}
}

// hasFieldsToRemove reports whether a cell has fields for [RemoveExpired]. If the hash's own expiry
// has passed, or a key of another type hides it, tombstone collection removes the fields instead.
func hasFieldsToRemove(c *version.Cell, now int64) bool {
	return c.HasPassedFieldExpiry(now) && c.Kind() == version.Hash && c.KeyEnd() > now
}

func removeExpired(tx *Tx, _ *Call) Reply {
	cell := tx.cell
	if !hasFieldsToRemove(cell, tx.Now) || cell.IsUnfinished() {
		return Int(0)
	}
	local, _ := tx.access.(*replica.CellTx)
	mayMissRenewals := local != nil && !local.ExpiryIsFinal()
	if cell.End() <= tx.Now && !mayMissRenewals && len(cell.Versions) == 1 && !cell.HasExpiredFields() {
		// One tombstone replaces all fields, however many. It is backdated as in deleteSeen, and a
		// concurrent write to a field survives it.
		tx.Apply(replica.Change{Kind: replica.Delete, Time: cell.Versions[0].Time + 1})
		return Int(int64(cell.FieldExpiries().Fields))
	}
	names := slices.Collect(cell.ExpiredFields(tx.Now))
	if len(names) > 0 {
		tx.Edit(version.Edit{Kind: version.Hash, OnlyExpired: true, Changes: Removals(names)})
	}
	return Int(int64(len(names)))
}

// Token encodes a causal context for clients and peers. The token is valid only for key k.
func Token(seen *version.Context, k wire.Key) string { return seen.Token(ContextScope(k)) }

// ContextScope returns the bytes that a key's context tokens are bound to: the key, and its
// database unless that is 0.
func ContextScope(k wire.Key) []byte {
	if k.DB == 0 {
		return k.Key
	}
	return append([]byte{0, 0, k.DB}, k.Key...)
}

// FieldContextScope is ContextScope for one field. It cannot equal the scope of a key in
// another database than 0, whose third byte is not zero.
func FieldContextScope(k wire.Key, kind version.Kind, name []byte) []byte {
	b := binary.AppendUvarint([]byte{0, 0, 0, k.DB, byte(kind)}, uint64(len(k.Key)))
	return append(append(b, k.Key...), name...)
}
