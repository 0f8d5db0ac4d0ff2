package syntax

// Precedences. An operator takes as its right operand everything that binds tighter than its right
// precedence, which is lower than the left one for the right-associative operators.
const unaryPrecedence = 8

func precedence(op Token) (left, right int) {
	switch op {
	case Or:
		return 1, 1
	case And:
		return 2, 2
	case '<', '>', LessOrEqual, GreaterOrEqual, Equal, NotEqual:
		return 3, 3
	case tokenConcat:
		return 5, 4
	case '+', '-':
		return 6, 6
	case '*', '/', '%':
		return 7, 7
	case '^':
		return 10, 9
	}
	return 0, 0
}

func (p *parser) expr() Expr { return p.binary(0) }

func (p *parser) exprList() []Expr {
	list := []Expr{p.expr()}
	for p.accept(',') {
		p.settle(list[len(list)-1])
		list = append(list, p.expr())
	}
	return list
}

// settle moves the line of a variable access to the token that was just read. Lua 5.1 compiles the
// access only when it knows what the value is for, and its errors name the line of that moment.
func (p *parser) settle(e Expr) {
	switch e := e.(type) {
	case *Global:
		e.Line = p.lastLine
	case *Path:
		if !e.IsCall() {
			e.Steps[len(e.Steps)-1].Line = p.lastLine
		}
	}
}

// binary parses an expression whose operators bind tighter than a precedence.
func (p *parser) binary(above int) (e Expr) {
	p.descend()
	if op := p.token.kind; op == Not || op == '-' || op == '#' {
		p.next()
		operand := p.binary(unaryPrecedence)
		e = &Unary{Op: op, Operand: operand, Line: p.lastLine}
	} else {
		e = p.simple()
	}
	for {
		op := p.token.kind
		left, right := precedence(op)
		if left <= above {
			p.ascend()
			return e
		}
		p.next()
		p.settle(e)
		operand := p.binary(right)
		e = combine(e, op, operand, p.lastLine)
	}
}

// combine returns "left op right". It extends a list where it can, to keep the tree shallow.
func combine(left Expr, op Token, right Expr, line Line) Expr {
	switch op {
	case And, Or:
		if l, ok := left.(*Logical); ok && l.Op == op {
			l.Operands = append(l.Operands, right)
			return l
		}
		return &Logical{Op: op, Operands: []Expr{left, right}}
	case tokenConcat:
		if c, ok := right.(*Concat); ok {
			return &Concat{Operands: append([]Expr{left}, c.Operands...), Line: line}
		}
		return &Concat{Operands: []Expr{left, right}, Line: line}
	}
	c, ok := left.(*Chain)
	if !ok {
		c = &Chain{First: left}
	}
	c.Links = append(c.Links, Link{Op: op, Operand: right, Line: line})
	return c
}

func (p *parser) simple() (e Expr) {
	switch p.token.kind {
	case tokenNumber:
		e = Number(p.token.number)
	case tokenString:
		e = String(p.token.text)
	case tokenNil:
		e = Nil{}
	case tokenTrue, tokenFalse:
		e = Bool(p.token.kind == tokenTrue)
	case tokenDots:
		if !p.scope.Vararg {
			p.syntaxError("cannot use '...' outside a vararg function")
		}
		p.scope.UsesVararg = true
		e = Vararg{}
	case '{':
		return p.constructor()
	case tokenFunction:
		p.next()
		return p.function(false, p.line)
	default:
		return p.path()
	}
	p.next()
	return e
}

// path parses a name or an expression in parentheses, and the indexing and calls that follow it.
func (p *parser) path() Expr {
	e := p.primary()
	for {
		switch p.token.kind {
		case '.':
			p.next()
			key := String(p.name())
			e = extend(e, Step{Kind: Index, Key: key, Line: p.lastLine})
		case '[':
			key := p.bracketed()
			e = extend(e, Step{Kind: Index, Key: key, Line: p.lastLine})
		case ':':
			p.next()
			key := String(p.name())
			p.settle(e)
			e = extend(e, Step{Kind: Method, Key: key, Line: p.lastLine})
			e = extend(e, p.call())
		case '(', '{', tokenString:
			e = extend(e, p.call())
		default:
			return e
		}
	}
}

func extend(e Expr, step Step) *Path {
	path, ok := e.(*Path)
	if !ok {
		path = &Path{First: e}
	}
	path.Steps = append(path.Steps, step)
	return path
}

func (p *parser) primary() Expr {
	if p.token.kind == tokenName {
		return p.variable()
	}
	line := p.line
	if !p.accept('(') {
		p.syntaxError("unexpected symbol")
	}
	inner := p.expr()
	p.expectClosing(')', '(', line)
	p.settle(inner)
	return &Paren{inner}
}

func (p *parser) bracketed() Expr {
	p.expect('[')
	key := p.expr()
	p.expect(']')
	return key
}

func (p *parser) call() Step {
	step := Step{Kind: Call, Line: p.line}
	switch p.token.kind {
	case '{', tokenString:
		step.Args = []Expr{p.simple()}
	case '(':
		if p.line != p.lastLine {
			p.syntaxError("ambiguous syntax (function call x new statement)")
		}
		if p.next(); p.accept(')') {
			break
		}
		step.Args = p.exprList()
		p.expectClosing(')', '(', step.Line)
		p.settle(step.Args[len(step.Args)-1])
	default:
		p.syntaxError("function arguments expected")
	}
	return step
}

func (p *parser) constructor() *Constructor {
	line := p.line
	p.expect('{')
	c := new(Constructor)
	var item Expr // the field before, if it has no key
	for more := true; more && p.token.kind != '}'; more = p.accept(',') || p.accept(';') {
		p.settle(item)
		var f Field
		switch {
		case p.token.kind == '[':
			f.Key = p.bracketed()
		case p.token.kind == tokenName && p.lookAhead() == '=':
			f.Key = String(p.name())
		}
		if item = nil; f.Key == nil {
			f.Value = p.expr()
			item = f.Value
		} else {
			p.expect('=')
			f.Value = p.expr()
		}
		f.Line = p.lastLine
		c.Fields = append(c.Fields, f)
	}
	p.expectClosing('}', '{', line)
	p.settle(item)
	return c
}
