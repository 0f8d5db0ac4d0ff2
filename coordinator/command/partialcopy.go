package command

import (
	"bytes"
	"cmp"

	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/storage/version"
	"github.com/dynaring/dynaring/storage/version/hlc"
	"github.com/dynaring/dynaring/storage/version/vclock"
)

// This file lets a [CrossSlot] command copy only what it needs of large keys, with four
// internal commands:
//
//	Summary  for a key that is only replaced or tested, or whose size decides what is loaded
//	String   for the value of a string, which is cheaper to copy than the pages of a bitmap
//	Probe    for some members of a set or sorted set (operands.go)
//	Select   runs ZRANGESTORE or a GEO search at the source key, and returns the members to store
//
// Summary and Probe answer either as Cell does, or with an array that holds a summary: the
// cell without its values and fields. So does String, but its summary of a string has the value.

// maxSummaryBytes is the size up to which Summary answers the whole cell, which saves a second read.
const maxSummaryBytes = 64 << 10

// keyCopy describes the copy of a key.
type keyCopy struct {
	size     int      // elements at the first read; fixed, so that every run picks the same driver
	complete bool     // the cell has all that the handler needs; otherwise it is a summary
	summary  *Tx      // the last one; nil: the key has been read whole at once
	slice    [][]byte // see [MultiKey.Slice]; nil: none has been read
}

// keyFetch is a request that reads more of a key.
type keyFetch struct {
	Request
	key     int
	isSlice bool
}

// firstRead returns the command for the first read of a key.
func (a *CrossSlot) firstRead(key int) [][]byte {
	c, name := &a.call, Cell
	replaced, alsoRead := a.replacedKey(c.Command)
	switch {
	case c.Limited:
		name = Summary
	case c.ReadsStrings && c.Env.Upgraded(peer.VersionPagedBitmaps):
		name = String
	case len(a.keys) == 1 || key == replaced && alsoRead:
	case key == a.sourceKey(c.Command):
		return append([][]byte{[]byte(Select), a.keys[key].Key}, c.Args...)
	case key == replaced || c.LoadsOperands || c.NeedsBytes != nil:
		name = Summary
	}
	return [][]byte{[]byte(name), a.keys[key].Key}
}

// setCopy decodes the reply to a read into the copy of a key.
func (a *CrossSlot) setCopy(key int, read *Reply) (err error) {
	tx := Tx{Now: a.now, access: &deferredWrite{a: a, key: key}, multi: a.MultiKey, env: a.call.Env}
	a.copies[key].complete = true
	switch list := read.List(); {
	case read.IsNull():
	case len(list) > 0:
		a.copies[key].complete = false
		tx.cell, err = version.DecodeCell(bytes.Clone(list[0].Bytes()))
	default:
		tx.cell, err = a.decodeCopy(read.Bytes())
	}
	// The slot's leader has found the key alive, and its clock decides. Only a new expiry needs the true time.
	if end := tx.cell.End(); end > 0 && a.call.Expiry.IsZero() {
		tx.Now = min(tx.Now, end-1)
	}
	if a.txs[key] = tx; !a.copies[key].complete {
		a.copies[key].summary = new(tx)
	}
	return cmp.Or(err, a.call.checkExpiries(tx.cell, tx.Now))
}

// dropParts turns the copies of large keys back into summaries, so that other parts can be loaded.
func (s *MultiKey) dropParts() {
	for key := range s.copies {
		if c := &s.copies[key]; c.summary != nil {
			s.txs[key], c.complete, c.slice = *c.summary, false, nil
		}
	}
}

// Load implements loader.
func (l *deferredWrite) Load(part version.Projection) error {
	if l.a.copies[l.key].complete {
		return nil
	}
	k := l.a.keys[l.key]
	args := [][]byte{[]byte(Cell), k.Key}
	if !part.IsWhole() {
		args = append([][]byte{[]byte(Probe), k.Key, {byte(part.Kind)}}, part.Names...)
	}
	l.a.fetches = append(l.a.fetches, keyFetch{Request: Request{k.DB, args}, key: l.key})
	return nil
}

func summaryOf(tx *Tx, c *Call) Reply {
	if !tx.Exists() || !tx.cell.IsHead() && !tx.cell.IsExcerpt() && tx.cell.Size() <= maxSummaryBytes {
		return cellOf(tx, c)
	}
	return tx.summary()
}

func (tx *Tx) summary() Reply { return Array(Bulk(tx.cell.Summarize().Bytes())) }

