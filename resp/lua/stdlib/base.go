package stdlib

import (
	"math"
	"strconv"
	"strings"

	"github.com/dynaring/dynaring/resp/lua/compiler"
	"github.com/dynaring/dynaring/resp/lua/number"
	"github.com/dynaring/dynaring/resp/lua/vm"
)

func baseFunctions(th *vm.Thread) Functions {
	return Functions{
		"assert":         assert,
		"collectgarbage": collectGarbage,
		"error":          raise,
		"gcinfo":         func(th *vm.Thread) int { return th.Return(vm.Int(th.InUse() >> 10)) },
		"getmetatable":   getMetatable,
		"ipairs":         iterate(th.NewNative(nextElement), vm.Int(0)),
		"load":           load,
		"loadstring":     loadString,
		"next":           next,
		"pairs":          iterate(th.NewNative(next), vm.Nil),
		"pcall":          pcall,
		"rawequal":       func(th *vm.Thread) int { return th.Return(vm.Bool(vm.RawEqual(th.CheckAny(1), th.CheckAny(2)))) },
		"rawget":         func(th *vm.Thread) int { return th.Return(th.CheckTable(1).Get(th.CheckAny(2))) },
		"rawset":         rawSet,
		"select":         selectArgs,
		"setmetatable":   setMetatable,
		"tonumber":       toNumber,
		"tostring":       toString,
		"type":           func(th *vm.Thread) int { return th.Return(typeNames[th.CheckAny(1).Kind()]) },
		"unpack":         unpack,
		"xpcall":         xpcall,
	}
}

var typeNames = func() (names [vm.KindThread + 1]vm.Value) {
	for kind := range names {
		names[kind] = vm.Constant(vm.Kind(kind).String())
	}
	return names
}()

func assert(th *vm.Thread) int {
	if !th.CheckAny(1).IsTrue() {
		th.Fail("%s", CString(th.OptString(2, "assertion failed!")))
	}
	return th.Top()
}

// collectGarbage measures the script's memory and clears its weak tables. It has no influence on
// Go's collector, which the script shares with the whole node.
func collectGarbage(th *vm.Thread) int {
	switch option := th.OptString(1, "collect"); option {
	case "count":
		return th.Return(vm.Number(float64(th.InUse()) / 1024))
	case "step":
		th.Collect()
		return th.Return(vm.True)
	case "collect":
		th.Collect()
	case "stop", "restart", "setpause", "setstepmul":
	default:
		th.FailArg(1, "invalid option '"+option+"'")
	}
	return th.Return(vm.Int(0))
}

func raise(th *vm.Thread) int {
	th.Raise(withPosition(th, th.Arg(1), th.OptInt(2, 1)))
	return 0
}

// withPosition puts the position of the call at a level before an error that is a text.
func withPosition(th *vm.Thread, problem vm.Value, level int) vm.Value {
	if text, ok := problem.ToString(); ok && level > 0 {
		return th.String(th.Where(level) + text)
	}
	return problem
}

// pcall returns the text of an error that redis.call has raised, and not its table, as in Redis 7.
func pcall(th *vm.Thread) int {
	if th.Top() == 0 {
		return th.Return(vm.False)
	}
	problem, ok := th.ProtectedCall(th.Top()-1, nil)
	if ok {
		th.Insert(1, vm.True)
		return th.Top()
	}
	if problem.Kind() != vm.KindTable {
		return th.Return(vm.False, problem)
	}
	field := th.Index(problem, errField)
	if _, isText := field.ToString(); isText {
		return th.Return(vm.False, field)
	}
	return th.Return(vm.False, problem, field) // Redis 7.0 has this third result
}

var errField = vm.Constant("err")

func xpcall(th *vm.Thread) int {
	handler := th.CheckAny(2)
	th.SetTop(2)
	th.Push(th.Arg(1))
	problem, ok := th.ProtectedCall(0, func(problem vm.Value) vm.Value {
		if handler.Kind() != vm.KindFunction {
			return vm.HandlerFailed
		}
		return th.Apply(handler, problem)
	})
	if !ok {
		return th.Return(vm.False, problem)
	}
	th.Insert(3, vm.True)
	return th.Top() - 2
}

func getMetatable(th *vm.Thread) int {
	v := th.CheckAny(1)
	if shown := th.Metafield(v, "__metatable"); !shown.IsNil() {
		return th.Return(shown)
	}
	return th.Return(th.Metatable(v).Value())
}

