package number

import "math"

// wide is a double-double number: the unevaluated sum hi + lo, with about 106 bits of precision.
// hi is the sum rounded to a float64. See Dekker, "A floating-point technique for extending the
// available precision" (1971).
type wide struct{ hi, lo float64 }

var one = wide{hi: 1}

// sum returns a + b exactly.
func sum(a, b float64) wide {
	s := a + b
	fromB := s - a
	return wide{s, (a - (s - fromB)) + (b - fromB)}
}

// product returns a * b exactly.
func product(a, b float64) wide {
	p := float64(a * b)
	return wide{p, math.FMA(a, b, -p)}
}

func (a wide) neg() wide { return wide{-a.hi, -a.lo} }

func (a wide) add(b wide) wide {
	high, low := sum(a.hi, b.hi), sum(a.lo, b.lo)
	high = sum(high.hi, high.lo+low.hi)
	return sum(high.hi, high.lo+low.lo)
}

func (a wide) sub(b wide) wide { return a.add(b.neg()) }

func (a wide) mul(b wide) wide {
	p := product(a.hi, b.hi)
	return sum(p.hi, math.FMA(a.hi, b.lo, math.FMA(a.lo, b.hi, p.lo)))
}

func (a wide) div(b wide) wide {
	q := a.hi / b.hi
	return sum(q, a.sub(b.mul(wide{hi: q})).hi/b.hi)
}

func (a wide) sqrt() wide {
	root := math.Sqrt(a.hi)
	return sum(root, a.sub(product(root, root)).hi/(2*root))
}

// series is the coefficients of a power series, the constant first.
type series []wide

func newSeries(terms int, coefficient func(i int) wide) series {
	s := make(series, terms)
	for i := range s {
		s[i] = coefficient(i)
	}
	return s
}

func (s series) at(x wide) (y wide) {
	for i := len(s) - 1; i >= 0; i-- {
		y = y.mul(x).add(s[i])
	}
	return y
}

func inverseFactorial(n int) wide {
	f := one
	for i := 2; i <= n; i++ {
		f = f.div(wide{hi: float64(i)})
	}
	return f
}
