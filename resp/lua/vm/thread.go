package vm

import "slices"

// Thread is a stack of values and call frames: that of the script itself, or of a coroutine.
//
// A native function sees the part of the stack that begins with its first argument, at index 1.
// Negative indices count from the top.
type Thread struct {
	header
	status Status
	m      *Machine

	stack []Value
	top   int // all live values are below it
	base  int // of the innermost native function

	frames   []frame
	open     []*upvalue // that refer to the stack, ordered by index
	nesting  int        // native calls into Lua that are in progress; a thread can yield only at 0
	handlers int        // error handlers that are running
}

const (
	initialStack = 32
	keptStack    = 512 // a larger stack is not kept for the next script

	// maxNativeStack is how many arguments and results a native function may have together.
	maxNativeStack = 8000
)

func newThread(m *Machine) *Thread {
	return &Thread{header: header{kind: KindThread}, m: m, stack: make([]Value, initialStack)}
}

// reset drops everything that the thread refers to.
func (th *Thread) reset() {
	th.closeUpvalues(0)
	if len(th.stack) > keptStack {
		th.stack, th.frames, th.open = make([]Value, initialStack), nil, nil
	}
	clear(th.stack)
	clear(th.frames[:cap(th.frames)])
	th.frames = th.frames[:0]
	th.top, th.base, th.nesting, th.handlers = 0, 0, 0, 0
}

// Value returns the thread as a value.
func (th *Thread) Value() Value { return Value{ref: &th.header} }

// reserve makes the stack at least so long. It may move the stack.
func (th *Thread) reserve(size int) {
	if size > len(th.stack) {
		th.growStack(size)
	}
}

func (th *Thread) growStack(size int) {
	size = max(size, 2*len(th.stack))
	th.Allocate(size * valueSize)
	stack := make([]Value, size)
	copy(stack, th.stack)
	th.stack = stack
	for _, u := range th.open {
		u.value = &stack[u.index]
	}
}

// Top returns how many values the native function has on the stack: at first, its arguments.
func (th *Thread) Top() int { return th.top - th.base }

// SetTop drops values, or adds nils, until the native function has n.
func (th *Thread) SetTop(n int) {
	for th.Top() < n {
		th.Push(Nil)
	}
	th.top = th.base + n
}

// Arg returns the value at an index, or nil beyond the top.
func (th *Thread) Arg(n int) Value {
	switch {
	case n < 0:
		return th.stack[th.top+n]
	case n > th.Top():
		return Nil
	}
	return th.stack[th.base+n-1]
}

// Push puts a value on top of the stack.
func (th *Thread) Push(v Value) {
	th.reserve(th.top + 1)
	th.stack[th.top] = v
	th.top++
}

// Pop removes the value on top of the stack, and returns it.
func (th *Thread) Pop() Value {
	th.top--
	return th.stack[th.top]
}

// Insert puts a value at an index, and moves those from there on up.
func (th *Thread) Insert(n int, v Value) { th.insert(th.base+n-1, v) }

func (th *Thread) insert(at int, v Value) {
	th.Push(v)
	copy(th.stack[at+1:th.top], th.stack[at:])
	th.stack[at] = v
}

// Return pushes the results of a native function, and returns their number.
func (th *Thread) Return(results ...Value) int {
	for _, v := range results {
		th.Push(v)
	}
	return len(results)
}

// HasRoom reports whether a native function may push so many more values.
func (th *Thread) HasRoom(values int) bool { return values <= maxNativeStack-th.Top() }

// upvalue is a local variable that closures share. It is open while the variable is in scope:
// then value points into the stack of thread. Closing moves the variable into the upvalue.
type upvalue struct {
	value  *Value
	closed Value
	thread *Thread
	index  int32
	mark   uint16
}

// capture returns the upvalue for an index of the stack.
func (th *Thread) capture(index int) *upvalue {
	at := len(th.open)
	for ; at > 0 && int(th.open[at-1].index) >= index; at-- {
		if u := th.open[at-1]; int(u.index) == index {
			return u
		}
	}
	u := &upvalue{value: &th.stack[index], thread: th, index: int32(index)}
	th.open = slices.Insert(th.open, at, u)
	return u
}

// closeUpvalues closes the upvalues from an index of the stack on.
func (th *Thread) closeUpvalues(from int) {
	for last := len(th.open) - 1; last >= 0 && int(th.open[last].index) >= from; last-- {
		u := th.open[last]
		u.closed = *u.value
		u.value, u.thread = &u.closed, nil
		th.open[last] = nil
		th.open = th.open[:last]
	}
}
