package version

import "testing"

// Stored heads name the field of their spilled Pasts as if it were a stream's.
func TestSpilledPastsSortAfterPages(t *testing.T) {
	t.Parallel()
	fields := Sorted([]Field{namedField(spilledName), newField(Bitmap, PageName(0)), newField(Stream, []byte{1})})
	if string(spilledName) != "\x05\xff" || !fields[2].standsForSpilled() || Kind(fields[1].Name[0]) != Bitmap {
		t.Errorf("the order is %q, %q, %q", fields[0].Name, fields[1].Name, fields[2].Name)
	}
}

func TestMalformedPagesAreRefused(t *testing.T) {
	t.Parallel()
	for name, page := range map[string]FieldChange{
		"a short name":  {Name: []byte{1}, Value: []byte{1}},
		"a high number": {Name: PageName(maxPages * BitmapPageBytes), Value: []byte{1}},
		"a long value":  {Name: PageName(0), Value: make([]byte, BitmapPageBytes+1)},
	} {
		cell, _, _, err := (*Cell)(nil).Edit(Mint{Time: 1}, Edit{Kind: Bitmap, Changes: []FieldChange{page}})
		if _, refusal := DecodeCell(cell.Bytes()); err != nil || refusal == nil {
			t.Errorf("a page with %s is decoded (%v)", name, err)
		}
	}
}

// A reader's budget has to count the string, and not the few pages of a sparse bitmap.
func TestFootprintOfSparseBitmap(t *testing.T) {
	t.Parallel()
	const length = 1 << 20
	cell, _, _, err := (*Cell)(nil).Edit(Mint{Time: 1}, Edit{Kind: Bitmap, Changes: Paginate(make([]byte, length), length)})
	if err != nil || cell.Size() > 3*BitmapPageBytes || cell.Footprint() < length {
		t.Errorf("its size is %d, and its footprint %d (%v)", cell.Size(), cell.Footprint(), err)
	}
}

// Stored bitmaps have these names and this size of a page.
func TestPagesKeepTheirPlaces(t *testing.T) {
	t.Parallel()
	if got := string(PagePosition(258<<10 + 1023)); got != "\x06\x00\x00\x00\x00\x00\x00\x01\x02" {
		t.Errorf("the position is %q", got)
	}
}
