package vm

import (
	"strings"

	"github.com/dynaring/dynaring/resp/lua/number"
)

// The keys of metatables.
var (
	eventIndex    = Constant("__index")
	eventNewIndex = Constant("__newindex")
	eventCall     = Constant("__call")
	eventConcat   = Constant("__concat")
	eventEqual    = Constant("__eq")
	eventLess     = Constant("__lt")
	eventAtMost   = Constant("__le")
	eventMode     = Constant("__mode")

	arithmeticEvents = [...]Value{
		OpAdd: Constant("__add"), OpSubtract: Constant("__sub"), OpMultiply: Constant("__mul"), OpDivide: Constant("__div"),
		OpModulo: Constant("__mod"), OpPower: Constant("__pow"), OpNegate: Constant("__unm"),
	}
)

// maxDelegation is how many tables __index or __newindex may lead through.
const maxDelegation = 100

// operate runs an instruction that runSimple has left undone, other than a call or a return.
// A metamethod may move the stack and the frames, so results are stored by index.
func (th *Thread) operate(in Instruction) {
	fr := th.frame()
	fn, a := fr.fn, fr.base+int(in.A)
	r, k := th.stack[fr.base:], fn.proto.Constants
	var result Value
	switch in.Op {
	case OpGetGlobal:
		result = th.index(fn.chunk.globals.Value(), k[^in.B], noRegister)
	case OpGetIndex:
		result = th.index(r[in.B], operand(r, k, in.C), int(in.B))
	case OpMethod:
		th.stack[a+1] = r[in.B]
		result = th.index(r[in.B], k[^in.C], int(in.B))
	case OpTable:
		result = th.NewTable(int(in.B), int(in.C)).Value()
	case OpAdd, OpSubtract, OpMultiply, OpDivide, OpModulo, OpPower, OpNegate:
		result = th.arithmetic(in, operand(r, k, in.B), operand(r, k, in.C))
	case OpLength:
		th.failOperand("get length of", operand(r, k, in.B), int(in.B))
	case OpConcat:
		result = th.concat(fr.base, int(in.B), int(in.C))
	case OpEqual, OpNotEqual:
		result = Bool(th.equal(operand(r, k, in.B), operand(r, k, in.C)) == (in.Op == OpEqual))
	case OpLess:
		result = Bool(th.Less(operand(r, k, in.B), operand(r, k, in.C)))
	case OpLessOrEqual:
		result = Bool(th.lessOrEqual(operand(r, k, in.B), operand(r, k, in.C)))
	case OpClosure:
		result = th.newClosure(fn.proto.Children[in.B], fr)
	case OpVarargTable:
		varargs := th.varargs(fr)
		t := th.NewTable(len(varargs), 1)
		th.setList(t, 0, varargs)
		th.SetField(t, "n", Int(len(varargs)))
		result = t.Value()
	default:
		th.perform(in, fr, a)
		return
	}
	th.stack[a] = result
}

// perform is operate for the instructions that do not have exactly one result.
func (th *Thread) perform(in Instruction, fr *frame, a int) {
	r, k := th.stack[fr.base:], fr.fn.proto.Constants
	switch in.Op {
	case OpSetGlobal:
		th.assign(fr.fn.chunk.globals.Value(), k[^in.B], operand(r, k, in.C), noRegister)
	case OpSetIndex:
		th.assign(r[in.A], operand(r, k, in.B), operand(r, k, in.C), int(in.A))
	case OpSetList:
		if in.B != All {
			th.top = a + 1 + int(in.B)
		}
		th.setList(r[in.A].table(), int(in.C), th.stack[a+1:th.top])
		th.restoreTop()
	case OpForPrepare:
		th.prepareLoop(th.stack[a : a+3])
		fr.pc = int(in.C)
	case OpIterate:
		th.top = a + 3 + copy(th.stack[a+3:], th.stack[a:a+3])
		th.Call(2, int(in.B))
		th.restoreTop()
		if first := th.stack[a+3]; !first.IsNil() {
			th.stack[a+2] = first
			th.frame().pc = int(in.C)
		}
	case OpVararg:
		n := int(in.C)
		if n == All {
			n = len(th.varargs(fr))
			th.Work(n / valuesPerStep)
			th.reserve(a + n)
			th.top = a + n
		}
		to := th.stack[a : a+n]
		clear(to[copy(to, th.varargs(fr)):])
	case OpClose:
		th.closeUpvalues(a)
	}
}

