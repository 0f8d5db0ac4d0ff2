package vm

import (
	"strings"
	"unsafe"
)

// The bytes that objects take. Those of a string include what the allocator adds to a short text.
const (
	valueSize    = int(unsafe.Sizeof(Value{}))
	nodeSize     = int(unsafe.Sizeof(node{}))
	stringSize   = int(unsafe.Sizeof(str{})) + 8
	tableSize    = int(unsafe.Sizeof(Table{}))
	functionSize = int(unsafe.Sizeof(Function{}))
	upvalueSize  = int(unsafe.Sizeof(upvalue{}))
	pointerSize  = int(unsafe.Sizeof(uintptr(0)))
	frameSize    = int(unsafe.Sizeof(frame{}))
	threadSize   = int(unsafe.Sizeof(Thread{}))
)

// census is the mark phase of a garbage collector, with Go's collector for the sweep.
type census struct {
	epoch uint16
	bytes int
	gray  []*header // reached, and not yet scanned
	weak  []*Table
}

// takeCensus returns the bytes that are reachable, and removes what is not from weak tables.
// A coroutine that is running is reachable from the stack of the thread that has resumed it.
func (m *Machine) takeCensus() int {
	m.memory.epoch = max(m.memory.epoch+1, 1) // new objects have the mark 0
	c := census{epoch: m.memory.epoch}
	c.reach(m.main.Value())
	c.reach(m.Globals.Value())
	for len(c.gray) > 0 {
		v := Value{ref: c.gray[len(c.gray)-1]}
		c.gray = c.gray[:len(c.gray)-1]
		switch v.Kind() {
		case KindTable:
			c.scanTable(v.table())
		case KindFunction:
			c.scanFunction(v.function())
		case KindThread:
			c.scanThread(v.thread())
		}
	}
	for _, t := range c.weak {
		c.clearWeak(t)
	}
	return c.bytes
}

// isCollectable reports whether a weak table can lose the value.
func isCollectable(v Value) bool {
	return v.is(KindTable) || v.is(KindFunction) || v.is(KindThread)
}

// visit marks an object, and reports whether this census sees it for the first time.
func (c *census) visit(mark *uint16) bool {
	first := *mark != c.epoch
	*mark = c.epoch
	return first
}

func (c *census) reach(v Value) {
	switch {
	case v.is(KindString):
		if !v.ref.frozen && c.visit(&v.ref.mark) {
			c.bytes += stringSize + len(v.str().text)
		}
	case isCollectable(v) && c.visit(&v.ref.mark):
		c.gray = append(c.gray, v.ref)
	}
}

func (c *census) reachUnlessWeak(v Value, weak bool) {
	if !weak || !isCollectable(v) {
		c.reach(v)
	}
}

func (c *census) scanTable(t *Table) {
	c.bytes += tableSize + sizeOf(t.array) + sizeOf(t.nodes)
	c.reach(t.meta.Value())
	mode, _ := t.meta.event(eventMode).AsString()
	weakKeys, weakValues := strings.Contains(mode, "k"), strings.Contains(mode, "v")
	if weakKeys || weakValues {
		c.weak = append(c.weak, t)
	}
	for _, v := range t.array {
		c.reachUnlessWeak(v, weakValues)
	}
	for i := range t.nodes {
		n := &t.nodes[i]
		c.reachUnlessWeak(n.key, weakKeys || n.value.IsNil())
		c.reachUnlessWeak(n.value, weakValues)
		if !weakKeys && !weakValues && n.value.IsNil() && isCollectable(n.key) {
			if last := len(c.weak) - 1; last < 0 || c.weak[last] != t {
				c.weak = append(c.weak, t) // the key of a deleted entry is weak, too
			}
		}
	}
}

// tombstone replaces the key of a deleted entry once nothing else refers to that key. The node stays
// in its chain, and no key is equal to a tombstone.
var tombstone = Value{ref: &header{kind: KindUserdata}}

func (c *census) clearWeak(t *Table) {
	dead := func(v Value) bool { return isCollectable(v) && v.ref.mark != c.epoch }
	for i, v := range t.array {
		if dead(v) {
			t.array[i] = Nil
		}
	}
	for i := range t.nodes {
		if n := &t.nodes[i]; dead(n.key) {
			n.key, n.value = tombstone, Nil
		} else if dead(n.value) {
			n.value = Nil
		}
	}
}

func (c *census) scanFunction(f *Function) {
	c.bytes += functionSize + sizeOf(f.upvalues)
	if f.chunk != nil && c.visit(&f.chunk.mark) {
		c.bytes += f.chunk.size
		c.reach(f.chunk.globals.Value())
	}
	for _, u := range f.upvalues {
		if c.visit(&u.mark) {
			c.bytes += upvalueSize
			c.reach(*u.value)
			if u.thread != nil { // an open upvalue keeps the whole stack
				c.reach(u.thread.Value())
			}
		}
	}
}

func (c *census) scanThread(th *Thread) {
	c.bytes += threadSize + sizeOf(th.stack) + sizeOf(th.frames) + len(th.open)*(pointerSize+upvalueSize)
	for _, v := range th.stack[:th.top] {
		c.reach(v)
	}
	// What returned functions have left behind is not counted, so it must not be kept.
	clear(th.stack[th.top:])
	clear(th.frames[len(th.frames):cap(th.frames)])
}
