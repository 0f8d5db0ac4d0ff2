package compiler

import (
	"math"

	"github.com/dynaring/dynaring/resp/lua/syntax"
	"github.com/dynaring/dynaring/resp/lua/vm"
)

// fold returns an expression with one value, without the parentheses around it and without the
// operations at its top whose results are known. It rewrites the tree in place, and descends only
// along operands that are constant and into one that is not, so repeated calls stay cheap.
func fold(e syntax.Expr) syntax.Expr {
	switch e := e.(type) {
	case *syntax.Paren:
		return fold(e.Inner)
	case *syntax.Unary:
		e.Operand = fold(e.Operand)
		if n, ok := e.Operand.(syntax.Number); ok && e.Op == '-' {
			return -n
		}
		if truth, known := truthOf(e.Operand); known && e.Op == syntax.Not {
			return syntax.Bool(!truth)
		}
	case *syntax.Chain:
		for e.First = fold(e.First); len(e.Links) > 0; e.Links = e.Links[1:] {
			result, ok := foldLink(e.First, &e.Links[0])
			if !ok {
				return e
			}
			e.First = result
		}
		return e.First
	case *syntax.Logical:
		for { // "true and x" and "false or x" are x
			e.Operands[0] = fold(e.Operands[0])
			if len(e.Operands) == 1 {
				return e.Operands[0]
			}
			if truth, known := truthOf(e.Operands[0]); !known || truth != (e.Op == syntax.And) {
				return e
			}
			e.Operands = e.Operands[1:]
		}
	}
	return e
}

// foldLink calculates with two numbers, unless the result is NaN, which cannot be a constant, or the
// divisor is zero.
func foldLink(left syntax.Expr, link *syntax.Link) (syntax.Number, bool) {
	x, isNumber := left.(syntax.Number)
	op, isArithmetic := arithmetic[link.Op]
	if !isNumber || !isArithmetic {
		return 0, false
	}
	link.Operand = fold(link.Operand)
	y, isNumber := link.Operand.(syntax.Number)
	if !isNumber || y == 0 && (op == vm.OpDivide || op == vm.OpModulo) {
		return 0, false
	}
	result := vm.Calculate(op, float64(x), float64(y))
	return syntax.Number(result), !math.IsNaN(result)
}

// truthOf returns what a condition makes of a literal. known is false for any other expression.
func truthOf(e syntax.Expr) (truth, known bool) {
	switch e := e.(type) {
	case syntax.Nil:
		return false, true
	case syntax.Bool:
		return bool(e), true
	case syntax.Number, syntax.String:
		return true, true
	}
	return false, false
}

func isLiteral(e syntax.Expr) bool {
	_, known := truthOf(e)
	return known
}
