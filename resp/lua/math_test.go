package lua

import (
	"fmt"
	"math"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/dynaring/dynaring/resp/lua/number"
)

var mathFunctions = strings.Fields(`abs acos asin atan atan2 ceil cos cosh deg exp floor fmod frexp ldexp log log10 max min modf pow
	rad sin sinh sqrt tan tanh`)

// calculate calls a function of the math library with pairs of numbers, in Redis and here.
func (r *reference) calculate(name string, numbers []string) (want, got [][]byte) {
	text := fmt.Sprintf(`local out = {}
		for i = 1, #ARGV, 2 do out[#out + 1] = string.format('%%.17g', math.%s(tonumber(ARGV[i]), tonumber(ARGV[i + 1]))) end
		return out`, name)
	s, err := r.engine.Compile(r.t.Context(), text)
	if err != nil {
		r.t.Fatal(err)
	}
	reply, err := r.engine.Run(r.t.Context(), s, nil, command(numbers...), 2, echo{})
	if err != nil {
		r.t.Fatal(err)
	}
	return words(r.redis.Do(2, append(command("EVAL", text, "0"), command(numbers...)...))), words(reply)
}

// TestMathAtEdges: zeros, infinities, NaNs and the borders of domains give exactly Redis's results.
func TestMathAtEdges(t *testing.T) {
	t.Parallel()
	r := newReference(t)
	edges := strings.Fields("0 -0 1 -1 2 -2 3 0.5 -0.5 1e-300 1000 -1000 inf -inf nan -nan")
	var numbers []string
	for _, x := range edges {
		for _, y := range edges {
			numbers = append(numbers, x, y)
		}
	}
	for _, name := range mathFunctions {
		want, got := r.calculate(name, numbers)
		for i := range want {
			if string(got[i]) != string(want[i]) {
				t.Errorf("%s(%s, %s) is %s, not %s", name, numbers[2*i], numbers[2*i+1], got[i], want[i])
			}
		}
	}
}

// TestMathRounding: the C library rounds a few results wrongly. Nothing else may differ from Redis.
func TestMathRounding(t *testing.T) {
	t.Parallel()
	r := newReference(t)
	random := rand.New(rand.NewPCG(*firstSeed, 0))
	var numbers []string
	for range 20 * *programs {
		x := random.Float64() * math.Pow10(random.IntN(4)-1)
		numbers = append(numbers, fmt.Sprint([]float64{x, -x, math.Round(x*100) / 100, math.Round(x)}[random.IntN(4)]))
	}
	for _, name := range mathFunctions {
		want, got := r.calculate(name, numbers)
		different := map[string]bool{}
		for i := range want {
			if string(got[i]) == string(want[i]) {
				continue
			}
			different[string(want[i])] = true
			a, _ := number.Parse(string(got[i]))
			b, _ := number.Parse(string(want[i]))
			if !(math.Abs(a-b) <= 0x1p-51*math.Abs(b)) {
				t.Errorf("%s(%s, %s) is %s, not %s", name, numbers[2*i], numbers[2*i+1], got[i], want[i])
			}
		}
		if t.Logf("%s: %d of %d differ in the last bit", name, len(different), len(want)); len(different) > len(want)/200 {
			t.Fail()
		}
	}
}
