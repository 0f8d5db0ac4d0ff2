package syntax

// Line is the line that an error of an operation names. As in Lua 5.1, that is mostly the line of the
// last token that was read before the operation was complete.
type Line = int32

// Function is a function literal, or a whole chunk.
type Function struct {
	Params []*Variable
	Vararg bool
	// Arg is the hidden local "arg" of a vararg function. It holds the extra arguments unless the
	// body uses "...".
	Arg        *Variable
	UsesVararg bool
	Upvalues   []*Variable
	Body       []Statement
}

// Variable is a local variable or a parameter.
type Variable struct {
	Name     string
	Owner    *Function
	Register int // its position among the variables of Owner that are in scope
	Used     bool
	Captured bool // by an inner function

	hides *Variable // of the same name, in an outer block
}

// Expr is an expression: one of the types below, a *Variable or a *Function.
type Expr any

type (
	// Nil is the literal nil.
	Nil struct{}
	// Bool is true or false.
	Bool bool
	// Number is a numeric literal.
	Number float64
	// String is a string literal, with its escapes translated.
	String string
	// Vararg is "...".
	Vararg struct{}

	// Global is a name that no local variable has.
	Global struct {
		Name string
		Line Line
	}
	// Paren is an expression in parentheses, which has exactly one value.
	Paren struct{ Inner Expr }
	// Unary is not, # or unary minus.
	Unary struct {
		Op      Token
		Line    Line
		Operand Expr
	}
	// Chain applies arithmetic and comparisons from left to right.
	Chain struct {
		First Expr
		Links []Link
	}
	// Logical is two or more operands joined by "and", or by "or".
	Logical struct {
		Op       Token
		Operands []Expr
	}
	// Concat is two or more operands joined by "..".
	Concat struct {
		Operands []Expr
		Line     Line
	}
	// Path applies indexing and calls from left to right. It has at least one step.
	Path struct {
		First Expr
		Steps []Step
	}
	// Constructor is a table constructor.
	Constructor struct{ Fields []Field }
)

// Link is a binary operator and its right operand.
type Link struct {
	Op      Token
	Line    Line
	Operand Expr
}

// Step is [Key], a call with Args, or the lookup of a method for the call in the next step.
type Step struct {
	Kind StepKind
	Line Line
	Key  Expr
	Args []Expr
}

// StepKind tells steps apart.
type StepKind uint8

// The kinds of steps.
const (
	Index StepKind = iota
	Method
	Call
)

// Field is an entry of a constructor. Key is nil for an item of the list.
type Field struct {
	Key, Value Expr
	Line       Line
}

// IsCall reports whether the path ends with a call.
func (p *Path) IsCall() bool { return p.Steps[len(p.Steps)-1].Kind == Call }

// Statement is one of the types below, or a *Path that ends with a call.
type Statement any

type (
	// Local declares variables.
	Local struct {
		Variables []*Variable
		Values    []Expr
	}
	// Assign is an assignment. Each target is a *Variable, a *Global, or a *Path that ends with an index.
	Assign struct {
		Targets, Values []Expr
		Line            Line
	}
	// Do is a block of its own.
	Do struct{ Body []Statement }
	// If has one clause for "if" and one for each "elseif".
	If struct {
		Clauses []Clause
		Else    []Statement
	}
	// While is a while loop.
	While Clause
	// Repeat is a repeat loop. Its condition sees the variables of the body.
	Repeat Clause
	// NumericFor is "for v = start, limit, step".
	NumericFor struct {
		Variable           *Variable
		Start, Limit, Step Expr
		Body               []Statement
		Line               Line
	}
	// GenericFor is "for variables in values".
	GenericFor struct {
		Variables []*Variable
		Values    []Expr
		Body      []Statement
		Line      Line
	}
	// Return is a return statement.
	Return struct{ Values []Expr }
	// Break leaves the innermost loop.
	Break struct{}
)

// Clause is a block with a condition.
type Clause struct {
	Condition Expr
	Body      []Statement
}

// LoopRegisters is how many hidden variables a for loop has before its own.
const LoopRegisters = 3
