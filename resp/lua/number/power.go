package number

import "math"

// C's NaNs. Scripts see their sign when they print them, and their lowest bits in the bit library, where
// those of math.NaN differ.
var (
	nan     = math.Float64frombits(0x7ff8 << 48)
	invalid = math.Copysign(nan, -1) // the result of an invalid operation on x86, such as 0/0
)

const ln2High = 0x1.62e42fefa39efp-1

var (
	ln2 = wide{ln2High, math.Ln2 - ln2High}

	// Both series have an error below 2^-85 for the reduced arguments.
	expSeries   = newSeries(20, inverseFactorial)
	atanhSeries = newSeries(17, func(i int) wide { return one.div(wide{hi: float64(2*i + 1)}) })
)

func isFinite(x float64) bool { return math.Abs(x) <= math.MaxFloat64 }

// Modulo is Lua's operator %. Unlike Fmod it is not exact, and scripts' hash functions depend on its errors.
func Modulo(a, b float64) float64 { return a - float64(math.Floor(a/b)*b) }

// Fmod is C's fmod.
func Fmod(a, b float64) float64 {
	switch {
	case math.IsNaN(a):
		return a
	case math.IsNaN(b):
		return b
	case b == 0 || !isFinite(a):
		return invalid
	}
	return math.Mod(a, b)
}

// Sqrt is C's sqrt.
func Sqrt(x float64) float64 {
	if x < 0 {
		return invalid
	}
	return math.Sqrt(x)
}

// Exp is C's exp.
func Exp(x float64) float64 {
	if math.IsNaN(x) {
		return x
	}
	return exp(wide{hi: x})
}

// exp uses e^x = 2^k * e^r, with |r| <= ln(2)/2.
func exp(x wide) float64 {
	switch {
	case x.hi > 710:
		return math.Inf(1)
	case x.hi < -746:
		return 0
	}
	k := math.Round(x.hi / math.Ln2)
	return math.Ldexp(expSeries.at(x.sub(ln2.mul(wide{hi: k}))).hi, int(k))
}

// Log is C's log.
func Log(x float64) float64 {
	switch {
	case x < 0:
		return invalid
	case x == 0:
		return math.Inf(-1)
	case !isFinite(x):
		return x
	}
	return log(x).hi
}

// log uses ln(2^k * m) = k*ln(2) + 2*atanh((m-1)/(m+1)), with m near 1.
func log(x float64) wide {
	m, k := math.Frexp(x)
	if m < math.Sqrt2/2 {
		m, k = 2*m, k-1
	}
	s := sum(m, -1).div(sum(m, 1))
	return ln2.mul(wide{hi: float64(k)}).add(s.add(s).mul(atanhSeries.at(s.mul(s))))
}

// Log10 is C's log10.
func Log10(x float64) float64 {
	// The logarithm of 2 is split so that k times its high part is exact.
	const high = 0x1.34413509f6p-2
	const low = math.Ln2/math.Ln10 - high
	if x < 0 {
		return nan
	}
	if x == 0 || !isFinite(x) {
		return Log(x)
	}
	m, k := math.Frexp(x)
	if k > 0 {
		m, k = 2*m, k-1
	}
	return float64(float64(k)*low) + float64(math.Log10E*Log(m)) + float64(float64(k)*high)
}

// Pow is C's pow, and Lua's operator ^.
func Pow(x, y float64) float64 {
	isInteger := y == math.Trunc(y)
	isOdd := isInteger && math.Abs(y) < 1<<53 && int64(y)&1 == 1
	switch {
	case y == 0 || x == 1:
		return 1
	case math.IsNaN(x) && isOdd:
		return math.Abs(x)
	case math.IsNaN(x):
		return x
	case math.IsNaN(y):
		return y
	case x == 0 || !isFinite(x) || !isFinite(y):
		return math.Pow(x, y)
	case x < 0 && !isInteger:
		return invalid
	case x < 0 && isOdd:
		return -Pow(-x, y)
	}
	x = math.Abs(x)
	if _, exponent := math.Frexp(x); isInteger && math.Abs(y)*(math.Abs(float64(exponent))+1) < 900 {
		return integerPower(x, int(y))
	}
	logarithm := log(x)
	if estimate := logarithm.hi * y; math.Abs(estimate) > 1000 {
		return exp(wide{hi: estimate})
	}
	return exp(logarithm.mul(wide{hi: y}))
}

// integerPower is the quick way for the usual powers, by repeated squaring. It must not overflow.
func integerPower(x float64, n int) float64 {
	result, square := one, wide{hi: x}
	for rest := max(n, -n); ; square = square.mul(square) {
		if rest&1 == 1 {
			result = result.mul(square)
		}
		if rest >>= 1; rest == 0 {
			break
		}
	}
	if n < 0 {
		return one.div(result).hi
	}
	return result.hi
}

// From flat on, e^-x vanishes beside e^x.
const flat = 22

// halfExp returns e^x / 2, also where e^x itself overflows.
func halfExp(x float64) float64 {
	if e := Exp(x); isFinite(e) {
		return e / 2
	}
	root := Exp(x / 2)
	return root / 2 * root
}

// Sinh is C's sinh.
func Sinh(x float64) float64 {
	a := math.Abs(x)
	t := math.Expm1(a)
	switch {
	case !isFinite(x) || a < 0x1p-28:
		return x
	case a < 1:
		return math.Copysign((t+t-t*t/(t+1))/2, x)
	case a < flat:
		return math.Copysign((t+t/(t+1))/2, x)
	}
	return math.Copysign(halfExp(a), x)
}

// Cosh is C's cosh.
func Cosh(x float64) float64 {
	switch a := math.Abs(x); {
	case math.IsNaN(x):
		return x
	case a < math.Ln2/2:
		t := math.Expm1(a)
		return 1 + t*t/(2*(1+t))
	case a < flat:
		e := Exp(a)
		return float64(e/2) + 0.5/e
	default:
		return halfExp(a)
	}
}

// Tanh is C's tanh.
func Tanh(x float64) float64 {
	switch a := math.Abs(x); {
	case math.IsNaN(x) || a < 0x1p-55:
		return x
	case a < 1:
		t := math.Expm1(-2 * a)
		return math.Copysign(t/(t+2), x)
	case a < flat:
		return math.Copysign(1-2/(math.Expm1(2*a)+2), x)
	}
	return math.Copysign(1, x)
}
