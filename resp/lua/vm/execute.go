package vm

import "github.com/dynaring/dynaring/resp/lua/number"

// operand returns a register, or a constant for a negative index.
func operand(r, constants []Value, i int32) Value {
	if i >= 0 {
		return r[i]
	}
	return constants[^i]
}

// execute runs Lua functions until only depth frames are left, or the coroutine yields.
func (th *Thread) execute(depth int) {
	for {
		in := th.runSimple()
		fr := th.frame()
		a := fr.base + int(in.A)
		switch in.Op {
		case OpCall, OpTailCall:
			if in.B != All {
				th.top = a + 1 + int(in.B)
			}
			if in.Op == OpTailCall {
				if !th.stack[a].is(KindFunction) {
					th.insertCallHandler(a)
				}
				if th.stack[a].IsLuaFunction() {
					th.replaceFrame(a)
					continue
				}
			}
			if th.begin(a, int(in.C)) {
				continue
			}
			if th.status == Suspended {
				return
			}
			if in.C != All {
				th.restoreTop()
			}
		case OpReturn:
			n, want := int(in.B), fr.want
			if n == All {
				n = th.top - a
			}
			th.closeUpvalues(fr.base)
			if th.finish(a, n); len(th.frames) == depth {
				return
			}
			if want != All {
				th.restoreTop()
			}
		default:
			th.operate(in)
		}
	}
}

// runSimple runs instructions of the innermost function as long as they cannot fail, allocate or
// call, so that the stack and the frame stay where they are. It returns the first other instruction.
//
// Each case either continues the loop, or leaves the instruction undone.
func (th *Thread) runSimple() Instruction {
	fr := th.frame()
	fn := fr.fn
	code, k, r, pc := fn.proto.Code, fn.proto.Constants, th.stack[fr.base:], fr.pc
	for {
		in := &code[pc]
		pc++
		switch in.Op {
		case OpMove:
			r[in.A] = operand(r, k, in.B)
			continue
		case OpNil:
			clear(r[in.A:][:in.B])
			continue
		case OpGetUpvalue:
			r[in.A] = *fn.upvalues[in.B].value
			continue
		case OpSetUpvalue:
			*fn.upvalues[in.B].value = operand(r, k, in.C)
			continue
		case OpGetGlobal:
			if v := fn.chunk.globals.Get(k[^in.B]); !v.IsNil() {
				r[in.A] = v
				continue
			}
		case OpGetIndex:
			if t, key := r[in.B], operand(r, k, in.C); t.is(KindTable) && !isLong(key) {
				if v := t.table().Get(key); !v.IsNil() || t.table().meta == nil {
					r[in.A] = v
					continue
				}
			}
		case OpSetIndex:
			if t, key := r[in.A], operand(r, k, in.B); t.is(KindTable) && !t.ref.frozen && !isLong(key) {
				if p := t.table().find(key); p != nil && (!p.IsNil() || t.table().meta == nil) {
					*p = operand(r, k, in.C)
					continue
				}
			}
		case OpAdd:
			if x, y := operand(r, k, in.B), operand(r, k, in.C); x.isNumber() && y.isNumber() {
				r[in.A] = Number(x.n + y.n)
				continue
			}
		case OpSubtract:
			if x, y := operand(r, k, in.B), operand(r, k, in.C); x.isNumber() && y.isNumber() {
				r[in.A] = Number(x.n - y.n)
				continue
			}
		case OpMultiply:
			if x, y := operand(r, k, in.B), operand(r, k, in.C); x.isNumber() && y.isNumber() {
				r[in.A] = Number(x.n * y.n)
				continue
			}
		case OpDivide:
			if x, y := operand(r, k, in.B), operand(r, k, in.C); x.isNumber() && y.isNumber() {
				r[in.A] = Number(x.n / y.n)
				continue
			}
		case OpModulo:
			if x, y := operand(r, k, in.B), operand(r, k, in.C); x.isNumber() && y.isNumber() {
				r[in.A] = Number(number.Modulo(x.n, y.n))
				continue
			}
		case OpNot:
			r[in.A] = Bool(!operand(r, k, in.B).IsTrue())
			continue
		case OpLength:
			if x := operand(r, k, in.B); x.is(KindTable) {
				r[in.A] = Int(x.table().Len())
				continue
			} else if x.is(KindString) {
				r[in.A] = Int(len(x.str().text))
				continue
			}
		case OpEqual, OpNotEqual:
			if x, y := operand(r, k, in.B), operand(r, k, in.C); !isLong(x) && !(x.is(KindTable) && x.table().meta != nil) {
				r[in.A] = Bool(RawEqual(x, y) == (in.Op == OpEqual))
				continue
			}
		case OpLess:
			if x, y := operand(r, k, in.B), operand(r, k, in.C); x.isNumber() && y.isNumber() {
				r[in.A] = Bool(x.n < y.n)
				continue
			}
		case OpLessOrEqual:
			if x, y := operand(r, k, in.B), operand(r, k, in.C); x.isNumber() && y.isNumber() {
				r[in.A] = Bool(x.n <= y.n)
				continue
			}
		case OpJump:
			th.Work(1)
			pc = int(in.C)
			continue
		case OpJumpIf:
			if r[in.A].IsTrue() {
				pc = int(in.C)
			}
			continue
		case OpJumpUnless:
			if !r[in.A].IsTrue() {
				pc = int(in.C)
			}
			continue
		case OpForLoop:
			loop := r[in.A:][:4]
			limit, step := loop[1].n, loop[2].n
			if i := loop[0].n + step; step > 0 && i <= limit || !(step > 0) && limit <= i {
				loop[0].n, loop[3] = i, Number(i)
				th.Work(1)
				pc = int(in.C)
			}
			continue
		}
		fr.pc = pc
		return *in
	}
}

// isLong reports whether hashing or comparing a value has to be counted as work.
func isLong(v Value) bool { return v.is(KindString) && len(v.str().text) > bytesPerStep }
