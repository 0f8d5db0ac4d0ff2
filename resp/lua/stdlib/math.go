package stdlib

import (
	"math"

	"github.com/dynaring/dynaring/resp/lua/number"
	"github.com/dynaring/dynaring/resp/lua/vm"
)

func mathLibrary(th *vm.Thread, r *random) *vm.Table {
	functions := Functions{
		"random": r.number, "randomseed": r.reseed,
		"max": extreme(func(a, b float64) bool { return a > b }), "min": extreme(func(a, b float64) bool { return a < b }),
		"fmod": ofTwo(number.Fmod), "mod": ofTwo(number.Fmod), "pow": ofTwo(number.Pow), "atan2": ofTwo(number.Atan2),
		"ldexp": func(th *vm.Thread) int {
			exponent := th.CheckInt(2)
			return th.Return(vm.Number(math.Ldexp(th.CheckNumber(1), exponent)))
		},
		"frexp": func(th *vm.Thread) int {
			fraction, exponent := math.Frexp(th.CheckNumber(1))
			return th.Return(vm.Number(fraction), vm.Int(exponent))
		},
		"modf": func(th *vm.Thread) int {
			f := th.CheckNumber(1)
			whole, fraction := math.Modf(f)
			if math.IsInf(f, 0) {
				fraction = math.Copysign(0, f)
			}
			return th.Return(vm.Number(whole), vm.Number(fraction))
		},
	}
	for name, f := range map[string]func(float64) float64{
		"abs": math.Abs, "ceil": math.Ceil, "floor": math.Floor, "sqrt": number.Sqrt, "exp": number.Exp,
		"log": number.Log, "log10": number.Log10, "sin": number.Sin, "cos": number.Cos, "tan": number.Tan,
		"asin": number.Asin, "acos": number.Acos, "atan": number.Atan, "sinh": number.Sinh, "cosh": number.Cosh, "tanh": number.Tanh,
		"deg": func(x float64) float64 { return x / (math.Pi / 180) },
		"rad": func(x float64) float64 { return x * (math.Pi / 180) },
	} {
		functions[name] = func(th *vm.Thread) int {
			return th.Return(vm.Number(f(th.CheckNumber(1))))
		}
	}
	t := functions.Table(th)
	th.SetField(t, "pi", vm.Number(math.Pi))
	th.SetField(t, "huge", vm.Number(math.Inf(1)))
	return t
}

func ofTwo(f func(a, b float64) float64) vm.Native {
	return func(th *vm.Thread) int {
		b := th.CheckNumber(2) // if both are wrong, Redis names the second
		return th.Return(vm.Number(f(th.CheckNumber(1), b)))
	}
}

func extreme(better func(a, b float64) bool) vm.Native {
	return func(th *vm.Thread) int {
		best := th.CheckNumber(1)
		for i := 2; i <= th.Top(); i++ {
			if f := th.CheckNumber(i); better(f, best) {
				best = f
			}
		}
		return th.Return(vm.Number(best))
	}
}

// random is drand48, which Redis uses so that scripts get the same numbers on every machine.
type random uint64

const randomLimit = math.MaxInt32 // Redis's numbers are below it

func (r *random) seed(n int32) { *r = random(uint64(uint32(n))<<16 | 0x330E) }

func (r *random) next() uint32 {
	*r = (*r*0x5DEECE66D + 0xB) & (1<<48 - 1)
	return uint32(*r >> 17)
}

func (r *random) number(th *vm.Thread) int {
	x := float64(r.next()%randomLimit) / randomLimit
	switch th.Top() {
	case 0:
	case 1:
		most := th.CheckInt(1)
		if most < 1 {
			th.FailArg(1, "interval is empty")
		}
		x = math.Floor(x*float64(most)) + 1
	case 2:
		least, most := th.CheckInt(1), th.CheckInt(2)
		if least > most {
			th.FailArg(2, "interval is empty")
		}
		x = math.Floor(x*float64(int32(most-least+1))) + float64(least)
	default:
		th.Fail("wrong number of arguments")
	}
	return th.Return(vm.Number(x))
}

func (r *random) reseed(th *vm.Thread) int {
	r.seed(int32(th.CheckInt(1)))
	return 0
}
