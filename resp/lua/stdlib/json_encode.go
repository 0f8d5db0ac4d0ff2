package stdlib

import (
	"fmt"
	"math"

	"github.com/dynaring/dynaring/resp/lua/number"
	"github.com/dynaring/dynaring/resp/lua/vm"
)

type jsonEncoder struct {
	*jsonOptions
	th *vm.Thread
	vm.Buffer
}

func jsonEncode(th *vm.Thread, o *jsonOptions) int {
	if th.Top() != 1 {
		th.FailArg(1, "expected 1 argument")
	}
	e := jsonEncoder{jsonOptions: o, th: th, Buffer: th.NewBuffer()}
	e.value(th.Arg(1), 0)
	return th.Return(e.Finish())
}

func (e *jsonEncoder) refuse(value vm.Value, why string) {
	e.th.Fail("Cannot serialise %s: %s", value.Kind(), why)
}

func (e *jsonEncoder) value(value vm.Value, depth int) {
	e.Grow(0)
	switch value.Kind() {
	case vm.KindString:
		e.string(value.String())
	case vm.KindNumber:
		e.number(value)
	case vm.KindBoolean:
		e.Add(value.String())
	case vm.KindNil, vm.KindUserdata:
		e.Add("null")
	case vm.KindTable:
		t, _ := value.AsTable()
		if depth++; depth > min(e.encodeDepth, maxNested) {
			e.th.Fail("Cannot serialise, excessive nesting (%d)", depth)
		}
		if n := e.arrayLength(t); n > 0 {
			e.array(t, n, depth)
		} else {
			e.object(t, depth)
		}
	default:
		e.refuse(value, "type not supported")
	}
}

// arrayLength returns a table's largest index; -1 if it is to become an object.
func (e *jsonEncoder) arrayLength(t *vm.Table) int {
	last, items := 0, 0
	for key := range e.th.Pairs(t) {
		n, ok := key.AsNumber()
		if !ok || n < 1 || n != math.Floor(n) {
			return -1
		}
		last = max(last, int(min(n, math.MaxInt32)))
		items++
	}
	if e.sparseRatio > 0 && last > items*e.sparseRatio && last > e.sparseSafe {
		if !e.sparseConvert {
			e.refuse(t.Value(), "excessively sparse array")
		}
		return -1
	}
	return last
}

func (e *jsonEncoder) array(t *vm.Table, n, depth int) {
	e.B = append(e.B, '[')
	for i := 1; i <= n; i++ {
		if i > 1 {
			e.B = append(e.B, ',')
		}
		e.value(t.At(i), depth)
	}
	e.B = append(e.B, ']')
}

func (e *jsonEncoder) object(t *vm.Table, depth int) {
	e.B = append(e.B, '{')
	first := true
	for key, value := range e.th.Pairs(t) {
		if !first {
			e.B = append(e.B, ',')
		}
		first = false
		switch key.Kind() {
		case vm.KindNumber:
			e.B = append(e.B, '"')
			e.number(key)
			e.B = append(e.B, '"')
		case vm.KindString:
			e.string(key.String())
		default:
			e.refuse(key, "table key must be a number or string")
		}
		e.B = append(e.B, ':')
		e.value(value, depth)
	}
	e.B = append(e.B, '}')
}

func (e *jsonEncoder) number(n vm.Value) {
	f, _ := n.AsNumber()
	if math.IsNaN(f) || math.IsInf(f, 0) {
		switch {
		case e.encodeInvalid == 0:
			e.refuse(n, "must not be NaN or Inf")
		case e.encodeInvalid == 2:
			e.B = append(e.B, "null"...)
			return
		case math.IsNaN(f):
			e.B = append(e.B, "nan"...)
			return
		}
	}
	e.B = number.Append(e.B, f, e.precision)
}

func (e *jsonEncoder) string(s string) {
	e.Grow(len(s))
	e.B = append(e.B, '"')
	for i := range len(s) {
		switch c := s[i]; c {
		case '"', '\\', '/':
			e.B = append(e.B, '\\', c)
		case '\b':
			e.B = append(e.B, `\b`...)
		case '\t':
			e.B = append(e.B, `\t`...)
		case '\n':
			e.B = append(e.B, `\n`...)
		case '\f':
			e.B = append(e.B, `\f`...)
		case '\r':
			e.B = append(e.B, `\r`...)
		default:
			if c < ' ' || c == 0x7f {
				e.Grow(0)
				e.B = fmt.Appendf(e.B, `\u%04x`, c)
			} else {
				e.B = append(e.B, c)
			}
		}
	}
	e.B = append(e.B, '"')
}
