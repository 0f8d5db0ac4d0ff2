package compiler

import (
	"slices"

	"github.com/dynaring/dynaring/resp/lua/syntax"
	"github.com/dynaring/dynaring/resp/lua/vm"
)

// loop is what a break needs to know.
type loop struct {
	scope scope // outside of the body
	exit  label
}

// scope is the state of the variables at the beginning of a block.
type scope struct{ locals, registers int }

func (g *generator) enter() scope { return scope{len(g.locals), g.free} }

// closeUpvalues detaches the closures from the variables that were declared since a scope began.
func (g *generator) closeUpvalues(s scope) {
	if slices.ContainsFunc(g.locals[s.locals:], func(v *syntax.Variable) bool { return v.Captured }) {
		g.emit(vm.OpClose, s.registers, 0, 0)
	}
}

func (g *generator) leave(s scope) {
	g.closeUpvalues(s)
	g.locals, g.free = g.locals[:s.locals], s.registers
}

// block generates statements in the scope of some variables that the caller initializes.
func (g *generator) block(body []syntax.Statement, variables ...*syntax.Variable) {
	s := g.enter()
	g.reserve(len(variables))
	g.locals = append(g.locals, variables...)
	g.statements(body)
	g.leave(s)
}

func (g *generator) statements(list []syntax.Statement) {
	for _, s := range list {
		switch s := s.(type) {
		case *syntax.Local:
			g.pushExactly(s.Values, len(s.Variables))
			g.locals = append(g.locals, s.Variables...)
		case *syntax.Assign:
			g.assign(s)
		case *syntax.Path:
			g.call(s, vm.OpCall, 0)
		case *syntax.Do:
			g.block(s.Body)
		case *syntax.If:
			g.ifStatement(s)
		case *syntax.Return:
			g.returnStatement(s.Values)
		case syntax.Break:
			g.closeUpvalues(g.loop.scope)
			g.jump(vm.OpJump, 0, &g.loop.exit)
		default:
			g.loopStatement(s)
		}
	}
}

func (g *generator) ifStatement(s *syntax.If) {
	var end label
	for i, c := range s.Clauses {
		var next label
		g.branch(c.Condition, false, &next)
		if g.block(c.Body); i < len(s.Clauses)-1 || len(s.Else) > 0 {
			g.jump(vm.OpJump, 0, &end)
		}
		g.bind(next)
	}
	g.block(s.Else)
	g.bind(end)
}

func (g *generator) returnStatement(values []syntax.Expr) {
	base := g.free
	defer func() { g.free = base }()
	if len(values) == 1 {
		if p, ok := values[0].(*syntax.Path); ok && p.IsCall() {
			g.call(p, vm.OpTailCall, vm.All)
			g.emit(vm.OpReturn, base, vm.All, 0)
			return
		}
		if !isOpen(values[0]) {
			g.emit(vm.OpReturn, g.register(values[0]).index, 1, 0)
			return
		}
	}
	count := len(values)
	if g.pushAll(values) {
		count = vm.All
	}
	g.emit(vm.OpReturn, base, count, 0)
}

// loopStatement generates a loop. Each round passes an OpJump, OpForLoop or OpIterate, where the
// machine checks for cancellation.
func (g *generator) loopStatement(s syntax.Statement) {
	outer, l := g.loop, &loop{scope: g.enter()}
	g.loop = l
	start := len(g.proto.Code)
	switch s := s.(type) {
	case *syntax.While:
		g.branch(s.Condition, false, &l.exit)
		g.block(s.Body)
		g.emit(vm.OpJump, 0, 0, start)
	case *syntax.Repeat:
		var done label
		g.statements(s.Body)
		g.branch(s.Condition, true, &done)
		g.closeUpvalues(l.scope)
		g.emit(vm.OpJump, 0, 0, start)
		g.bind(done)
	case *syntax.NumericFor:
		g.numericFor(s)
	case *syntax.GenericFor:
		g.genericFor(s)
	}
	g.leave(l.scope)
	g.bind(l.exit)
	g.loop = outer
}

func (g *generator) numericFor(s *syntax.NumericFor) {
	base := g.push(s.Start).index
	g.push(s.Limit)
	g.push(s.Step)
	var test label
	g.line = s.Line
	g.jump(vm.OpForPrepare, base, &test)
	body := len(g.proto.Code)
	g.block(s.Body, s.Variable)
	g.bind(test)
	g.emit(vm.OpForLoop, base, 0, body)
}

func (g *generator) genericFor(s *syntax.GenericFor) {
	base := g.free
	g.pushExactly(s.Values, syntax.LoopRegisters)
	var test label
	g.jump(vm.OpJump, 0, &test)
	body := len(g.proto.Code)
	g.block(s.Body, s.Variables...)
	g.bind(test)
	g.reserve(syntax.LoopRegisters) // for the call of the iterator
	g.emitOn(s.Line, vm.OpIterate, base, len(s.Variables), body, named(base, vm.Local, "(for generator)"))
}

// target is the left side of an assignment. For a field, table and key have been evaluated.
type target struct {
	expr       syntax.Expr
	table, key operand
}

func (g *generator) assign(s *syntax.Assign) {
	base := g.free
	targets := g.targets(s.Targets)
	first := g.free
	if last := len(targets) - 1; len(s.Values) == len(targets) { // the last value needs no register
		for _, e := range s.Values[:last] {
			g.push(e)
		}
		if v, ok := targets[last].expr.(*syntax.Variable); ok && v.Owner == g.tree {
			g.evaluate(s.Values[last], v.Register)
		} else {
			g.store(targets[last], g.operand(s.Values[last]).index, s.Line)
		}
		targets = targets[:last]
	} else {
		g.pushExactly(s.Values, len(targets))
	}
	for i, t := range slices.Backward(targets) {
		g.store(t, first+i, s.Line)
	}
	g.free = base
}

func (g *generator) targets(list []syntax.Expr) []target {
	targets := make([]target, len(list))
	for i, e := range list {
		targets[i].expr = e
		switch e := e.(type) {
		case *syntax.Path:
			table, last := g.prefix(e)
			targets[i].table, targets[i].key = table, g.operand(last.Key)
		case *syntax.Variable:
			if e.Owner == g.tree {
				g.preserve(e, targets[:i])
			}
		}
	}
	return targets
}

// preserve copies a variable that is assigned before other targets use it, as i in "t[i], i = 1, 2".
func (g *generator) preserve(v *syntax.Variable, targets []target) {
	copied := -1
	for i := range targets {
		if _, isField := targets[i].expr.(*syntax.Path); !isField {
			continue
		}
		for _, o := range []*operand{&targets[i].table, &targets[i].key} {
			if o.index == v.Register {
				if copied < 0 {
					copied = g.push(v).index
				}
				o.index = copied
			}
		}
	}
}

func (g *generator) store(t target, value int, line syntax.Line) {
	switch e := t.expr.(type) {
	case *syntax.Variable:
		if e.Owner == g.tree {
			g.move(e.Register, value)
		} else {
			g.emit(vm.OpSetUpvalue, 0, g.upvalue(e), value)
		}
	case *syntax.Global:
		g.emitOn(line, vm.OpSetGlobal, 0, g.constant(syntax.String(e.Name)), value)
	default:
		g.emitOn(line, vm.OpSetIndex, t.table.index, t.key.index, value, t.table)
	}
}
