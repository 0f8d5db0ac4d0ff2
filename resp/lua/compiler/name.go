package compiler

import (
	"strings"

	"github.com/dynaring/dynaring/resp/lua/syntax"
	"github.com/dynaring/dynaring/resp/lua/vm"
)

// operand is a register or a constant, and the variable that an error about its value names.
type operand struct {
	index  int
	named  bool
	origin vm.Origin
	name   string
}

func named(register int, origin vm.Origin, name string) operand {
	return operand{register, true, origin, name}
}

// result returns the operand that an expression leaves in a register.
func (g *generator) result(e syntax.Expr, register int) operand {
	switch e := fold(e).(type) {
	case *syntax.Variable:
		if e.Owner == g.tree {
			return named(register, vm.Local, e.Name)
		}
		return named(register, vm.Upvalue, e.Name)
	case *syntax.Global:
		return named(register, vm.Global, e.Name)
	case *syntax.Path:
		return stepResult(e.Steps[len(e.Steps)-1], register)
	case *syntax.Logical:
		if !decidedEarly(e) {
			return g.result(e.Operands[len(e.Operands)-1], register)
		}
	}
	return operand{index: register}
}

// stepResult is result for a step of a path.
func stepResult(step syntax.Step, register int) operand {
	if step.Kind == syntax.Call {
		return operand{index: register}
	}
	name := "?"
	if key, ok := fold(step.Key).(syntax.String); ok {
		name, _, _ = strings.Cut(string(key), "\x00")
	}
	if step.Kind == syntax.Method {
		return named(register, vm.Method, name)
	}
	return named(register, vm.Field, name)
}

// decidedEarly reports whether an operand before the last gives the result, if every test that can
// skip code does so. Lua 5.1 finds names on that assumption: it blames y in "c and x or y", and nothing
// in "x or y".
func decidedEarly(l *syntax.Logical) bool {
	deciding := l.Op == syntax.Or
	for _, e := range l.Operands[:len(l.Operands)-1] {
		if assumedTruth(e, deciding) == deciding {
			return true
		}
	}
	return false
}

// assumedTruth evaluates a folded condition on that assumption. Its own test skips code if it has the value skipsOn.
func assumedTruth(e syntax.Expr, skipsOn bool) bool {
	switch e := e.(type) {
	case *syntax.Unary:
		if e.Op == syntax.Not {
			return !assumedTruth(e.Operand, !skipsOn)
		}
	case *syntax.Logical:
		if decidedEarly(e) {
			return e.Op == syntax.Or
		}
		return assumedTruth(e.Operands[len(e.Operands)-1], skipsOn)
	default:
		if truth, known := truthOf(e); known {
			return truth
		}
	}
	return skipsOn
}
