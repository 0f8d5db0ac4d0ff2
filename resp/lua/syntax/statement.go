package syntax

func (p *parser) atBlockEnd() bool {
	switch p.token.kind {
	case tokenElse, tokenElseif, tokenEnd, tokenUntil, tokenEOF:
		return true
	}
	return false
}

// statements parses up to the end of a block, and leaves the variables of the block in scope.
func (p *parser) statements() (list []Statement) {
	p.descend()
	for last := false; !last && !p.atBlockEnd(); p.accept(';') {
		last = p.token.kind == tokenReturn || p.token.kind == tokenBreak
		list = p.statement(list)
	}
	p.ascend()
	return list
}

// block parses a block in whose scope some variables are.
func (p *parser) block(variables ...*Variable) []Statement {
	outer := len(p.scope.locals)
	p.activate(variables...)
	list := p.statements()
	p.deactivate(outer)
	return list
}

func (p *parser) loopBody(variables ...*Variable) []Statement {
	p.scope.loops++
	list := p.block(variables...)
	p.scope.loops--
	return list
}

// statement parses a statement, and appends it to a list.
func (p *parser) statement(list []Statement) []Statement {
	line := p.line
	switch {
	case p.accept(tokenIf):
		return append(list, p.ifStatement(line))
	case p.accept(tokenWhile):
		s := &While{Condition: p.expr()}
		p.expect(tokenDo)
		s.Body = p.loopBody()
		p.expectClosing(tokenEnd, tokenWhile, line)
		return append(list, s)
	case p.accept(tokenDo):
		s := &Do{p.block()}
		p.expectClosing(tokenEnd, tokenDo, line)
		return append(list, s)
	case p.accept(tokenFor):
		return append(list, p.forStatement(line))
	case p.accept(tokenRepeat):
		return append(list, p.repeatStatement(line))
	case p.accept(tokenFunction):
		return append(list, p.functionStatement(line))
	case p.accept(tokenLocal):
		if p.accept(tokenFunction) {
			return p.localFunction(list)
		}
		return append(list, p.localStatement())
	case p.accept(tokenReturn):
		if p.atBlockEnd() || p.token.kind == ';' {
			return append(list, &Return{})
		}
		return append(list, &Return{p.exprList()})
	case p.accept(tokenBreak):
		if p.scope.loops == 0 {
			p.syntaxError("no loop to break")
		}
		return append(list, Break{})
	}
	e := p.path()
	if path, ok := e.(*Path); ok && path.IsCall() {
		return append(list, path)
	}
	return append(list, p.assignment(e))
}

func (p *parser) ifStatement(line Line) *If {
	s := new(If)
	for more := true; more; more = p.accept(tokenElseif) {
		condition := p.expr()
		p.expect(tokenThen)
		s.Clauses = append(s.Clauses, Clause{condition, p.block()})
	}
	if p.accept(tokenElse) {
		s.Else = p.block()
	}
	p.expectClosing(tokenEnd, tokenIf, line)
	return s
}

func (p *parser) repeatStatement(line Line) *Repeat {
	outer := len(p.scope.locals)
	p.scope.loops++
	s := &Repeat{Body: p.statements()}
	p.scope.loops--
	p.expectClosing(tokenUntil, tokenRepeat, line)
	s.Condition = p.expr()
	p.deactivate(outer)
	return s
}

func (p *parser) forStatement(line Line) (s Statement) {
	variables := make([]*Variable, 0, LoopRegisters+2)
	for i := range LoopRegisters {
		variables = append(variables, p.declare("(for state)", i))
	}
	variables = append(variables, p.declare(p.name(), LoopRegisters))
	switch p.token.kind {
	case '=':
		s = p.numericFor(variables)
	case ',', tokenIn:
		s = p.genericFor(variables)
	default:
		p.syntaxError("'=' or 'in' expected")
	}
	p.expectClosing(tokenEnd, tokenFor, line)
	return s
}

func (p *parser) numericFor(variables []*Variable) *NumericFor {
	p.expect('=')
	s := &NumericFor{Variable: variables[LoopRegisters], Start: p.expr(), Step: Number(1)}
	p.expect(',')
	if s.Limit = p.expr(); p.accept(',') {
		s.Step = p.expr()
	}
	p.expect(tokenDo)
	s.Line = p.lastLine
	s.Body = p.loopBody(variables...)
	return s
}

func (p *parser) genericFor(variables []*Variable) *GenericFor {
	for p.accept(',') {
		variables = append(variables, p.declare(p.name(), len(variables)))
	}
	p.expect(tokenIn)
	s := &GenericFor{Variables: variables[LoopRegisters:], Line: p.line}
	s.Values = p.exprList()
	p.expect(tokenDo)
	s.Body = p.loopBody(variables...)
	return s
}

// functionStatement parses "function a.b:c() … end" as an assignment.
func (p *parser) functionStatement(line Line) *Assign {
	target, isMethod := p.variable(), false
	for !isMethod && (p.token.kind == '.' || p.token.kind == ':') {
		isMethod = p.token.kind == ':'
		p.next()
		key := String(p.name())
		target = extend(target, Step{Kind: Index, Key: key, Line: p.lastLine})
	}
	return &Assign{Targets: []Expr{target}, Values: []Expr{p.function(isMethod, line)}, Line: line}
}

// localFunction parses "local function f" as "local f; f = function", so that the body sees f.
func (p *parser) localFunction(list []Statement) []Statement {
	v := p.declare(p.name(), 0)
	p.activate(v)
	f := p.function(false, p.line)
	return append(list, &Local{Variables: []*Variable{v}}, &Assign{Targets: []Expr{v}, Values: []Expr{f}, Line: p.lastLine})
}

func (p *parser) localStatement() *Local {
	s := new(Local)
	for more := true; more; more = p.accept(',') {
		s.Variables = append(s.Variables, p.declare(p.name(), len(s.Variables)))
	}
	if p.accept('=') {
		s.Values = p.exprList()
	}
	p.activate(s.Variables...)
	return s
}

func (p *parser) assignment(target Expr) *Assign {
	s := new(Assign)
	for {
		if !isAssignable(target) {
			p.syntaxError("syntax error")
		}
		if s.Targets = append(s.Targets, target); !p.accept(',') {
			break
		}
		target = p.path()
		p.checkLimit(p.scope, len(s.Targets), maxLevels-p.levels, "variables in assignment")
	}
	p.expect('=')
	s.Values = p.exprList()
	s.Line = p.lastLine
	return s
}

func isAssignable(e Expr) bool {
	switch e := e.(type) {
	case *Variable, *Global:
		return true
	case *Path:
		return !e.IsCall()
	}
	return false
}
