package vm

const (
	// MaxNesting is how many calls from native functions, metamethods and iterators, and how many
	// resumed coroutines, may be in progress. It bounds the Go stack.
	MaxNesting = 200
	// maxFrames is how many calls may be in progress in one thread. Tail calls do not count.
	maxFrames = 20000

	// An error handler may exceed both limits by so much, so that it can run after an overflow.
	handlerNesting = MaxNesting / 8
	handlerFrames  = 1000
)

// Native is a function written in Go. It finds its arguments on the stack, pushes its results, and
// returns their number.
type Native func(*Thread) int

// Function is a Lua closure or a native function.
type Function struct {
	header
	proto    *Proto // nil for a native function
	chunk    *chunk
	upvalues []*upvalue
	native   Native
}

// chunk is what all closures of one loaded text have in common.
type chunk struct {
	globals *Table
	size    int
	mark    uint16
}

// nativeSize is an estimate of the Go closure of a native function.
const nativeSize = 64

// NewNative returns a native function. The values that f keeps must be named, so that they count
// toward the memory limit.
func (th *Thread) NewNative(f Native, keeps ...Value) Value {
	th.Allocate(functionSize + nativeSize + len(keeps)*upvalueSize)
	fn := &Function{header: header{kind: KindFunction}, native: f}
	for _, v := range keeps {
		u := &upvalue{closed: v}
		u.value = &u.closed
		fn.upvalues = append(fn.upvalues, u)
	}
	return Value{ref: &fn.header}
}

// Load returns the main function of a compiled chunk. size is how many bytes of the chunk count toward
// the memory limit while any of its functions is reachable.
func (th *Thread) Load(p *Proto, globals *Table, size int) Value {
	th.Allocate(functionSize + size)
	fn := &Function{header: header{kind: KindFunction}, proto: p, chunk: &chunk{globals: globals, size: size}}
	return Value{ref: &fn.header}
}

// IsLuaFunction reports whether the value is a function that is not native.
func (v Value) IsLuaFunction() bool { return v.is(KindFunction) && v.function().proto != nil }

func (th *Thread) newClosure(p *Proto, parent *frame) Value {
	th.Allocate(functionSize + len(p.Captures)*(pointerSize+upvalueSize))
	fn := &Function{header: header{kind: KindFunction}, proto: p, chunk: parent.fn.chunk}
	fn.upvalues = make([]*upvalue, len(p.Captures))
	for i, c := range p.Captures {
		if c.Register {
			fn.upvalues[i] = th.capture(parent.base + int(c.Index))
		} else {
			fn.upvalues[i] = parent.fn.upvalues[c.Index]
		}
	}
	return Value{ref: &fn.header}
}

// frame is a call in progress. On the stack it looks like this:
//
//	slot        slot+1       base
//	| function | (varargs…) | registers, or the values of a native function…
//
// The results replace the function, from slot on.
type frame struct {
	fn        *Function
	slot      int
	base      int
	pc        int // of the next instruction
	want      int // results, or All
	tailCalls int // frames that this one has replaced
}

func (th *Thread) frame() *frame { return &th.frames[len(th.frames)-1] }

// varargs returns the values of "...". The fixed parameters before them were copied to registers.
func (th *Thread) varargs(fr *frame) []Value { return th.stack[fr.slot+1+fr.fn.proto.Params : fr.base] }

// Call calls the function that lies below so many arguments on the stack, and replaces all of them
// with so many results, or with All.
func (th *Thread) Call(args, results int) {
	m := th.m
	if m.nesting++; m.nesting == MaxNesting {
		th.failHere("C stack overflow")
	} else if m.nesting >= MaxNesting+handlerNesting {
		th.Raise(HandlerFailed)
	}
	th.nesting++
	if depth := len(th.frames); th.begin(th.top-args-1, results) {
		th.execute(depth)
	}
	th.nesting--
	m.nesting--
}

// Apply calls a function, and returns its first result.
func (th *Thread) Apply(f Value, args ...Value) Value {
	th.Push(f)
	th.Call(th.Return(args...), 1)
	return th.Pop()
}

// begin starts a call of the value at slot, whose arguments reach to the top. For a Lua function it
// pushes a frame and returns true. A native function has returned or yielded when begin returns.
func (th *Thread) begin(slot, want int) (isLua bool) {
	th.Work(1 + (th.top-slot)/valuesPerStep)
	if !th.stack[slot].is(KindFunction) {
		th.insertCallHandler(slot)
	}
	if len(th.frames) == cap(th.frames) || len(th.frames) >= maxFrames {
		th.reserveFrame()
	}
	fn := th.stack[slot].function()
	if fn.proto != nil {
		base := th.placeArguments(fn.proto, slot)
		th.frames = append(th.frames, frame{fn: fn, slot: slot, base: base, want: want})
		return true
	}
	th.frames = append(th.frames, frame{fn: fn, slot: slot, base: slot + 1, want: want})
	outer := th.base
	th.base = slot + 1
	results := fn.native(th)
	if th.status != Suspended {
		th.base = outer
		th.finish(th.top-results, results)
	}
	return false
}

// insertCallHandler turns the call of a value into a call of its __call metamethod.
func (th *Thread) insertCallHandler(slot int) {
	callee := th.stack[slot]
	handler := th.metamethod(callee, eventCall)
	if !handler.is(KindFunction) {
		register := noRegister
		if len(th.frames) > 0 {
			register = slot - th.frame().base
		}
		th.failOperand("call", callee, register)
	}
	th.insert(slot, handler)
}

func (th *Thread) reserveFrame() {
	depth := len(th.frames)
	if depth >= maxFrames+min(th.handlers, 1)*handlerFrames {
		th.failHere("stack overflow")
	}
	if depth == cap(th.frames) {
		size := max(2*depth, 4)
		th.Allocate(size * frameSize)
		th.frames = append(make([]frame, 0, size), th.frames...)
	}
}

// placeArguments moves the arguments of a Lua function into its first registers, and returns its base.
func (th *Thread) placeArguments(p *Proto, slot int) (base int) {
	base = slot + 1
	fixed := base + p.Params
	if p.Vararg {
		base = max(th.top, fixed)
	}
	th.reserve(base + p.Registers)
	for i := th.top; i < fixed; i++ {
		th.stack[i] = Nil
	}
	if p.Vararg {
		copy(th.stack[base:], th.stack[slot+1:fixed])
	}
	th.top = base + p.Registers
	return base
}

// finish ends the innermost call with the n results from an index on. The top is then behind the
// results that the caller has asked for.
func (th *Thread) finish(from, n int) {
	fr := th.frame()
	slot, want := fr.slot, fr.want
	if want == All {
		want = n
	}
	th.reserve(slot + want)
	th.frames = th.frames[:len(th.frames)-1]
	results := th.stack[slot : slot+want]
	for i := range results {
		if i < n {
			results[i] = th.stack[from+i]
		} else {
			results[i] = Nil
		}
	}
	th.top = slot + want
}

// restoreTop puts the top behind the registers of the running Lua function.
func (th *Thread) restoreTop() {
	fr := th.frame()
	th.top = fr.base + fr.fn.proto.Registers
}

// replaceFrame is a tail call of the Lua function at an index, whose arguments reach to the top.
func (th *Thread) replaceFrame(from int) {
	old := *th.frame()
	th.closeUpvalues(old.base)
	th.top = old.slot + copy(th.stack[old.slot:], th.stack[from:th.top])
	th.frames = th.frames[:len(th.frames)-1]
	th.begin(old.slot, old.want)
	th.frame().tailCalls = old.tailCalls + 1
}
