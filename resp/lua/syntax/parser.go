package syntax

import (
	"fmt"
	"slices"
)

// The limits of Lua 5.1.
const (
	maxLevels   = 200 // blocks and expressions inside each other
	maxLocals   = 200 // in scope in one function
	maxUpvalues = 60  // of one function
)

// tokenSize is about how many bytes of the tree a token makes.
const tokenSize = 48

// parser is a recursive descent parser. It reports the first error by a panic, which Parse recovers.
type parser struct {
	lexer
	charge   func(bytes int)
	token    lexeme
	ahead    lexeme // valid if hasAhead
	hasAhead bool
	lastLine Line // where the token before the current one has ended
	levels   int
	scope    *scope
	visible  map[string]*Variable // the innermost variable of each name
}

// scope is the state of a function that is being parsed.
type scope struct {
	*Function
	outer  *scope
	line   Line        // of the definition; 0 for the chunk
	locals []*Variable // in scope, by register
	loops  int
}

// Parse parses a chunk. It calls charge with the bytes that the tree is about to take; charge may
// panic to stop the parser. The error is an *Error.
func Parse(text string, charge func(bytes int)) (chunk *Function, err error) {
	p := &parser{lexer: lexer{text: text, line: 1}, charge: charge, visible: map[string]*Variable{}}
	defer func() {
		if p.err != nil {
			_ = recover()
			chunk, err = nil, p.err
		}
	}()
	chunk = &Function{Vararg: true}
	p.scope = &scope{Function: chunk}
	p.next()
	chunk.Body = p.statements()
	p.check(tokenEOF)
	return chunk, nil
}

func (p *parser) next() {
	p.lastLine = p.line
	if p.hasAhead {
		p.token, p.hasAhead = p.ahead, false
	} else {
		p.token = p.scan()
	}
	if p.token.kind != ',' {
		p.charge(tokenSize + len(p.token.text))
	}
}

func (p *parser) lookAhead() Token {
	p.ahead, p.hasAhead = p.scan(), true
	return p.ahead.kind
}

func (p *parser) syntaxError(message string) { p.failNear(message, p.token.String()) }

func (p *parser) accept(t Token) bool {
	if p.token.kind != t {
		return false
	}
	p.next()
	return true
}

func (p *parser) check(t Token) {
	if p.token.kind != t {
		p.syntaxError(fmt.Sprintf("'%s' expected", t))
	}
}

func (p *parser) expect(t Token) {
	p.check(t)
	p.next()
}

// expectClosing is expect for a token that closes one which was opened on a line.
func (p *parser) expectClosing(closing, opening Token, line Line) {
	if p.token.kind != closing && line != p.line {
		p.syntaxError(fmt.Sprintf("'%s' expected (to close '%s' at line %d)", closing, opening, line))
	}
	p.expect(closing)
}

func (p *parser) name() string {
	name := p.token.text
	p.expect(tokenName)
	return name
}

func (p *parser) descend() {
	if p.levels++; p.levels > maxLevels {
		p.fail("chunk has too many syntax levels")
	}
}

func (p *parser) ascend() { p.levels-- }

func (p *parser) checkLimit(s *scope, n, limit int, what string) {
	switch {
	case n <= limit:
	case s.outer == nil:
		p.fail(fmt.Sprintf("main function has more than %d %s", limit, what))
	default:
		p.fail(fmt.Sprintf("function at line %d has more than %d %s", s.line, limit, what))
	}
}

// declare returns a variable that comes into scope after so many others that are not in scope yet.
func (p *parser) declare(name string, pending int) *Variable {
	register := len(p.scope.locals) + pending
	p.checkLimit(p.scope, register+1, maxLocals, "local variables")
	return &Variable{Name: name, Owner: p.scope.Function, Register: register}
}

// activate brings variables into scope.
func (p *parser) activate(variables ...*Variable) {
	for _, v := range variables {
		v.hides, p.visible[v.Name] = p.visible[v.Name], v
	}
	p.scope.locals = append(p.scope.locals, variables...)
}

// deactivate ends the scope of all but the first n variables of the function.
func (p *parser) deactivate(n int) {
	for _, v := range slices.Backward(p.scope.locals[n:]) {
		p.visible[v.Name] = v.hides
	}
	p.scope.locals = p.scope.locals[:n]
}

func (p *parser) variable() Expr {
	name := p.name()
	v := p.visible[name]
	if v == nil {
		return &Global{Name: name, Line: p.lastLine}
	}
	v.Used = true
	p.capture(p.scope, v)
	return v
}

// capture makes a variable an upvalue of all functions between its owner and a scope.
func (p *parser) capture(s *scope, v *Variable) {
	if s.Function == v.Owner || slices.Contains(s.Upvalues, v) {
		return
	}
	p.capture(s.outer, v)
	v.Captured = true
	s.Upvalues = append(s.Upvalues, v)
	p.checkLimit(s, len(s.Upvalues), maxUpvalues, "upvalues")
}

// function parses the parameters and the body of a function that is defined on a line.
func (p *parser) function(isMethod bool, line Line) *Function {
	f := new(Function)
	p.scope = &scope{Function: f, outer: p.scope, line: line}
	p.expect('(')
	if isMethod {
		f.Params = append(f.Params, p.declare("self", 0))
	}
	for more := p.token.kind != ')'; more; more = !f.Vararg && p.accept(',') {
		switch {
		case p.token.kind == tokenName:
			f.Params = append(f.Params, p.declare(p.name(), len(f.Params)))
		case p.accept(tokenDots):
			f.Vararg, f.Arg = true, p.declare("arg", len(f.Params))
		default:
			p.syntaxError("<name> or '...' expected")
		}
	}
	if p.activate(f.Params...); f.Vararg {
		p.activate(f.Arg)
	}
	p.expect(')')
	f.Body = p.statements()
	p.expectClosing(tokenEnd, tokenFunction, line)
	p.deactivate(0)
	p.scope = p.scope.outer
	return f
}
