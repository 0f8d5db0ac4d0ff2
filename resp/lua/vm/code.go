package vm

import (
	"cmp"
	"slices"
	"strings"
	"unsafe"
)

// Op is the operation of an instruction.
type Op uint8

// The operations. R[x] is a register. V[x] is R[x] if x >= 0, else the constant ^x.
// A count of All means "up to the top of the stack", which the instruction before has set.
const (
	OpMove        Op = iota // R[A] = V[B]
	OpNil                   // B registers from R[A] on = nil
	OpGetUpvalue            // R[A] = upvalue B
	OpSetUpvalue            // upvalue B = V[C]
	OpGetGlobal             // R[A] = globals[V[B]]
	OpSetGlobal             // globals[V[B]] = V[C]
	OpGetIndex              // R[A] = R[B][V[C]]
	OpSetIndex              // R[A][V[B]] = V[C]
	OpMethod                // R[A], R[A+1] = R[B][V[C]], R[B]
	OpTable                 // R[A] = a table with room for B elements and C other keys
	OpSetList               // R[A][C+i] = R[A+i] for i from 1 to B
	OpAdd                   // R[A] = V[B] + V[C]
	OpSubtract              // R[A] = V[B] - V[C]
	OpMultiply              // R[A] = V[B] * V[C]
	OpDivide                // R[A] = V[B] / V[C]
	OpModulo                // R[A] = V[B] % V[C]
	OpPower                 // R[A] = V[B] ^ V[C]
	OpNegate                // R[A] = -V[B]; C is B
	OpNot                   // R[A] = not V[B]
	OpLength                // R[A] = #V[B]
	OpConcat                // R[A] = R[B] .. … .. R[C]
	OpEqual                 // R[A] = V[B] == V[C]
	OpNotEqual              // R[A] = V[B] ~= V[C]
	OpLess                  // R[A] = V[B] < V[C]
	OpLessOrEqual           // R[A] = V[B] <= V[C]
	OpJump                  // go to C
	OpJumpIf                // if R[A], go forward to C
	OpJumpUnless            // if not R[A], go forward to C
	OpForPrepare            // check counter R[A], limit R[A+1] and step R[A+2]; go to the OpForLoop at C
	OpForLoop               // step R[A]; within the limit, R[A+3] = R[A] and go to C
	OpIterate               // B registers from R[A+3] on = R[A](R[A+1], R[A+2]); unless nil, go to C
	OpCall                  // C registers from R[A] on = R[A](B arguments from R[A+1] on)
	OpTailCall              // OpCall that reuses the frame for a Lua function; an OpReturn follows
	OpReturn                // return B registers from R[A] on
	OpVararg                // C registers from R[A] on = ...
	OpVarargTable           // R[A] = {n = select('#', ...), ...}
	OpClosure               // R[A] = a closure of child B
	OpClose                 // close the upvalues from R[A] on
)

// All is a number of arguments or results that is known only at run time.
const All = -1

// Instruction is an operation with its operands.
type Instruction struct {
	Op   Op
	A    uint8
	B, C int32
}

// Proto is a compiled function. It does not change while it runs.
type Proto struct {
	Code      []Instruction
	Constants []Value
	Children  []*Proto
	Captures  []Capture // one for each upvalue
	Params    int
	Registers int
	Vararg    bool

	// For error messages:
	Source   string    // the name of the chunk, such as @user_script
	Lines    []int32   // of each instruction
	Operands []Operand // ordered by PC
}

// Capture says where a closure gets an upvalue from: a register or an upvalue of the enclosing function.
type Capture struct {
	Register bool
	Index    uint8
}

// Operand names the variable that an instruction finds in a register.
type Operand struct {
	PC       int32
	Register uint8
	Origin   Origin
	Name     string
}

// Origin is a kind of variable.
type Origin uint8

// The kinds of variables that error messages tell apart.
const (
	Local Origin = iota
	Upvalue
	Global
	Field
	Method
)

func (o Origin) String() string {
	return [...]string{"local", "upvalue", "global", "field", "method"}[o]
}

func (p *Proto) operand(pc, register int) (Operand, bool) {
	i, _ := slices.BinarySearchFunc(p.Operands, pc, func(o Operand, pc int) int { return cmp.Compare(int(o.PC), pc) })
	for ; i < len(p.Operands) && int(p.Operands[i].PC) == pc; i++ {
		if int(p.Operands[i].Register) == register {
			return p.Operands[i], true
		}
	}
	return Operand{}, false
}

// Share makes a prototype safe for concurrent use by many machines.
func (p *Proto) Share() {
	for _, c := range p.Constants {
		if c.is(KindString) {
			c.str().freeze()
		}
	}
	for _, child := range p.Children {
		child.Share()
	}
}

// Size returns the bytes that a prototype and its children hold, apart from the text of the chunk.
func (p *Proto) Size() int {
	size := int(unsafe.Sizeof(*p)) + sizeOf(p.Code) + sizeOf(p.Constants) + sizeOf(p.Children) +
		sizeOf(p.Captures) + sizeOf(p.Lines) + sizeOf(p.Operands)
	for _, c := range p.Constants {
		if s, ok := c.AsString(); ok {
			size += stringSize + len(s)
		}
	}
	for _, child := range p.Children {
		size += child.Size()
	}
	return size
}

func sizeOf[E any](s []E) int {
	var element E
	return cap(s) * int(unsafe.Sizeof(element))
}

// How long the name of a chunk may be in an error message, with C's terminating zero.
const (
	runtimeNameSize = 60
	SyntaxNameSize  = 80
)

// ChunkName returns what error messages call a chunk, in fewer than size bytes. The source is
// "=name", "@file", or else the text of the chunk.
func ChunkName(source string, size int) string {
	source, _, _ = strings.Cut(source, "\x00")
	if name, ok := strings.CutPrefix(source, "="); ok {
		return name[:min(len(name), size-1)]
	}
	if file, ok := strings.CutPrefix(source, "@"); ok {
		if room := size - 8; len(file) > room {
			return "..." + file[len(file)-room:]
		}
		return file
	}
	shown := source[:min(len(source), size-17)]
	if end := strings.IndexAny(shown, "\r\n"); end >= 0 {
		shown = shown[:end]
	}
	if len(shown) < len(source) {
		shown += "..."
	}
	return `[string "` + shown + `"]`
}
