package replica

import (
	"bytes"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dynaring/dynaring/replica/knobs"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/version"
)

// bitmapRig is a replica that gets the writes of a bitmap from another one.
type bitmapRig struct {
	*rig
	t      *testing.T
	writer *foreign
	key    wire.Key
	want   []byte
}

func withBitmap(t *testing.T, test func(*bitmapRig)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		o := Options{Lanes: 1, Knobs: knobs.Default()}
		o.Knobs.HeadFields = 2
		b := &bitmapRig{rig: startRig(t, storage.Options{}, o), t: t, writer: newForeign(7, 0), key: keyOf(1)}
		defer b.close()
		b.want = bytes.Repeat([]byte("bits"), 5000)
		b.deliver(b.edit(version.Edit{Replace: true, Changes: version.Paginate(b.want, 0)}))
		test(b)
	})
}

func (b *bitmapRig) edit(e version.Edit) (delta version.Mergeable) {
	e.Kind = version.Bitmap
	b.writer.cell, delta, _, _ = b.writer.cell.Edit(b.writer.mint(), e)
	return delta
}

// clearPage returns the write that makes a page zeros.
func (b *bitmapRig) clearPage(number int) version.Mergeable {
	from := number * version.BitmapPageBytes
	clear(b.want[from:][:version.BitmapPageBytes])
	return b.edit(version.Edit{Changes: []version.FieldChange{{Name: version.PageName(from), Value: []byte{0}}}})
}

func (b *bitmapRig) deliver(delta version.Mergeable) {
	b.t.Helper()
	if err := b.apply(wire.KeyedCell{Key: b.key, Cell: delta.Cell()}); err != nil {
		b.t.Fatal(err)
	}
}

// read loads the whole string now, and checks it for a command that runs at a Unix time in ms.
func (b *bitmapRig) read(at int64) []byte {
	b.t.Helper()
	cell, err := b.GetProjection(b.key, version.Projection{Head: true})
	pages, ok := cell.Pages(at)
	if err != nil || !ok {
		b.t.Fatalf("there is no bitmap (%v)", err)
	}
	value, _ := pages.Value()
	if !bytes.Equal(value, b.want) {
		b.t.Fatalf("the string has %d bytes, and differs", len(value))
	}
	return value
}

func TestRepeatedReadsShareOneJoin(t *testing.T) {
	withBitmap(t, func(b *bitmapRig) {
		for page := range 3 {
			if first, second, third := b.read(0), b.read(0), b.read(0); &first[0] == &second[0] || &second[0] != &third[0] {
				b.t.Errorf("after %d writes, the second read is not the one that is cached", page)
			}
			b.deliver(b.clearPage(page))
		}
	})
}

// A leader takes a command's time before it loads the key.
func TestBitmapExpiresBeforeItIsLoaded(t *testing.T) {
	withBitmap(t, func(b *bitmapRig) {
		expiry := time.Now().Add(time.Second).UnixMilli()
		b.deliver(b.edit(version.Edit{Expires: true, Expiry: expiry}))
		time.Sleep(2 * time.Second)
		b.read(expiry - 1)
	})
}

// While a write is missing, the pages after it spill their Pasts, and still reach a peer that asks for one of them.
func TestBitmapWithAMissingWrite(t *testing.T) {
	withBitmap(t, func(b *bitmapRig) {
		atPeer, late := b.writer.cell, b.clearPage(0)
		for page := 1; page < 6; page++ {
			b.deliver(b.clearPage(page))
		}
		cell, _ := b.Head(b.key)
		head, _ := cell.AsHead()
		if !head.HasSpilledPasts() {
			b.t.Fatal("no Past is spilled")
		}
		const from = 4 * version.BitmapPageBytes
		cell, fields, err := b.collections.LoadForPeer(b.key, head, [][]byte{version.PageName(from)})
		if err != nil {
			b.t.Fatal(err)
		}
		head, _ = cell.AsHead()
		pages, _ := atPeer.Apply(head.FieldDelta(fields)).Pages(0)
		if value, _ := pages.Value(); len(value) != len(b.want) || value[from] != 0 || value[from-1] == 0 {
			b.t.Error("the peer lacks the page that it has asked for, or has lost another")
		}
		b.deliver(late)
		b.read(0)
		time.Sleep(3 * unspillAfter)
		if cell, err := b.Head(b.key); err != nil || cell.Digest() != b.writer.cell.Digest() {
			b.t.Errorf("the quiet head has another digest (%v)", err)
		}
	})
}
