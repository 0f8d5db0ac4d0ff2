package handlers

import (
	"fmt"
	"testing"

	"github.com/dynaring/dynaring/coordinator/keyspace"
)

func TestCursorsAreBounded(t *testing.T) {
	c := newCursors()
	var first, last uint64
	for i := range 3 * cursorsMax {
		last = c.save(keyspace.Position{Slot: 7, After: fmt.Appendf(nil, "key%d", i)})
		if i == 0 {
			first = last
		}
	}
	if len(c.byCursor) != cursorsMax || c.order.Len() != cursorsMax {
		t.Errorf("%d cursors are kept", len(c.byCursor))
	}
	if at, ok := c.lookup(last); !ok || at.Slot != 7 || string(at.After) != fmt.Sprintf("key%d", 3*cursorsMax-1) {
		t.Errorf("the last is %+v", at)
	}
	if at, ok := c.lookup(first); ok {
		t.Errorf("the first is %+v", at)
	}
	for range 4 {
		c.save(keyspace.Position{Slot: 1, After: make([]byte, cursorBytesMax/2)})
	}
	if c.bytes > cursorBytesMax {
		t.Errorf("%d bytes are kept", c.bytes)
	}
	if c.save(keyspace.Position{}) == 0 {
		t.Error("a cursor must not say that all is done")
	}
}
