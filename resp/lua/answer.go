package lua

import (
	"strconv"
	"strings"

	"github.com/dynaring/dynaring/resp/lua/number"
	"github.com/dynaring/dynaring/resp/lua/stdlib"
	"github.com/dynaring/dynaring/resp/lua/vm"
)

// reply encodes the result of the script with a name, or its error if not ok.
func (s *sandbox) reply(th *vm.Thread, result vm.Value, ok bool, name string, proto int) []byte {
	if !ok {
		text := stdlib.CString(describe(result))
		if s.failedAt != "" {
			text += " script: " + name + ", on " + s.failedAt + "."
		}
		return []byte("-" + errorLine(text) + "\r\n")
	}
	a := answer{Buffer: th.NewBuffer(), th: th, proto: proto, scriptProto: s.proto}
	a.value(result, 0)
	return a.B
}

// answer encodes what a script returns as a reply.
type answer struct {
	vm.Buffer
	th          *vm.Thread
	proto       int // of the client
	scriptProto int // that redis.setresp has chosen
}

// maxReplyDepth is how deep tables may be inside each other.
const maxReplyDepth = 7994

func (a *answer) add(parts ...string) {
	for _, p := range parts {
		a.Add(p)
	}
}

func (a *answer) header(kind byte, n int) {
	a.Grow(0)
	a.B = append(strconv.AppendInt(append(a.B, kind), int64(n), 10), "\r\n"...)
}

func (a *answer) bulk(s string) {
	a.header('$', len(s))
	a.add(s, "\r\n")
}

func (a *answer) null() {
	if a.proto < 3 {
		a.add("$-1\r\n")
	} else {
		a.add("_\r\n")
	}
}

var lineBreaks = strings.NewReplacer("\r", " ", "\n", " ")

// oneLine returns a text as a part of a line of the protocol.
func oneLine(s string) string { return lineBreaks.Replace(s) }

func (a *answer) value(value vm.Value, depth int) {
	if depth > maxReplyDepth {
		a.add("-ERR reached lua stack limit\r\n")
		return
	}
	if s, ok := value.AsString(); ok {
		a.bulk(s)
	} else if f, ok := value.AsNumber(); ok {
		a.header(':', int(number.Truncate(f)))
	} else if t, ok := value.AsTable(); ok {
		a.table(t, depth)
	} else if value.Kind() == vm.KindBoolean {
		a.boolean(value.IsTrue())
	} else {
		a.null()
	}
}

func (a *answer) boolean(b bool) {
	resp3 := a.scriptProto == 3 && a.proto == 3
	switch {
	case b && resp3:
		a.add("#t\r\n")
	case b:
		a.add(":1\r\n")
	case resp3:
		a.add("#f\r\n")
	case a.scriptProto == 3:
		a.add(":0\r\n")
	default:
		a.null()
	}
}

func (a *answer) table(t *vm.Table, depth int) {
	if s, ok := t.Field("err").AsString(); ok {
		a.add("-", oneLine(strings.Trim(stdlib.CString(s), "\r\n")), "\r\n")
		return
	}
	if s, ok := t.Field("ok").AsString(); ok {
		a.add("+", oneLine(stdlib.CString(s)), "\r\n")
		return
	}
	if f, ok := t.Field("double").AsNumber(); ok {
		a.double(f)
		return
	}
	if s, ok := t.Field("big_number").AsString(); ok {
		if a.proto < 3 {
			a.bulk(oneLine(s))
		} else {
			a.add("(", oneLine(s), "\r\n")
		}
		return
	}
	if verbatim, ok := t.Field("verbatim_string").AsTable(); ok && a.verbatim(verbatim) {
		return
	}
	if m, ok := t.Field("map").AsTable(); ok {
		a.pairs(m, depth, true)
		return
	}
	if m, ok := t.Field("set").AsTable(); ok {
		a.pairs(m, depth, false)
		return
	}
	n := 0
	for !t.At(n + 1).IsNil() {
		n++
	}
	a.header('*', n)
	for i := 1; i <= n; i++ {
		a.value(t.At(i), depth+1)
	}
}

func (a *answer) double(f float64) {
	text := string(number.Append(nil, f, number.ExactDigits))
	if a.proto < 3 {
		a.bulk(text)
	} else {
		a.add(",", text, "\r\n")
	}
}

func (a *answer) verbatim(t *vm.Table) bool {
	format, ok := t.Field("format").AsString()
	if !ok {
		return false
	}
	text, ok := t.Field("string").AsString()
	if !ok {
		return false
	}
	if a.proto < 3 {
		a.bulk(text)
		return true
	}
	a.header('=', len(text)+len("txt:"))
	a.add((stdlib.CString(format) + "   ")[:3], ":", text, "\r\n")
	return true
}

// pairs encodes a map, or the keys of a set.
func (a *answer) pairs(t *vm.Table, depth int, values bool) {
	n := 0
	for range a.th.Pairs(t) {
		n++
	}
	switch {
	case a.proto >= 3 && values:
		a.header('%', n)
	case a.proto >= 3:
		a.header('~', n)
	case values:
		a.header('*', 2*n)
	default:
		a.header('*', n)
	}
	for key, value := range a.th.Pairs(t) {
		a.value(key, depth+1)
		if values {
			a.value(value, depth+1)
		}
	}
}
