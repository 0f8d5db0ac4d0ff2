package replica

import (
	"github.com/dynaring/dynaring/replica/cache"
	"github.com/dynaring/dynaring/replica/collection"
	"github.com/dynaring/dynaring/replica/hint"
	"github.com/dynaring/dynaring/replica/pin"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/storage/version"
)

// merge merges a cell into the replica's own or, if o is not nil, into the hint for o. It
// returns the result.
func (g *group) merge(o *hint.Owner, key cache.Key, kc *wire.KeyedCell) (merged *version.Cell, err error) {
	cell, ok := kc.Cell.AsMergeable()
	if !ok {
		return nil, version.ErrNotMergeable
	}
	if o == nil && kc.Base != nil {
		g.loadFromBase(key, kc)
	}
	p, err := g.loadRow(key, kc.Key.Slot, extent(o != nil))
	if err != nil {
		return nil, err
	}
	if outline, ok := p.cell.AsExcerpt(); ok && outline.NeedsValue(cell) {
		if err := g.loadValue(p); err != nil {
			return nil, err
		}
	}
	if o != nil {
		if len(p.cell.Bytes()) > g.r.Knobs.HintBytes && (kc.Cell.IsCollection() || addsThirdSibling(p.cell, cell)) {
			return g.merge(nil, g.r.cache.Key((*hint.Owner)(nil).AppendRow(nil, &kc.Key)), kc)
		}
		p.owner = o
		g.r.pins.Touch(pin.KeyOf(kc.Key.DB, kc.Key.Key), g.uptime)
	}
	mine := p.cell
	head, isHead := mine.AsHead()
	if isHead {
		if mine, err = g.loadForMerge(key, kc.Key.Slot, head, cell); err != nil {
			return nil, err
		}
		if !g.isTxn {
			cell = g.r.puller.filterLate(key.Row, mine, cell)
		}
	}
	merged = mine.Apply(cell)
	if o == nil {
		merged = g.withoutExpiredValue(merged).State()
	}
	switch {
	case merged == mine, mine.IsSiblingOutline() && merged.Digest() == mine.Digest():
		return merged, nil
	case o == nil && collection.NeedsFieldRows(merged, g.r.Knobs.SplitBytes) || isHead:
		return merged, g.writeMerged(key, kc.Key.Slot, mine, kc.Cell, merged)
	case o == nil:
		if merged, err = g.storedForm(p, merged); err != nil {
			return nil, err
		}
	}
	g.write(p, merged)
	return merged, nil
}

// addsThirdSibling reports whether a write adds a sibling to a hint that has some already.
func addsThirdSibling(hint *version.Cell, write version.Mergeable) bool {
	return len(hint.Versions) > 1 && len(hint.Summarize().Merge(write.Summarize()).Versions) > len(hint.Versions)
}

// mergeOwnWrite merges a delta that this node has minted for u's key, and raises the row's
// high-water mark to cover it.
func (g *group) mergeOwnWrite(u *Update, delta version.Mergeable) error {
	if _, err := g.merge(nil, u.row, &wire.KeyedCell{Key: u.Key, Cell: delta.Cell()}); err != nil {
		return err
	}
	p, err := g.loadRow(u.row, u.Key.Slot, outlineOnly)
	if err != nil {
		return err
	}
	if p.cell != nil && g.raiseMark(p, delta) {
		g.setPending(p, p.cell)
	}
	u.Next, u.Delta, g.updated = p.cell, delta, true
	return nil
}
