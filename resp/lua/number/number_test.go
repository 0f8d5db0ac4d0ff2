package number

import (
	"math"
	"testing"
)

// The results of glibc 2.36 on x86-64. Go's math package has others for most of them.
func TestLikeC(t *testing.T) {
	t.Parallel()
	inf := math.Inf(1)
	for name, c := range map[string]struct{ got, want float64 }{
		"1.05^12":      {Pow(1.05, 12), 1.7958563260221301},
		"10^308":       {Pow(10, 308), 1e308},
		"10^-5":        {Pow(10, -5), 1e-5},
		"2^-1074":      {Pow(2, -1074), math.SmallestNonzeroFloat64},
		"2^1024":       {Pow(2, 1024), inf},
		"-8^3":         {Pow(-8, 3), -512},
		"-8^(1/3)":     {Pow(-8, 1.0/3), invalid},
		"8^(1/3)":      {Pow(8, 1.0/3), 2},
		"2^1e308":      {Pow(2, 1e308), inf},
		"exp(1)":       {Exp(1), math.E},
		"log(10)":      {Log(10), math.Ln10},
		"log(-1)":      {Log(-1), invalid},
		"1 % 0.1":      {Modulo(1, 0.1), 0},
		"fmod(1, 0.1)": {Fmod(1, 0.1), 0.09999999999999995},
		"fmod(1, 0)":   {Fmod(1, 0), invalid},
		"sin(pi)":      {Sin(math.Pi), 1.2246467991473532e-16},
		"cos(pi/2)":    {Cos(math.Pi / 2), 6.123233995736766e-17},
		"tan(pi/4)":    {Tan(math.Pi / 4), 0.9999999999999999},
		"asin(0.5)":    {Asin(0.5), 0.5235987755982989},
		"acos(0.5)":    {Acos(0.5), 1.0471975511965979},
		"acos(2)":      {Acos(2), nan},
	} {
		if math.Float64bits(c.got) != math.Float64bits(c.want) {
			t.Errorf("%s is %.17g, not %.17g", name, c.got, c.want)
		}
	}
}

// Scripts count digits and bits with these.
func TestExactPowers(t *testing.T) {
	t.Parallel()
	for n := -22; n <= 22; n++ {
		if p := Pow(10, float64(n)); p != math.Pow10(n) || Log10(p) != float64(n) {
			t.Errorf("10^%d is %g, and its log10 is %.17g", n, p, Log10(p))
		}
	}
	for n := -1074; n < 1024; n++ {
		if p := Pow(2, float64(n)); p != math.Ldexp(1, n) {
			t.Errorf("2^%d is %g", n, p)
		}
	}
}
