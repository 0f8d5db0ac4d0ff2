package replica

import (
	"errors"

	"github.com/dynaring/dynaring/replica/budget"
	"github.com/dynaring/dynaring/replica/collection"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/version"
)

// This file counts the memory and disk space that a transaction takes while its operations run: the sizes of values
// are unknown before.

// loadWithinBudget loads an operation's projection into a head, unless that takes too much memory.
func (g *group) loadWithinBudget(u *Update, head version.Head) (*version.Cell, error) {
	if !u.Projection.Defers {
		u.Projection.MaxHeld = g.r.RequestMemory.MaxHeld()
	}
	cell, err := g.loadLarge(u.row, u.Key.Slot, head, func(l *collection.Loader) (*version.Cell, error) { return l.Load(u.Projection) })
	if u.Projection.Defers && budget.IsRefusal(err) {
		return nil, ErrDeferred
	}
	if refusal, ok := errors.AsType[budget.Refusal](err); ok && u.InTxn {
		g.cost.results += refusal.Need // so that the whole transaction is refused
	}
	return cell, err
}

// fitsWhole reports whether a request has the memory for all fields of a head.
func (g *group) fitsWhole(head version.Head) bool {
	v, _ := head.View(0)
	return g.r.RequestMemory.Allows(budget.PerSelectedByte * (head.Size() + v.Len()*version.FieldOverhead))
}

// countResult counts what the operation that has just run leaves behind.
func (g *group) countResult(u *Update) {
	if g.tx.cell.IsHead() { // its fields are loaded for each operation
		g.cost.results += budget.PerHeldByte * g.tx.cell.Footprint()
	}
	if op, ok := u.Operation.(interface{ ReplySize() int }); ok {
		g.cost.results += budget.PerCarriedByte * op.ReplySize()
	}
}

// countWrite counts a write that is about to make next of p's cell. It refuses a single command that
// is too large. A transaction is refused as a whole, once the operation has returned.
func (g *group) countWrite(p *pending, u *Update, next *version.Cell) error {
	size := len(u.Delta.Bytes())
	perField := budget.PerChangedElement
	if next.IsHead() { // the edit keeps the fields that it has loaded
		perField += budget.PerElement
	}
	if need := max(budget.PerStoredByte*size, perField*u.Delta.NumFields()); !u.InTxn && !u.Frees && !g.r.RequestMemory.Allows(need) {
		return g.r.RequestMemory.Check(need)
	}
	if p.dirty && !next.IsCollection() { // only the last version of a string is stored
		size = max(0, size-len(p.cell.Bytes()))
	}
	if u.InTxn {
		g.sizes.add(u, p.cell, next)
	}
	g.cost.results += heldCost(next)
	g.cost.stored += (budget.PerStoredByte - 2*budget.PerHeldByte) * size // the version and its source count as held
	return nil
}

// sizeMeter measures a transaction's writes.
type sizeMeter struct {
	storage.SizeChange
	gained map[uint64]int // elements, by the hash of a collection's row
}

func (m *sizeMeter) reset() {
	if m.SizeChange = (storage.SizeChange{}); len(m.gained) > maxReusedRows {
		m.gained = nil
	}
	clear(m.gained)
}

// add counts a write that makes next of the cell was.
func (m *sizeMeter) add(u *Update, was, next *version.Cell) {
	m.Bytes += dataBytes(u.Key, next) - dataBytes(u.Key, was)
	n := next.NumVisible() - was.NumVisible()
	if n == 0 {
		return
	}
	if m.gained == nil {
		m.gained = map[uint64]int{}
	}
	before := m.gained[u.row.Hash]
	if m.gained[u.row.Hash] = before + n; before+n < 0 {
		m.Shortened++
	}
	if before < 0 {
		m.Shortened--
	}
}

// dataBytes returns the size of a key and its values.
func dataBytes(k wire.Key, c *version.Cell) int {
	if c == nil {
		return 0
	}
	return len(k.Key) + c.DataBytes()
}

// chargeStep moves the cost of a private group to its transaction, whose lanes share one limit. The cost of
// the commit is left to the coordinator, which may yet split the transaction.
func (g *group) chargeStep(b *UpdateBatch) error {
	total := b.Txn.loadedCost.Add(int64(g.cost.loaded)) + b.resultsCost.Add(int64(g.cost.results))
	g.cost = cost{}
	return g.r.RequestMemory.Check(int(total))
}
