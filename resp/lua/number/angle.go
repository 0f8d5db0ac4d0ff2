package number

import "math"

// A quarter turn in three parts, 159 bits together.
const (
	quarterHigh   = 0x1.921fb54442d18p0
	quarterMiddle = 0x1.1a62633145c07p-54
	quarterLow    = math.Pi/2 - quarterHigh - quarterMiddle
)

// maxAngle is the largest angle that those bits reduce precisely. Beyond it, Go's results are used.
const maxAngle = 1 << 48

// The series for sin(x)/x and cos(x), in -x².
var (
	sinSeries = newSeries(13, func(i int) wide { return inverseFactorial(2*i + 1) })
	cosSeries = newSeries(13, func(i int) wide { return inverseFactorial(2 * i) })
)

func sincos(x float64) (sin, cos wide) {
	switch {
	case math.IsNaN(x):
		return wide{hi: x}, wide{hi: x}
	case !isFinite(x):
		return wide{hi: invalid}, wide{hi: invalid}
	case math.Abs(x) > maxAngle || x == 0:
		return wide{hi: math.Sin(x)}, wide{hi: math.Cos(x)}
	}
	quarters := math.Round(x / quarterHigh)
	r := wide{hi: x}
	for _, part := range [...]float64{quarterHigh, quarterMiddle, quarterLow} {
		r = r.sub(product(quarters, part))
	}
	square := r.mul(r).neg()
	sin, cos = r.mul(sinSeries.at(square)), cosSeries.at(square)
	for range int64(quarters) & 3 {
		sin, cos = cos, sin.neg()
	}
	return sin, cos
}

// Sin is C's sin.
func Sin(x float64) float64 {
	sin, _ := sincos(x)
	return sin.hi
}

// Cos is C's cos.
func Cos(x float64) float64 {
	_, cos := sincos(x)
	return cos.hi
}

// Tan is C's tan.
func Tan(x float64) float64 {
	sin, cos := sincos(x)
	if x == 0 || !isFinite(x) {
		return sin.hi
	}
	return sin.div(cos).hi
}

// angle returns the direction of the point (x, y): Go's estimate, improved by one step of Newton's method.
func angle(y, x wide) float64 {
	estimate := math.Atan2(y.hi, x.hi)
	for _, size := range [...]float64{math.Abs(x.hi), math.Abs(y.hi)} {
		if size < 1e-140 || size > 1e140 { // the products below could overflow or underflow
			return estimate
		}
	}
	sin, cos := sincos(estimate)
	return estimate + y.mul(cos).sub(x.mul(sin)).hi/x.mul(cos).add(y.mul(sin)).hi
}

// Atan2 is C's atan2.
func Atan2(y, x float64) float64 {
	switch {
	case math.IsNaN(x):
		return x
	case math.IsNaN(y):
		return y
	}
	return angle(wide{hi: y}, wide{hi: x})
}

// Atan is C's atan.
func Atan(x float64) float64 { return Atan2(x, 1) }

// otherLeg returns sqrt(1 - x²).
func otherLeg(x float64) wide { return sum(1, -x).mul(sum(1, x)).sqrt() }

// Asin is C's asin.
func Asin(x float64) float64 {
	switch {
	case math.IsNaN(x):
		return x
	case math.Abs(x) > 1:
		return nan
	case math.Abs(x) == 1:
		return math.Asin(x)
	}
	return angle(wide{hi: x}, otherLeg(x))
}

// Acos is C's acos.
func Acos(x float64) float64 {
	switch {
	case math.IsNaN(x):
		return x
	case math.Abs(x) > 1:
		return nan
	case math.Abs(x) == 1:
		return math.Acos(x)
	}
	return angle(otherLeg(x), wide{hi: x})
}