// stringOf handles [String].
func stringOf(tx *Tx, c *Call) Reply {
	switch kind, exists := tx.Kind(); {
	case !exists || !tx.cell.IsHead():
		return cellOf(tx, c)
	case kind != version.String:
		return tx.summary()
	}
	value, _ := tx.Get()
	plain, _, _, err := (*version.Cell)(nil).Put(tx.mintOfCopy(), version.Write{Value: value, Expiry: tx.Expiry()})
	if err != nil {
		return tx.Fail(err)
	}
	return Array(Bulk(plain.Bytes()))
}

// mintOfCopy returns the Mint of a cell that only carries values to a handler, and is never merged.
func (tx *Tx) mintOfCopy() version.Mint {
	return version.Mint{Actor: vclock.Actor{ID: 1}, Time: hlc.TimestampAt(tx.Now), Now: tx.Now}
}

// parseProbe checks the arguments of Probe: a key, its kind, and member names.
func parseProbe(c *Call) error {
	if k := c.Args[2]; len(k) != 1 || version.Kind(k[0]) != version.Set && version.Kind(k[0]) != version.SortedSet {
		return ErrSyntax
	}
	return nil
}

func probeProjection(c *Call) version.Projection {
	return version.Projection{Kind: version.Kind(c.Args[2][0]), Names: c.Args[3:]}
}

// probe answers a new cell with those of the named members that exist, or null if none does. If
// the key's type has changed, it answers the summary.
func probe(tx *Tx, c *Call) Reply {
	kind, exists := tx.Kind()
	if exists && kind != version.Kind(c.Args[2][0]) {
		return tx.summary()
	}
	v, e := tx.Collection(kind), version.Edit{Kind: kind}
	for _, name := range c.Args[3:] {
		if value, ok := v.Get(name); ok {
			e.Changes = append(e.Changes, version.FieldChange{Name: name, Value: value})
		}
	}
	if len(e.Changes) == 0 {
		return Reply{}
	}
	found, _, _, err := (*version.Cell)(nil).Edit(tx.mintOfCopy(), e)
	if err != nil {
		return tx.Fail(err)
	}
	return Bulk(found.Bytes())
}

// sourceKey returns the source of a command that stores a range of one key in another; -1 for
// any other command.
func (s *MultiKey) sourceKey(cmd *Command) int {
	if replaced, _ := s.replacedKey(cmd); replaced >= 0 && cmd.Needs != nil && len(s.index) == 2 && len(s.keys) == 2 {
		return 1 - replaced
	}
	return -1
}

// planSelect parses the client's command, which follows the key in the arguments of Select.
func planSelect(c *Call) (*CrossSlot, error) {
	cmd := c.Env.Commands.Find(c.Args[2:])
	if cmd == nil || !cmd.IsMultiKey() {
		return nil, ErrSyntax
	}
	a, err := c.Env.PlanCrossSlot(cmd, Request{c.DB, c.Args[2:]})
	if err == nil && a.sourceKey(cmd) < 0 {
		err = ErrSyntax
	}
	return a, err
}

func parseSelect(c *Call) error {
	_, err := planSelect(c)
	return err
}

func selectProjection(c *Call) version.Projection {
	a, _ := planSelect(c) // validated by Parse
	return a.call.Needs(&a.call)
}

// selectMembers runs the client's command as if its destination did not exist, and answers the names and scores that it stores.
func selectMembers(tx *Tx, c *Call) Reply {
	a, _ := planSelect(c)
	for i := range a.keys {
		a.txs = append(a.txs, Tx{Now: tx.Now, access: &deferredWrite{a: a, key: i}, multi: a.MultiKey, env: c.Env})
	}
	a.txs[a.sourceKey(a.call.Command)].cell = tx.cell
	if err := a.run(&a.call); err != nil {
		return tx.Fail(err)
	}
	var list []Reply
	for _, l := range a.changes {
		for _, arg := range elementsOf(l.change.Edit) {
			list = append(list, Bulk(arg))
		}
	}
	return Array(list...)
}

// storeSelected replaces the key by the sorted set in a reply to Select.
func (tx *Tx) storeSelected(args []Reply) (Reply, error) {
	e, size := Replacement(version.SortedSet, 0), 0
	for ; len(args) > 1; args = args[2:] {
		e.Changes = append(e.Changes, version.FieldChange{Name: args[0].Bytes(), Value: args[1].Bytes()})
		size += len(args[0].Bytes()) + ElementBytes
	}
	reply, err := tx.StoreResult(e, len(e.Changes), size)
	return reply, cmp.Or(err, tx.err)
}
