package version

import (
	"bytes"
	"encoding/binary"
	"sort"
	"sync/atomic"
)

// near is the elements at one end of a large list or stream, without a gap. They are counted from the outermost one.
//
// They lie side by side in one piece of memory, which has no pointers: to read ten of them touches little
// memory, and the garbage collector looks at none. A pop makes the run shorter. A push appends to it in place,
// behind all that any other cell sees of the same memory. So a near is a value, as everything in a cell is.
//
//	buf     n × element, the outermost last; room; n × where an element ends 2, the outermost first
//	element actor's id 8, incarnation 4, counter 8, time 8, the name's length 2, name, value
type near struct {
	buf  []byte
	n    int
	used *atomic.Int32 // how many elements were put into buf, by whichever cell
}

const (
	nearHeader = 30
	// maxNearBytes bounds the elements that are read for an end. With it, and with longAtEnd, buf stays below 64 KiB.
	maxNearBytes = 24 << 10
	// keptBytes: when the room is used up, so much of the outermost elements is kept, and EndCacheLen of them at least.
	keptBytes = 2 << 10
)

// isNear reports whether an element can be kept at an end: it is short, and has no siblings.
func (f *Field) isNear() bool {
	return len(f.Live) == 1 && f.Live[0].Value != nil && !f.counts() && f.size() <= longAtEnd
}

func (f *Field) nearBytes() int { return nearHeader + len(f.Name) + len(f.Live[0].Value) }

// nearOf returns the elements, of which the outermost one is the first, as far as they can be kept.
func nearOf(fields []Field) near {
	n, size := 0, 0
	for ; n < len(fields) && fields[n].isNear() && size < maxNearBytes; n++ {
		size += fields[n].nearBytes() + 2
	}
	e := near{buf: make([]byte, size), used: new(atomic.Int32)}
	for n--; n >= 0; n-- {
		e = e.push(&fields[n])
	}
	return e
}

// offset returns where the innermost n elements end.
func (e near) offset(n int) int {
	if n == 0 {
		return 0
	}
	return int(binary.LittleEndian.Uint16(e.buf[len(e.buf)-2*n:]))
}

// element returns the bytes of the i-th element.
func (e near) element(i int) []byte {
	end := e.offset(e.n - i)
	return e.buf[e.offset(e.n-i-1):end:end]
}

// at returns the name and the value of the i-th element.
func (e near) at(i int) (name, value []byte) {
	b := e.element(i)
	end := nearHeader + int(binary.LittleEndian.Uint16(b[nearHeader-2:]))
	return b[nearHeader:end:end], b[end:]
}

func (e near) name(i int) []byte {
	name, _ := e.at(i)
	return name
}

// field returns the i-th element.
func (e near) field(i int) *Field {
	b, f := e.element(i), new(lone)
	name, value := e.at(i)
	actor := Actor{ID: binary.LittleEndian.Uint64(b), Inc: binary.LittleEndian.Uint32(b[8:])}
	f.live[0] = FieldVersion{Dot: Dot{actor, binary.LittleEndian.Uint64(b[12:])}, Time: Timestamp(binary.LittleEndian.Uint64(b[20:])), Value: value}
	f.fields[0] = Field{Name: name, hash: hashName(name), Live: f.live[:]}
	return &f.fields[0]
}

// outside reports whether one name lies nearer than another one to an end: the left one, 0, or the right one, 1.
func outside(name, other []byte, side int) bool {
	if side == 1 {
		name, other = other, name
	}
	return bytes.Compare(name, other) < 0
}

// search returns how many elements lie outside of a name, and whether the next one has it.
func (e near) search(name []byte, side int) (i int, found bool) {
	if e.n > 0 && outside(e.name(0), name, side) { // else it is as for nearly every push and pop
		i = sort.Search(e.n, func(i int) bool { return !outside(e.name(i), name, side) })
	}
	return i, i < e.n && bytes.Equal(e.name(i), name)
}

// drop returns the elements without the outermost n.
func (e near) drop(n int) near {
	if e.n -= n; e.n == 0 {
		return near{}
	}
	return e
}

// push returns the elements with a new outermost one. If that cannot be kept, none is.
func (e near) push(f *Field) near {
	if !f.isNear() {
		return near{}
	}
	size := f.nearBytes()
	if e.offset(e.n)+size > len(e.buf)-2*(e.n+1) || !e.used.CompareAndSwap(int32(e.n), int32(e.n+1)) {
		e = e.moved(size)
		e.used.Add(1)
	}
	v, at := &f.Live[0], e.offset(e.n)
	b := binary.LittleEndian.AppendUint64(e.buf[:at], v.Dot.Actor.ID)
	b = binary.LittleEndian.AppendUint32(b, v.Dot.Actor.Inc)
	b = binary.LittleEndian.AppendUint64(b, v.Dot.Counter)
	b = binary.LittleEndian.AppendUint64(b, uint64(v.Time))
	b = binary.LittleEndian.AppendUint16(b, uint16(len(f.Name)))
	b = append(append(b, f.Name...), v.Value...)
	e.n++
	binary.LittleEndian.PutUint16(e.buf[len(e.buf)-2*e.n:], uint16(len(b)))
	return e
}

// moved returns the outermost elements in memory of their own, with room for one of a size, and for as many again.
func (e near) moved(size int) near {
	n, end := min(e.n, EndCacheLen), e.offset(e.n)
	for n < e.n && end-e.offset(e.n-n) < keptBytes {
		n++
	}
	from := e.offset(e.n - n)
	next := near{buf: make([]byte, 2*(end-from+size+2*(n+1))), n: n, used: new(atomic.Int32)}
	copy(next.buf, e.buf[from:end])
	for i := 1; i <= n; i++ {
		binary.LittleEndian.PutUint16(next.buf[len(next.buf)-2*i:], uint16(e.offset(e.n-n+i)-from))
	}
	next.used.Store(int32(n))
	return next
}
