package export

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/replica/collection"
	"github.com/dynaring/dynaring/resp/commands/datatype"
	"github.com/dynaring/dynaring/storage/rdb"
	"github.com/dynaring/dynaring/storage/rdb/rdbfile"
	"github.com/dynaring/dynaring/storage/version"
)

// elements yields the names and values of a collection's elements.
type elements = iter.Seq2[[]byte, []byte]

// fieldReader reads the field rows of the copies of one large collection. Its walks end early at
// the first error, and whatever was computed from them is then void.
type fieldReader struct {
	ctx context.Context
	row []byte // the key's
	err error
}

// copyOf returns a head with the means to read its fields.
func (r *fieldReader) copyOf(head keyCopy) version.Copy {
	h, _ := head.cell.AsHead()
	prefix := collection.RowPrefix(r.row, h.RowSet())
	return version.Copy{Cell: head.cell, Walk: func(from, to []byte, back bool, fn func(*version.Field) bool) {
		if r.err != nil {
			return
		}
		c, err := head.member.openCursor(r.ctx, prefix, back, span{from, to})
		for ; err == nil && r.err == nil && !c.ended; err = c.advance(r.ctx) {
			f, malformed := version.DecodeField(c.value)
			if malformed != nil || c.damaged {
				err = &damagedError{head}
				break
			}
			if !fn(&f) {
				break
			}
		}
		r.err = cmp.Or(r.err, err)
	}}
}

// writeLarge is writeMerged for a key of which some copies are heads. rest is the merge of the
// other copies, or nil.
func (g *merger) writeLarge(ctx context.Context, key rdbfile.Key, heads []keyCopy, rest *version.Cell) error {
	reader := &fieldReader{ctx: ctx, row: g.row}
	var copies []version.Copy
	for _, head := range heads {
		copies = append(copies, reader.copyOf(head))
	}
	if rest != nil {
		copies = append(copies, version.Copy{Cell: rest})
	}
	merged := version.NewPagedMerge(copies)
	sample := merged.Sample(g.now).Joined(g.now, merged)
	view, isCollection := sample.View(g.now)
	switch {
	case reader.err != nil:
		return reader.err
	case !isCollection:
		return g.writeCell(key, sample)
	}
	key.Expiry, view = view.Expiry(), view.WithSource(merged)
	empty, fields := datatype.Of(view.Kind).DumpWithoutElements(view, g.now), visibleFields(view, merged)

	// The file has the prologue of the value first. Reading all elements before writing any also
	// means that the key can be read again from others if a member is lost.
	spooled, spooledSiblings := spool{tempFile: g.tempFile}, spool{tempFile: g.tempFile}
	defer spooled.close()
	defer spooledSiblings.close()
	prologue := rdb.PrologueOf(empty)
	for f, value := range fields {
		spooled.add(f.Name[1:], value)
		if siblings := view.CarryOf(f); siblings != nil {
			spooledSiblings.add(f.Name[1:], siblings.Append(nil))
		}
		if prologue.Count++; view.Kind == version.Hash {
			prologue.Expiries.Add(view.ExpiryOf(f))
		}
		if err := g.yieldSometimes(); err != nil {
			return err
		}
	}
	if reader.err != nil {
		return reader.err
	}
	all, siblings := spooled.replay, spooledSiblings.replay
	if !spooled.isComplete() { // the disk is full, so the members are read a second time
		all = elementsOf(fields)
	}
	if !spooledSiblings.isComplete() {
		siblings = siblingsOf(view, fields)
	}
	for name, encoded := range siblings {
		if err := g.out.WriteFieldSiblings(name, encoded); err != nil {
			return err
		}
	}
	err := g.writePages(key, prologue, empty, all, func() error { return cmp.Or(reader.err, spooled.readErr, spooledSiblings.readErr) })
	if err != nil && errors.Is(err, reader.err) { // it must not be taken for one after which to go on
		return command.Fault(fmt.Sprintf("ERR in the middle of the key %.128q: %v: try again", key.Name, err))
	}
	return err
}

// visibleFields returns the fields that a client reads of a collection, with their values.
func visibleFields(view version.View, fields version.Source) iter.Seq2[*version.Field, []byte] {
	from, to := []byte{byte(view.Kind)}, []byte{byte(view.Kind) + 1}
	if view.Kind == version.Stream {
		to = []byte{byte(view.Kind), version.EntryName + 1}
	}
	return func(yield func(*version.Field, []byte) bool) {
		fields.Walk(from, to, false, func(f *version.Field) bool {
			value, visible := view.ValueOf(f)
			return !visible || yield(f, value)
		})
	}
}

func elementsOf(fields iter.Seq2[*version.Field, []byte]) elements {
	return func(yield func(name, value []byte) bool) {
		fields(func(f *version.Field, value []byte) bool { return yield(f.Name[1:], value) })
	}
}

// siblingsOf yields the names of the fields that have several siblings, and the encodings of these.
func siblingsOf(view version.View, fields iter.Seq2[*version.Field, []byte]) elements {
	return func(yield func(name, siblings []byte) bool) {
		for f := range fields {
			if siblings := view.CarryOf(f); siblings != nil && !yield(f.Name[1:], siblings.Append(nil)) {
				return
			}
		}
	}
}

// writePages writes a collection. empty is the collection without its elements.
// readErr says why all has ended early.
func (g *merger) writePages(key rdbfile.Key, prologue rdb.Prologue, empty rdb.Value, all elements, readErr func() error) error {
	if err := g.out.BeginKey(key, prologue); err != nil {
		return err
	}
	newPage := func() rdb.Value {
		if empty.Kind == rdb.Stream {
			return rdb.Value{Kind: rdb.Stream, Stream: new(rdb.StreamData)}
		}
		return empty
	}
	t, page, size := datatype.OfRDB(empty.Kind), newPage(), 0
	for name, value := range all {
		if size >= pageBytes {
			if err := g.out.WritePage(page); err != nil {
				return err
			}
			page, size = newPage(), 0
		}
		t.DumpElement(&page, name, value, 0) // the prologue has the expiries
		size += len(name) + len(value) + elementOverhead
	}
	if err := readErr(); err != nil {
		return err
	}
	if empty.Kind == rdb.Stream { // the last page has the groups
		empty.Stream.RaiseEntriesAdded(prologue.Count)
		empty.Stream.Entries, page = page.Stream.Entries, empty
	}
	if err := g.out.WritePage(page); err != nil {
		return err
	}
	return g.out.EndKey()
}

// elementOverhead is about what an element of a page takes in memory besides its bytes.
const elementOverhead = 64
