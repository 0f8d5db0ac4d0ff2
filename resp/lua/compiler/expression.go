package compiler

import (
	"math/bits"

	"github.com/dynaring/dynaring/resp/lua/syntax"
	"github.com/dynaring/dynaring/resp/lua/vm"
)

var arithmetic = map[syntax.Token]vm.Op{
	'+': vm.OpAdd, '-': vm.OpSubtract, '*': vm.OpMultiply, '/': vm.OpDivide, '%': vm.OpModulo, '^': vm.OpPower,
}

var comparisons = map[syntax.Token]vm.Op{
	syntax.Equal: vm.OpEqual, syntax.NotEqual: vm.OpNotEqual,
	'<': vm.OpLess, syntax.LessOrEqual: vm.OpLessOrEqual,
	'>': vm.OpLess, syntax.GreaterOrEqual: vm.OpLessOrEqual, // with swapped operands
}

var unary = map[syntax.Token]vm.Op{'-': vm.OpNegate, '#': vm.OpLength, syntax.Not: vm.OpNot}

// operand evaluates an expression. It allocates a register unless that is a literal or a local variable.
func (g *generator) operand(e syntax.Expr) operand {
	if e = fold(e); isLiteral(e) {
		return operand{index: g.constant(e)}
	}
	return g.register(e)
}

// register is operand for instructions that cannot take a constant.
func (g *generator) register(e syntax.Expr) operand {
	e = fold(e)
	if v, ok := e.(*syntax.Variable); ok && v.Owner == g.tree {
		return named(v.Register, vm.Local, v.Name)
	}
	return g.push(e)
}

// push evaluates an expression into a new register.
func (g *generator) push(e syntax.Expr) operand {
	g.evaluate(e, g.free)
	return g.result(e, g.reserve(1))
}

// evaluate puts the value of an expression into target: a local variable, or the first free register.
// Only the last instruction writes to a variable, because the expression may read it, or fail.
func (g *generator) evaluate(e syntax.Expr, target int) {
	base := g.free
	switch e := fold(e).(type) {
	case *syntax.Variable:
		if e.Owner == g.tree {
			g.move(target, e.Register)
		} else {
			g.emit(vm.OpGetUpvalue, target, g.upvalue(e), 0)
		}
	case *syntax.Global:
		g.emitOn(e.Line, vm.OpGetGlobal, target, g.constant(syntax.String(e.Name)), 0)
	case syntax.Vararg:
		g.emit(vm.OpVararg, target, 0, 1)
	case *syntax.Function:
		g.closure(e, target)
	case *syntax.Unary:
		o := g.operand(e.Operand)
		g.emitOn(e.Line, unary[e.Op], target, o.index, o.index, o)
	case *syntax.Chain:
		g.chain(e, target)
	case *syntax.Concat:
		operands := make([]operand, len(e.Operands))
		for i, part := range e.Operands {
			operands[i] = g.push(part)
		}
		g.emitOn(e.Line, vm.OpConcat, target, base, g.free-1, operands...)
	case *syntax.Logical:
		g.logical(e)
		g.move(target, base)
	case *syntax.Constructor:
		g.constructor(e)
		g.move(target, base)
	case *syntax.Path:
		g.path(e, target)
	default:
		g.move(target, g.constant(e))
	}
	g.free = base
}

func (g *generator) move(target, from int) {
	if target != from {
		g.emit(vm.OpMove, target, from, 0)
	}
}

func (g *generator) chain(c *syntax.Chain, target int) {
	base := g.free
	// Of the constants 0 and -0, the one that is added first stands for both. Lua 5.1 adds a number on
	// the left of an arithmetic operator after those on its right.
	_, isNumber := c.First.(syntax.Number)
	_, isArithmetic := arithmetic[c.Links[0].Op]
	late := isNumber && isArithmetic
	var left operand
	if !late {
		left = g.operand(c.First)
	}
	for i, link := range c.Links {
		right := g.operand(link.Operand)
		if late && i == 0 {
			left = g.operand(c.First)
		}
		g.free = base
		result := target
		if i < len(c.Links)-1 {
			result = g.reserve(1)
		}
		if op, ok := arithmetic[link.Op]; ok {
			g.emitOn(link.Line, op, result, left.index, right.index, left, right)
		} else {
			if link.Op == '>' || link.Op == syntax.GreaterOrEqual {
				left, right = right, left
			}
			g.emitOn(link.Line, comparisons[link.Op], result, left.index, right.index)
		}
		left = operand{index: result}
	}
}

// jumpOp returns the jump that is taken if a register has a truth value.
func jumpOp(truth bool) vm.Op {
	if truth {
		return vm.OpJumpIf
	}
	return vm.OpJumpUnless
}

// logical pushes the first operand that decides the result.
func (g *generator) logical(l *syntax.Logical) {
	base := g.free
	var end label
	for i, e := range l.Operands {
		g.free, l.Operands[i] = base, fold(e) // for assumedTruth
		if g.push(l.Operands[i]); i < len(l.Operands)-1 {
			g.jump(jumpOp(l.Op == syntax.Or), base, &end)
		}
	}
	g.bind(end)
}