func setMetatable(th *vm.Thread) int {
	t := th.CheckTable(1)
	meta, ok := th.Arg(2).AsTable()
	if !ok && (!th.Arg(2).IsNil() || th.Top() < 2) {
		th.FailArg(2, "nil or table expected")
	}
	if !th.Metafield(t.Value(), "__metatable").IsNil() {
		th.Fail("cannot change a protected metatable")
	}
	th.CheckWritable(t)
	t.SetMetatable(meta)
	return th.Return(t.Value())
}

func iterate(step, first vm.Value) vm.Native {
	return func(th *vm.Thread) int { return th.Return(step, th.Check(1, vm.KindTable), first) }
}

func nextElement(th *vm.Thread) int {
	i := th.CheckInt(2) + 1
	value := th.CheckTable(1).At(i)
	if value.IsNil() {
		return 0
	}
	return th.Return(vm.Int(i), value)
}

func next(th *vm.Thread) int {
	key, value := th.Next(th.CheckTable(1), th.Arg(2))
	if key.IsNil() {
		return th.Return(vm.Nil)
	}
	return th.Return(key, value)
}

func rawSet(th *vm.Thread) int {
	t, key, value := th.CheckTable(1), th.CheckAny(2), th.CheckAny(3)
	th.CheckWritable(t)
	th.Set(t, key, value)
	return th.Return(t.Value())
}

func selectArgs(th *vm.Thread) int {
	n := th.Top()
	if s, _ := th.Arg(1).AsString(); strings.HasPrefix(s, "#") {
		return th.Return(vm.Int(n - 1))
	}
	i := th.CheckInt(1)
	if i < 0 {
		i += n
	}
	if i = min(i, n); i < 1 {
		th.FailArg(1, "index out of range")
	}
	return n - i
}

func toNumber(th *vm.Thread) int {
	var f float64
	var ok bool
	if base := th.OptInt(2, 10); base == 10 {
		f, ok = th.CheckAny(1).ToNumber()
	} else {
		s := th.CheckString(1)
		if base < 2 || base > 36 {
			th.FailArg(2, "base out of range")
		}
		f, ok = parseUnsigned(s, base)
	}
	if !ok {
		return th.Return(vm.Nil)
	}
	return th.Return(vm.Number(f))
}

// parseUnsigned is C's strtoul: it saturates, and a minus sign wraps around.
func parseUnsigned(s string, base int) (float64, bool) {
	s = strings.ToLower(strings.Trim(CString(s), number.Spaces))
	digits, negative := strings.CutPrefix(s, "-")
	if !negative {
		digits = strings.TrimPrefix(s, "+")
	}
	if base == 16 {
		digits = strings.TrimPrefix(digits, "0x")
	}
	n, err := strconv.ParseUint(digits, base, 64)
	if negative && err == nil {
		n = -n
	}
	return float64(n), err == nil || n == math.MaxUint64
}

func toString(th *vm.Thread) int {
	v := th.CheckAny(1)
	if f := th.Metafield(v, "__tostring"); !f.IsNil() {
		return th.Return(th.Apply(f, v))
	}
	if v.Kind() == vm.KindString {
		return th.Return(v)
	}
	return th.Return(th.String(v.String()))
}

func unpack(th *vm.Thread) int {
	t := th.CheckTable(1)
	from, to := th.OptInt(2, 1), th.OptInt(3, t.Len())
	if from > to {
		return 0
	}
	if !th.HasRoom(to - from + 1) {
		th.Fail("too many results to unpack")
	}
	th.Work((to - from) / elementsPerStep)
	for i := from; i <= to; i++ {
		th.Push(t.At(i))
	}
	return to - from + 1
}

func loadString(th *vm.Thread) int {
	text := th.CheckString(1)
	return loadText(th, text, th.OptString(2, text))
}

// load returns an error of its reader, as it returns a syntax error.
func load(th *vm.Thread) int {
	source, reader := th.OptString(2, "=(load)"), th.Check(1, vm.KindFunction)
	where := th.Where(1)
	th.Push(th.NewNative(func(th *vm.Thread) int {
		text := th.NewBuffer()
		for {
			result := th.Apply(reader)
			part, ok := result.ToString()
			if !ok && !result.IsNil() {
				th.Raise(th.String(where + "reader function must return a string"))
			}
			if part == "" {
				return th.Return(text.Finish())
			}
			text.Add(part)
		}
	}))
	if problem, ok := th.ProtectedCall(0, nil); !ok {
		return th.Return(vm.Nil, problem)
	}
	return loadText(th, th.Arg(-1).String(), source)
}

func loadText(th *vm.Thread, text, source string) int {
	p, err := compiler.Compile(th, text, source)
	if err != nil {
		return th.Return(vm.Nil, th.String(err.Error()))
	}
	return th.Return(th.Load(p, th.Machine().Globals, p.Size()+len(text)+len(source)))
}
