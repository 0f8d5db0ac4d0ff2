package command

import (
	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/storage/version"
)

// This file hides from handlers that a string may be stored in pages (storage/version/bitmap.go). They see the kind String,
// and read it with [Tx.Get] or [Tx.Excerpt].

// errPagesNotLoaded keeps a command whose row has the wrong projection from taking missing pages for zeros.
const errPagesNotLoaded = Fault("ERR internal error: the command has not loaded all pages of a bitmap")

// PageProjection is [Command.Needs] for a command on the byte at an offset. It leaves the string's length unknown.
func PageProjection(offset int64) version.Projection {
	return version.Projection{Kind: version.Bitmap, Names: [][]byte{version.PageName(int(offset))}}
}

// storedKind is Kind, but tells a paged string from a plain one.
func (tx *Tx) storedKind() version.Kind {
	if !tx.Exists() {
		return version.String
	}
	return tx.winner.Version.Kind()
}

// pages returns the key's string if that is paged.
func (tx *Tx) pages() (_ version.Pages, ok bool) {
	if tx.storedKind() != version.Bitmap {
		return version.Pages{}, false
	}
	return tx.cell.Pages(tx.Now)
}

// joinPages gives the winner its value if that is paged. A summary has no value.
func (tx *Tx) joinPages() {
	pages, ok := tx.pages()
	if !ok || tx.winner.Value != nil {
		return
	}
	if tx.winner.Value, ok = pages.Value(); !ok && tx.cell.IsHead() {
		tx.Fail(errPagesNotLoaded)
	}
}

// Strings returns the key's cell for a reader of its siblings: see [version.Cell.Joined].
func (tx *Tx) Strings() *version.Cell { return tx.cell.Joined(tx.Now, nil) }

// hasPagesAmongSiblings reports whether DGET shows a bitmap and another value.
func (tx *Tx) hasPagesAmongSiblings() bool {
	_, ok := tx.cell.Pages(tx.Now)
	return ok && len(tx.cell.Versions) > 1 && len(tx.Strings().Siblings(tx.Now)) > 1
}

// IsSeenBy is [version.Cell.IsSeenBy]. It loads the pages of a bitmap if only they can tell.
func (tx *Tx) IsSeenBy(x *version.Context) bool {
	if tx.cell.IsPaged() && !tx.cell.IsSeenBy(x) {
		tx.Load(version.Projection{})
	}
	return tx.err == nil && tx.cell.IsSeenBy(x)
}

// PatchByte is Patch for one byte, whose bits are ORed with those of concurrent calls. It stores a long string in pages once
// all members can. The command needs the byte's [PageProjection]. If that is also Counted, grows is exact. Otherwise it
// may be true for a byte that was 0.
func (tx *Tx) PatchByte(at int, edit func(oneByte []byte)) (grows bool) {
	if pages, ok := tx.pages(); ok {
		tx.editPage(version.Edit{Kind: version.Bitmap, Changes: []version.FieldChange{pages.Page(at)}}, at, edit)
		return at >= pages.Len()
	}
	old, _ := tx.Get()
	if max(len(old), at+1) > version.PageBytes && tx.err == nil && tx.env.MayStore(peer.VersionPagedBitmaps) {
		e := Replacement(version.Bitmap, tx.Expiry())
		e.Changes = version.Paginate(old, at)
		tx.editPage(e, at, edit)
	} else {
		tx.Patch(version.BitUnion, at+1, func(value []byte) { edit(value[at:][:1]) })
	}
	return at >= len(old)
}

// editPage applies an edit whose last change is the page with the byte at an offset.
func (tx *Tx) editPage(e version.Edit, at int, edit func(oneByte []byte)) {
	edit(e.Changes[len(e.Changes)-1].Value[at%version.BitmapPageBytes:][:1])
	tx.Edit(e)
}
