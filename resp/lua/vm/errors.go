package vm

import (
	"errors"
	"fmt"
)

// errRaised is the value of the panic that carries a Lua error. It is seen only if a host has
// run Lua code outside of a protected call.
var errRaised = errors.New("unprotected Lua error")

// Raise raises a Lua error, which may be any value.
func (th *Thread) Raise(problem Value) {
	th.m.raising, th.m.raised = true, problem
	panic(errRaised)
}

// Fail raises an error of a native function. The text begins with the position of the call.
func (th *Thread) Fail(format string, args ...any) {
	th.Raise(th.String(th.Where(1) + fmt.Sprintf(format, args...)))
}

// failHere raises an error of an operation. The text begins with a position if a Lua function is running.
func (th *Thread) failHere(text string) { th.Raise(th.String(th.Where(0) + text)) }

// noRegister stands for an operand that is not in a register, and so has no name.
const noRegister = -1

// failOperand raises the error for an operand of the wrong type.
func (th *Thread) failOperand(action string, v Value, register int) {
	if fr := th.frameAt(0); fr != nil && fr.fn.proto != nil {
		if o, ok := fr.fn.proto.operand(fr.pc-1, register); ok {
			th.failHere(fmt.Sprintf("attempt to %s %s '%s' (a %s value)", action, o.Origin, o.Name, v.Kind()))
		}
	}
	th.failHere(fmt.Sprintf("attempt to %s a %s value", action, v.Kind()))
}

func (th *Thread) failComparison(a, b Value) {
	if a.Kind() == b.Kind() {
		th.failHere(fmt.Sprintf("attempt to compare two %s values", a.Kind()))
	}
	th.failHere(fmt.Sprintf("attempt to compare %s with %s", a.Kind(), b.Kind()))
}

// frameAt returns the call at a level: 0 is the running function, 1 its caller. It returns nil for
// a level that does not exist, or whose frame a tail call has replaced.
func (th *Thread) frameAt(level int) *frame {
	i := len(th.frames) - 1
	for ; i >= 0 && level > 0; i-- {
		level -= 1 + th.frames[i].tailCalls
	}
	if i < 0 || level < 0 {
		return nil
	}
	return &th.frames[i]
}

// Position returns the source and the current line of the call at a level. The line of a native
// function is -1. The source is empty if there is no such call.
func (th *Thread) Position(level int) (source string, line int) {
	fr := th.frameAt(level)
	switch {
	case fr == nil:
		return "", 0
	case fr.fn.proto == nil:
		return "=[C]", -1
	}
	return fr.fn.proto.Source, int(fr.fn.proto.Lines[max(fr.pc-1, 0)])
}

// Where returns Position as the beginning of an error message, or "".
func (th *Thread) Where(level int) string {
	source, line := th.Position(level)
	if line <= 0 {
		return ""
	}
	return fmt.Sprintf("%s:%d: ", ChunkName(source, runtimeNameSize), line)
}

// try calls f, and catches a Lua error. It leaves the frames and the nesting of the failed calls in place.
func (th *Thread) try(f func()) (problem Value, failed bool) {
	m := th.m
	pinned := m.memory.pinned
	defer func() {
		if !m.raising { // any other panic goes on, with its stack
			return
		}
		_ = recover()
		problem, failed = m.raised, true
		m.raising, m.raised, m.memory.pinned = false, Nil, pinned
	}()
	f()
	return Nil, false
}

// ProtectedCall is Call with All results. If the function fails, it and its arguments are removed, and
// the error is returned.
//
// A handler, if there is one, may replace the error. It runs while the failed calls are still on the
// stack, the innermost at level 0. If it fails, it is called again with its own error.
func (th *Thread) ProtectedCall(args int, handler func(problem Value) Value) (problem Value, ok bool) {
	slot, base, depth := th.top-args-1, th.base, len(th.frames)
	machineNesting, threadNesting := th.m.nesting, th.nesting
	problem, failed := th.try(func() { th.Call(args, All) })
	if !failed {
		return Nil, true
	}
	if handler != nil {
		problem = th.handle(problem, handler)
	}
	th.closeUpvalues(slot)
	th.top, th.base, th.frames = slot, base, th.frames[:depth]
	th.m.nesting, th.nesting = machineNesting, threadNesting
	return problem, false
}

// HandlerFailed is the error of a protected call whose handler cannot run to its end.
var HandlerFailed = Constant("error in error handling")

func (th *Thread) handle(problem Value, handler func(Value) Value) Value {
	th.handlers++
	defer func() { th.handlers-- }()
	for th.m.nesting < MaxNesting+handlerNesting { // each failure leaves a level behind
		again, failed := th.try(func() { problem = handler(problem) })
		if !failed {
			return problem
		}
		problem = again
	}
	return HandlerFailed
}