// prepareLoop converts the counter, limit and step of a numeric for, and steps back once.
func (th *Thread) prepareLoop(loop []Value) {
	for i, name := range [...]string{"initial value", "limit", "step"} {
		f, ok := th.toNumber(loop[i])
		if !ok {
			th.failHere("'for' " + name + " must be a number")
		}
		loop[i] = Number(f)
	}
	loop[0].n -= loop[2].n
}

// Metatable returns the metatable of a value, or nil.
func (th *Thread) Metatable(v Value) *Table {
	switch v.Kind() {
	case KindTable:
		return v.table().meta
	case KindString:
		return th.m.StringMeta
	}
	return nil
}

// Metafield returns a field of a value's metatable, or nil.
func (th *Thread) Metafield(v Value, name string) Value {
	if meta := th.Metatable(v); meta != nil {
		return meta.Field(name)
	}
	return Nil
}

func (th *Thread) metamethod(v, event Value) Value { return th.Metatable(v).event(event) }

// event is Get for a metatable, which may be nil.
func (t *Table) event(name Value) Value {
	if t == nil {
		return Nil
	}
	return t.Get(name)
}

// scanValue counts the work of hashing, comparing or converting a value.
func (th *Thread) scanValue(v Value) {
	if isLong(v) {
		th.Scan(len(v.str().text))
	}
}

func (th *Thread) toNumber(v Value) (float64, bool) {
	th.scanValue(v)
	return v.ToNumber()
}

// Index is object[key], with metamethods.
func (th *Thread) Index(object, key Value) Value { return th.index(object, key, noRegister) }

func (th *Thread) index(object, key Value, register int) Value {
	for range maxDelegation {
		th.scanValue(key)
		t, isTable := object.AsTable()
		if isTable {
			if v := t.Get(key); !v.IsNil() {
				return v
			}
		}
		switch handler := th.metamethod(object, eventIndex); {
		case handler.is(KindFunction):
			return th.Apply(handler, object, key)
		case !handler.IsNil():
			object, register = handler, noRegister
		case isTable:
			return Nil
		default:
			th.failOperand("index", object, register)
		}
	}
	th.failHere("loop in gettable")
	return Nil
}

// assign is object[key] = value, with metamethods.
func (th *Thread) assign(object, key, value Value, register int) {
	for range maxDelegation {
		th.scanValue(key)
		handler := th.metamethod(object, eventNewIndex)
		if t, ok := object.AsTable(); ok {
			th.CheckWritable(t)
			// As in Lua 5.1, the key takes a node even if the value is nil or goes to the handler.
			if p := th.place(t, key); !p.IsNil() || handler.IsNil() {
				*p = value
				return
			}
		}
		switch {
		case handler.is(KindFunction):
			th.Apply(handler, object, key, value)
			return
		case handler.IsNil():
			th.failOperand("index", object, register)
		}
		object, register = handler, noRegister
	}
	th.failHere("loop in settable")
}

// CheckWritable raises an error for a frozen table.
func (th *Thread) CheckWritable(t *Table) {
	if t.frozen {
		th.failHere("Attempt to modify a readonly table")
	}
}

// Calculate applies an arithmetic operation to numbers.
func Calculate(op Op, x, y float64) float64 {
	switch op {
	case OpAdd:
		return x + y
	case OpSubtract:
		return x - y
	case OpMultiply:
		return x * y
	case OpDivide:
		return x / y
	case OpModulo:
		return number.Modulo(x, y)
	case OpPower:
		return number.Pow(x, y)
	}
	return -x
}

