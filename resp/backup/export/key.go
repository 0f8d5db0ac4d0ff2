package export

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/resp/commands/datatype"
	"github.com/dynaring/dynaring/storage/rdb"
	"github.com/dynaring/dynaring/storage/rdb/rdbfile"
	"github.com/dynaring/dynaring/storage/rowkey"
	"github.com/dynaring/dynaring/storage/version"
)

// damagedError says that a row of a member's copy of the current key is damaged.
type damagedError struct{ keyCopy }

func (e *damagedError) Error() string { return "a row on " + e.member.name + " is damaged" }

// exportKey writes the merge of a key's copies. If one is damaged, it reads the key from all
// other members.
func (g *merger) exportKey(ctx context.Context, position []byte, copies []keyCopy) error {
	g.row = append(append(g.row[:0], cellPrefix...), position...)
	slot, db, name, err := rowkey.ParseCell(g.row)
	if err != nil {
		return err
	}
	key := rdbfile.Key{DB: int(db), Name: name}
	var unreadable []*member // their replicas of the key are damaged
	for {
		err := g.writeMerged(ctx, key, copies)
		damaged, ok := errors.AsType[*damagedError](err)
		if !ok {
			return err
		}
		reason := fmt.Sprintf("a row of slot %d on it is damaged", slot)
		if damaged.isReplica {
			unreadable = append(unreadable, damaged.member)
		} else {
			g.noteMissing(damaged.member.name, reason)
		}
		copies = slices.DeleteFunc(copies, func(c keyCopy) bool { return c.isReplica || c.cell == nil && c.member == damaged.member })
		if copies, err = g.appendReplicas(ctx, copies, position, unreadable); err != nil {
			return err
		}
		absent := g.absentFrom(slot, unreadable)
		if !g.lacks(slot) && (len(copies) == 0 || !g.snapshot.HasQuorum(slot, absent)) {
			return command.Fault(fmt.Sprintf("ERR the key %.128q in database %d (slot %d) is damaged on %s, and too few other replicas have it: "+
				"try again when all members are up, or overwrite or delete the key", name, db, slot, damaged.member.name))
		}
		for _, name := range absent {
			g.noteMissing(name, reason)
		}
	}
}

// appendReplicas appends the cells that the members have at a position, whatever their hashes.
func (g *merger) appendReplicas(ctx context.Context, copies []keyCopy, position []byte, except []*member) ([]keyCopy, error) {
	for _, m := range g.members {
		if m.lost || slices.Contains(except, m) {
			continue
		}
		c, err := m.openCursor(ctx, cellPrefix, false, span{position, successor(position)})
		if err != nil {
			return nil, err
		}
		if !c.ended {
			copies = append(copies, decodeCopy(c))
		}
	}
	return copies, nil
}

// writeMerged writes the merge of a key's copies, if a client would see the key. It has written
// nothing if it returns a *damagedError or a *lostError.
func (g *merger) writeMerged(ctx context.Context, key rdbfile.Key, copies []keyCopy) error {
	var heads []keyCopy
	g.cells = g.cells[:0]
	for _, c := range copies {
		switch whole, ok := c.cell.AsMergeable(); {
		case c.cell == nil || !ok && !c.cell.IsHead():
			return &damagedError{c}
		case ok:
			g.cells = append(g.cells, whole)
		case !slices.ContainsFunc(heads, func(h keyCopy) bool { return h.cell.Digest() == c.cell.Digest() }):
			heads = append(heads, c)
		}
	}
	merged := version.MergeAll(g.cells).Cell()
	if len(heads) > 0 {
		return g.writeLarge(ctx, key, heads, merged)
	}
	return g.writeCell(key, merged.State())
}

// writeCell writes what GET or DGET reads of a whole cell, if anything. A string that only DGET shows is written as
// one that has expired, which Redis skips.
func (g *merger) writeCell(key rdbfile.Key, cell *version.Cell) error {
	cell = cell.Joined(g.now, nil)
	if view, ok := cell.View(g.now); ok {
		key.Expiry = view.Expiry()
		return g.out.WriteKey(key, datatype.DumpWithSiblings(view, g.now))
	}
	winner, ok := cell.Shown(g.now)
	switch siblings := cell.Carry(winner, g.now); {
	case ok && winner.Version.Kind() != version.String:
		return nil
	case siblings != nil:
		key.Expiry = siblings.Newest().Expiry
		return g.out.WriteKey(key, rdb.StringOf(siblings))
	case ok:
		key.Expiry = cell.ExpiryOf(winner, g.now)
		return g.out.WriteKey(key, rdb.Value{String: winner.Value})
	}
	return nil
}
