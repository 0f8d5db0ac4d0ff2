package cache

import (
	"strconv"
	"testing"

	"github.com/dynaring/dynaring/storage/rowkey"
)

// Exclude evicts all rows of its slots and no others. No read that began before its end gets one back in.
func TestExclude(t *testing.T) {
	t.Parallel()
	c := New(1) // one shard
	c.shards[0].limit = 1 << 30
	keyOf := func(i int) Key { return c.Key(rowkey.AppendCell(nil, uint16(i%3), 0, []byte(strconv.Itoa(i)))) }
	cells := [...]Content{{Cell: numbered(t, 1, 10)}, {Cell: numbered(t, 1, maxRecordBytes)}}
	read := func(i int) (cached bool, fill func()) {
		_, cached, ticket := c.Get(keyOf(i))
		return cached, func() { c.Fill(keyOf(i), cells[i%2], ticket) }
	}
	was := make([]bool, 5*sweepRows)
	for i := range was {
		_, fill := read(i)
		fill()
	}
	for i := range was {
		was[i], _ = read(i) // two rows may share a tag
	}
	end := c.Exclude(&rowkey.SlotSet{1 << 1})
	_, fill := read(1)
	fill()
	end()
	fill()
	for i := range was {
		if cached, _ := read(i); cached != (was[i] && i%3 != 1) {
			t.Fatalf("row %d of slot %d is cached: %v", i, i%3, cached)
		}
	}
	c.check(t)
	_, fill = read(1)
	fill()
	if cached, _ := read(1); !cached {
		t.Error("the slot is still excluded")
	}
}