func (th *Thread) arithmetic(in Instruction, a, b Value) Value {
	x, firstOK := th.toNumber(a)
	y, secondOK := th.toNumber(b)
	if firstOK && secondOK {
		return Number(Calculate(in.Op, x, y))
	}
	handler := th.eitherMetamethod(a, b, arithmeticEvents[in.Op])
	switch {
	case !handler.IsNil():
	case firstOK:
		th.failOperand("perform arithmetic on", b, int(in.C))
	default:
		th.failOperand("perform arithmetic on", a, int(in.B))
	}
	return th.Apply(handler, a, b)
}

func (th *Thread) eitherMetamethod(a, b, event Value) Value {
	if handler := th.metamethod(a, event); !handler.IsNil() {
		return handler
	}
	return th.metamethod(b, event)
}

// commonMetamethod returns the metamethod for a comparison, on which both operands must agree.
func (th *Thread) commonMetamethod(a, b, event Value) Value {
	if handler := th.metamethod(a, event); a.Kind() == b.Kind() && RawEqual(handler, th.metamethod(b, event)) {
		return handler
	}
	return Nil
}

func (th *Thread) equal(a, b Value) bool {
	if th.scanValue(a); RawEqual(a, b) {
		return true
	}
	handler := th.commonMetamethod(a, b, eventEqual)
	return !handler.IsNil() && th.Apply(handler, a, b).IsTrue()
}

// Less is a < b, with metamethods.
func (th *Thread) Less(a, b Value) bool {
	switch {
	case a.isNumber() && b.isNumber():
		return a.n < b.n
	case a.is(KindString) && b.is(KindString):
		th.scanValue(a)
		return a.str().text < b.str().text
	}
	handler := th.commonMetamethod(a, b, eventLess)
	if handler.IsNil() {
		th.failComparison(a, b)
	}
	return th.Apply(handler, a, b).IsTrue()
}

// lessOrEqual is a <= b for anything but two numbers.
func (th *Thread) lessOrEqual(a, b Value) bool {
	if a.is(KindString) && b.is(KindString) {
		return !th.Less(b, a)
	}
	if handler := th.commonMetamethod(a, b, eventAtMost); !handler.IsNil() {
		return th.Apply(handler, a, b).IsTrue()
	}
	if th.commonMetamethod(a, b, eventLess).IsNil() {
		th.failComparison(a, b)
	}
	return !th.Less(b, a)
}

func isText(v Value) bool { return v.is(KindString) || v.isNumber() }

// concat joins the registers from first to last, from the right, and overwrites them on the way.
func (th *Thread) concat(base, first, last int) Value {
	for last > first {
		r := th.stack[base:]
		from := last - 1
		var joined Value
		if left, right := r[from], r[last]; isText(left) && isText(right) {
			for from > first && isText(r[from-1]) {
				from--
			}
			joined = th.join(r[from : last+1])
		} else if handler := th.eitherMetamethod(left, right, eventConcat); !handler.IsNil() {
			joined = th.Apply(handler, left, right)
		} else if isText(left) {
			th.failOperand("concatenate", right, last)
		} else {
			th.failOperand("concatenate", left, from)
		}
		th.stack[base+from], last = joined, from
	}
	return th.stack[base+first]
}

// join concatenates strings and numbers.
func (th *Thread) join(parts []Value) Value {
	var digits [64]byte
	var space [16]string
	texts, size := space[:0], 0
	for _, part := range parts {
		text, ok := part.AsString()
		if !ok {
			text = string(number.Append(digits[:0], part.n, number.ShownDigits))
		}
		texts, size = append(texts, text), size+len(text)
	}
	th.Allocate(stringSize + size)
	return Literal(strings.Join(texts, ""))
}