// branch jumps to a label if a condition has a truth value, and goes on otherwise.
func (g *generator) branch(condition syntax.Expr, truth bool, to *label) {
	condition = fold(condition)
	if value, known := truthOf(condition); known {
		if value == truth {
			g.jump(vm.OpJump, 0, to)
		}
		return
	}
	if u, ok := condition.(*syntax.Unary); ok && u.Op == syntax.Not {
		g.branch(u.Operand, !truth, to)
		return
	}
	l, ok := condition.(*syntax.Logical)
	if !ok {
		base := g.free
		g.jump(jumpOp(truth), g.register(condition).index, to)
		g.free = base
		return
	}
	var end label
	deciding, decided := l.Op == syntax.Or, &end
	if deciding == truth {
		decided = to
	}
	last := len(l.Operands) - 1
	for _, e := range l.Operands[:last] {
		g.branch(e, deciding, decided)
	}
	g.branch(l.Operands[last], truth, to)
	g.bind(end)
}

func (g *generator) path(p *syntax.Path, target int) {
	base := g.free
	if p.IsCall() {
		g.call(p, vm.OpCall, 1)
		g.move(target, base)
		return
	}
	object, last := g.prefix(p)
	g.emitOn(last.Line, vm.OpGetIndex, target, object.index, g.operand(last.Key).index, object)
}

// call generates a path that ends with a call. The results begin at the first free register, and are
// not reserved.
func (g *generator) call(p *syntax.Path, op vm.Op, results int) {
	base := g.free
	callee, last := g.prefix(p)
	g.invoke(callee, last, base, op, results)
}

// prefix evaluates a path without its last step, which it returns.
func (g *generator) prefix(p *syntax.Path) (operand, syntax.Step) {
	base, last := g.free, len(p.Steps)-1
	var current operand
	if p.Steps[0].Kind == syntax.Call {
		current = g.push(p.First)
	} else {
		current = g.register(p.First)
	}
	for _, step := range p.Steps[:last] {
		registers := 1
		switch step.Kind {
		case syntax.Index:
			g.emitOn(step.Line, vm.OpGetIndex, base, current.index, g.operand(step.Key).index, current)
		case syntax.Method:
			g.emitOn(step.Line, vm.OpMethod, base, current.index, g.constant(step.Key), current)
			registers = 2
		case syntax.Call:
			g.invoke(current, step, base, vm.OpCall, 1)
		}
		g.free = base
		current = stepResult(step, g.reserve(registers))
	}
	return current, p.Steps[last]
}

// invoke pushes the arguments of the function at base, calls it, and frees the registers from base on.
func (g *generator) invoke(callee operand, step syntax.Step, base int, op vm.Op, results int) {
	args := vm.All
	if !g.pushAll(step.Args) {
		args = g.free - base - 1
	}
	g.emitOn(step.Line, op, base, args, results, callee)
	g.free = base
}

// isOpen reports whether an expression has any number of values at the end of a list.
func isOpen(e syntax.Expr) bool {
	p, isPath := e.(*syntax.Path)
	return isPath && p.IsCall() || e == syntax.Vararg{}
}

// expand puts so many values of an open expression, or All, into the registers from the first free one on.
func (g *generator) expand(e syntax.Expr, values int) {
	if p, ok := e.(*syntax.Path); ok {
		g.call(p, vm.OpCall, values)
		return
	}
	g.emit(vm.OpVararg, g.reserve(1), 0, values)
	g.free--
}

// pushAll pushes all values of a list. If open, the last expression has set the top of the stack.
func (g *generator) pushAll(list []syntax.Expr) (open bool) {
	for i, e := range list {
		if i == len(list)-1 && isOpen(e) {
			g.expand(e, vm.All)
			return true
		}
		g.push(e)
	}
	return false
}

// pushExactly pushes n values of a list. Surplus expressions are evaluated too.
func (g *generator) pushExactly(list []syntax.Expr, n int) {
	end := g.free + n
	for i, e := range list {
		if missing := max(end-g.free, 0); i == len(list)-1 && isOpen(e) {
			g.expand(e, missing)
			g.reserve(missing)
		} else {
			g.push(e)
		}
	}
	if missing := end - g.free; missing > 0 {
		g.emit(vm.OpNil, g.reserve(missing), missing, 0)
	}
	g.free = end
}

// listBatch is how many items of a constructor are stored at once. It decides which value wins
// in {[1] = 'a', 'b'}, so it is the number of Lua 5.1.
const listBatch = 50

// constructor pushes a new table.
func (g *generator) constructor(c *syntax.Constructor) {
	table, creation := g.reserve(1), len(g.proto.Code)
	g.emit(vm.OpTable, table, 0, 0)
	stored, pending, keys := 0, 0, 0
	flush := func(count int) {
		g.emit(vm.OpSetList, table, count, stored)
		stored, pending, g.free = stored+pending, 0, table+1
	}
	for i, f := range c.Fields {
		if pending == listBatch {
			flush(pending)
		}
		switch {
		case f.Key != nil:
			key := g.operand(f.Key)
			g.emitOn(f.Line, vm.OpSetIndex, table, key.index, g.operand(f.Value).index)
			g.free = table + 1 + pending
			keys++
		case i == len(c.Fields)-1 && isOpen(f.Value):
			g.expand(f.Value, vm.All)
			flush(vm.All)
		default:
			g.push(f.Value)
			pending++
		}
	}
	if pending > 0 {
		flush(pending)
	}
	in := &g.proto.Code[creation]
	in.B, in.C = int32(sizeHint(stored)), int32(sizeHint(keys))
}

// sizeHint rounds a size up to four significant bits, as Lua 5.1 does. The layout of a table is
// visible to scripts: see vm.Table.
func sizeHint(n int) int {
	shift := max(bits.Len(uint(n))-4, 0)
	return (n + 1<<shift - 1) >> shift << shift
}
