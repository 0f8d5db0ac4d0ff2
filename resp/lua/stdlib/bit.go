package stdlib

import (
	"math"
	"math/bits"

	"github.com/dynaring/dynaring/resp/lua/vm"
)

var bitFunctions = Functions{
	"tobit":   bitsOf(func(a uint32) uint32 { return a }),
	"bnot":    bitsOf(func(a uint32) uint32 { return ^a }),
	"bswap":   bitsOf(bits.ReverseBytes32),
	"band":    bitsOfAll(func(a, b uint32) uint32 { return a & b }),
	"bor":     bitsOfAll(func(a, b uint32) uint32 { return a | b }),
	"bxor":    bitsOfAll(func(a, b uint32) uint32 { return a ^ b }),
	"lshift":  shifted(func(a uint32, n int) uint32 { return a << n }),
	"rshift":  shifted(func(a uint32, n int) uint32 { return a >> n }),
	"arshift": shifted(func(a uint32, n int) uint32 { return uint32(int32(a) >> n) }),
	"rol":     shifted(bits.RotateLeft32),
	"ror":     shifted(func(a uint32, n int) uint32 { return bits.RotateLeft32(a, -n) }),
	"tohex":   toHex,
}

// checkBits returns an argument's lowest 32 bits. As in Redis, adding 2^52 + 2^51 rounds it to them.
func checkBits(th *vm.Thread, n int) uint32 {
	return uint32(math.Float64bits(th.CheckNumber(n) + (1<<52 + 1<<51)))
}

func pushBits(th *vm.Thread, b uint32) int {
	return th.Return(vm.Int(int(int32(b))))
}

func bitsOf(f func(uint32) uint32) vm.Native {
	return func(th *vm.Thread) int { return pushBits(th, f(checkBits(th, 1))) }
}

func bitsOfAll(f func(a, b uint32) uint32) vm.Native {
	return func(th *vm.Thread) int {
		b := checkBits(th, 1)
		for i := th.Top(); i > 1; i-- {
			b = f(b, checkBits(th, i))
		}
		return pushBits(th, b)
	}
}

func shifted(f func(a uint32, n int) uint32) vm.Native {
	return func(th *vm.Thread) int {
		b := checkBits(th, 1)
		return pushBits(th, f(b, int(checkBits(th, 2)&31)))
	}
}

func toHex(th *vm.Thread) int {
	b, n := checkBits(th, 1), int32(8)
	if th.Top() > 1 {
		n = int32(checkBits(th, 2))
	}
	digits := "0123456789abcdef"
	if n < 0 {
		n, digits = -n, "0123456789ABCDEF"
	}
	if n > 8 || n < 0 {
		n = 8
	}
	text := make([]byte, n)
	for i := len(text) - 1; i >= 0; i-- {
		text[i] = digits[b&15]
		b >>= 4
	}
	return th.Return(th.Bytes(text))
}
