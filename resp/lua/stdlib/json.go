package stdlib

import (
	"fmt"
	"math"
	"slices"

	"github.com/dynaring/dynaring/resp/lua/vm"
)

// jsonOptions are the settings of one cjson module.
type jsonOptions struct {
	sparseConvert  bool // write a very sparse array as an object
	sparseRatio    int
	sparseSafe     int
	encodeDepth    int
	decodeDepth    int
	precision      int
	keepBuffer     bool // without effect: buffers are not kept
	encodeInvalid  int  // what becomes of NaN and infinity: 0 an error, 1 itself, 2 null
	refuseInvalids bool // when reading
}

var defaultJSON = jsonOptions{sparseRatio: 2, sparseSafe: 10, encodeDepth: 1000, decodeDepth: 1000, precision: 14, keepBuffer: true}

// maxNested is how deeply tables may be nested, whatever a script allows: each level takes
// stack.
const maxNested = 7900

func jsonLibrary(th *vm.Thread, o *jsonOptions) *vm.Table {
	*o = defaultJSON
	t := Functions{
		"new":                     func(th *vm.Thread) int { return th.Return(jsonLibrary(th, new(jsonOptions)).Value()) },
		"encode":                  func(th *vm.Thread) int { return jsonEncode(th, o) },
		"decode":                  func(th *vm.Thread) int { return jsonDecode(th, o) },
		"encode_max_depth":        integerOption(&o.encodeDepth, 1, math.MaxInt32),
		"decode_max_depth":        integerOption(&o.decodeDepth, 1, math.MaxInt32),
		"encode_number_precision": integerOption(&o.precision, 1, 14),
		"encode_keep_buffer":      switchOption(&o.keepBuffer),
		"encode_sparse_array": func(th *vm.Thread) int {
			checkMost(th, 3)
			return th.Return(
				setSwitch(th, 1, &o.sparseConvert),
				setInteger(th, 2, &o.sparseRatio, 0, math.MaxInt32),
				setInteger(th, 3, &o.sparseSafe, 0, math.MaxInt32))
		},
		"encode_invalid_numbers": func(th *vm.Thread) int {
			checkMost(th, 1)
			return th.Return(setChoice(th, 1, &o.encodeInvalid, "off", "on", "null"))
		},
		"decode_invalid_numbers": func(th *vm.Thread) int {
			checkMost(th, 1)
			allow := !o.refuseInvalids
			shown := setSwitch(th, 1, &allow)
			o.refuseInvalids = !allow
			return th.Return(shown)
		},
	}.Table(th)
	th.SetField(t, "null", vm.Null)
	th.SetField(t, "_NAME", th.String("cjson"))
	th.SetField(t, "_VERSION", th.String("2.1.0"))
	return t
}

func checkMost(th *vm.Thread, n int) {
	if th.Top() > n {
		th.FailArg(n+1, "found too many arguments")
	}
}

func integerOption(setting *int, least, most int) vm.Native {
	return func(th *vm.Thread) int {
		checkMost(th, 1)
		return th.Return(setInteger(th, 1, setting, least, most))
	}
}

func switchOption(setting *bool) vm.Native {
	return func(th *vm.Thread) int {
		checkMost(th, 1)
		return th.Return(setSwitch(th, 1, setting))
	}
}

// setInteger sets an option if its argument is given, and returns the option.
func setInteger(th *vm.Thread, arg int, setting *int, least, most int) vm.Value {
	if !th.Arg(arg).IsNil() {
		n := th.CheckInt(arg)
		if n < least || n > most {
			th.FailArg(1, fmt.Sprintf("expected integer between %d and %d", least, most))
		}
		*setting = n
	}
	return vm.Int(*setting)
}

func setSwitch(th *vm.Thread, arg int, setting *bool) vm.Value {
	n := btoi(*setting)
	shown := setChoice(th, arg, &n, "off", "on")
	*setting = n == 1
	return shown
}

func setChoice(th *vm.Thread, arg int, setting *int, names ...string) vm.Value {
	switch value := th.Arg(arg); value.Kind() {
	case vm.KindNil:
	case vm.KindBoolean:
		*setting = btoi(value.IsTrue())
	default:
		name := th.CheckString(arg)
		i := slices.Index(names, name)
		if i < 0 {
			th.FailArg(arg, "invalid option '"+name+"'")
		}
		*setting = i
	}
	if *setting < 2 {
		return vm.Bool(*setting == 1)
	}
	return th.String(names[*setting])
}
