package compiler

import (
	"fmt"
	"slices"

	"github.com/dynaring/dynaring/resp/lua/syntax"
	"github.com/dynaring/dynaring/resp/lua/vm"
)

// maxRegisters is the limit of Lua 5.1 for one function.
const maxRegisters = 250

// What the code takes while it is generated, in bytes, with the slack of growing slices and maps.
const (
	instructionSize = 48
	constantSize    = 128
	functionSize    = 512
)

// Compile returns the main function of a chunk. source is the name of the chunk, as vm.ChunkName
// expects it. The function refers to parts of text.
//
// Compiling is work of th: it ends when the script is canceled or out of memory.
func Compile(th *vm.Thread, text, source string) (*vm.Proto, error) {
	c := &compiler{th: th, source: source}
	defer func() { th.Unpin(c.pinned) }()
	c.charge(len(text))
	p, err := c.compile(text)
	if err != nil {
		return nil, fmt.Errorf("%s:%w", vm.ChunkName(source, vm.SyntaxNameSize), err)
	}
	return p, nil
}

// compiler is what the functions of a chunk share.
type compiler struct {
	th     *vm.Thread
	source string
	pinned int
	err    error // set before the panic that ends compiling
}

func (c *compiler) charge(bytes int) {
	c.th.Work(1)
	c.th.Pin(bytes)
	c.pinned += bytes
}

func (c *compiler) compile(text string) (p *vm.Proto, err error) {
	chunk, err := syntax.Parse(text, c.charge)
	if err != nil {
		return nil, err
	}
	defer func() {
		if c.err != nil {
			_ = recover()
			err = c.err
		}
	}()
	return c.function(chunk, 1), nil
}

// generator generates the code of one function.
type generator struct {
	*compiler
	tree      *syntax.Function
	proto     *vm.Proto
	constants map[syntax.Expr]int32 // by literal; as in Lua 5.1, 0 and -0 are the same one
	locals    []*syntax.Variable    // in scope
	free      int                   // the first register that is not in use
	line      syntax.Line           // of the next instruction
	loop      *loop                 // the innermost one
}

func (c *compiler) function(tree *syntax.Function, line syntax.Line) *vm.Proto {
	c.charge(functionSize)
	p := &vm.Proto{Source: c.source, Params: len(tree.Params), Vararg: tree.Vararg}
	g := &generator{compiler: c, tree: tree, proto: p, constants: map[syntax.Expr]int32{}, line: line}
	g.reserve(len(tree.Params))
	g.locals = slices.Clone(tree.Params)
	if arg := tree.Arg; arg != nil {
		g.reserve(1)
		if g.locals = append(g.locals, arg); arg.Used && !tree.UsesVararg {
			g.emit(vm.OpVarargTable, arg.Register, 0, 0)
		} else {
			g.emit(vm.OpNil, arg.Register, 1, 0)
		}
	}
	g.statements(tree.Body)
	g.emit(vm.OpReturn, 0, 0, 0)
	return p
}

// closure generates a nested function, and the instruction that instantiates it.
func (g *generator) closure(tree *syntax.Function, target int) {
	child := g.function(tree, g.line)
	for _, v := range tree.Upvalues {
		if v.Owner == g.tree {
			child.Captures = append(child.Captures, vm.Capture{Register: true, Index: uint8(v.Register)})
		} else {
			child.Captures = append(child.Captures, vm.Capture{Index: uint8(g.upvalue(v))})
		}
	}
	g.proto.Children = append(g.proto.Children, child)
	g.emit(vm.OpClosure, target, len(g.proto.Children)-1, 0)
}

func (g *generator) upvalue(v *syntax.Variable) int { return slices.Index(g.tree.Upvalues, v) }

func (g *generator) emit(op vm.Op, a, b, c int) {
	g.charge(instructionSize)
	g.proto.Code = append(g.proto.Code, vm.Instruction{Op: op, A: uint8(a), B: int32(b), C: int32(c)})
	g.proto.Lines = append(g.proto.Lines, g.line)
}

// emitOn is emit for an instruction that can fail: it records the line, and the names of the operands.
func (g *generator) emitOn(line syntax.Line, op vm.Op, a, b, c int, operands ...operand) {
	for _, o := range operands {
		if o.named {
			g.proto.Operands = append(g.proto.Operands,
				vm.Operand{PC: int32(len(g.proto.Code)), Register: uint8(o.index), Origin: o.origin, Name: o.name})
		}
	}
	g.line = line
	g.emit(op, a, b, c)
}

// reserve allocates registers, and returns the first.
func (g *generator) reserve(n int) int {
	first := g.free
	if g.free += n; g.free > maxRegisters {
		g.err = &syntax.Error{Line: g.line, Message: "function or expression too complex"}
		panic(g.err)
	}
	g.proto.Registers = max(g.proto.Registers, g.free)
	return first
}

// constant returns the operand index of a literal.
func (g *generator) constant(literal syntax.Expr) int {
	i, ok := g.constants[literal]
	if !ok {
		g.charge(constantSize)
		var v vm.Value
		switch literal := literal.(type) {
		case syntax.Bool:
			v = vm.Bool(bool(literal))
		case syntax.Number:
			v = vm.Number(float64(literal))
		case syntax.String:
			v = vm.Literal(string(literal))
		}
		i = int32(len(g.proto.Constants))
		g.constants[literal] = i
		g.proto.Constants = append(g.proto.Constants, v)
	}
	return int(^i)
}

// label is the target of forward jumps. It lists those that wait for its address.
type label []int

func (g *generator) jump(op vm.Op, register int, to *label) {
	*to = append(*to, len(g.proto.Code))
	g.emit(op, register, 0, 0)
}

// bind makes the next instruction the target of a label.
func (g *generator) bind(l label) {
	for _, pc := range l {
		g.proto.Code[pc].C = int32(len(g.proto.Code))
	}
}
