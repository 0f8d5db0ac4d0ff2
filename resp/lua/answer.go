package lua

import (
	"strings"

	"github.com/dynaring/dynaring/coordinator/command/proto"
	"github.com/dynaring/dynaring/resp/lua/number"
	"github.com/dynaring/dynaring/resp/lua/stdlib"
	"github.com/dynaring/dynaring/resp/lua/vm"
)

// reply encodes the result of the named script, or its error if ok is false.
func (s *sandbox) reply(th *vm.Thread, result vm.Value, ok bool, name string, protocol int) []byte {
	if !ok {
		text := stdlib.CString(describe(result))
		if s.failedAt != "" {
			text += " script: " + name + ", on " + s.failedAt + "."
		}
		return proto.AppendError(nil, errorLine(text))
	}
	a := answer{Buffer: th.NewBuffer(), th: th, protocol: protocol, scriptProto: s.proto}
	a.value(result, 0)
	return a.B
}

// answer encodes what a script returns as a reply.
type answer struct {
	vm.Buffer
	th          *vm.Thread
	protocol    int // of the client
	scriptProto int // that redis.setresp has chosen
}

// maxReplyDepth is how deeply tables may be nested.
const maxReplyDepth = 7994

// reserve counts a part of the reply, with a text of n bytes, toward the script's limits of memory
// and work. It returns the buffer to append the part to.
func (a *answer) reserve(n int) []byte {
	const framing = 32
	a.Grow(n + framing)
	return a.B
}

var lineBreaks = strings.NewReplacer("\r", " ", "\n", " ")

// oneLine replaces line ends by spaces.
func oneLine(s string) string { return lineBreaks.Replace(s) }

func (a *answer) value(value vm.Value, depth int) {
	if depth > maxReplyDepth {
		a.B = proto.AppendError(a.reserve(0), "ERR reached lua stack limit")
		return
	}
	if s, ok := value.AsString(); ok {
		a.B = proto.AppendBulkString(a.reserve(len(s)), s)
	} else if f, ok := value.AsNumber(); ok {
		a.B = proto.AppendInt(a.reserve(0), int64(number.Truncate(f)))
	} else if t, ok := value.AsTable(); ok {
		a.table(t, depth)
	} else if value.Kind() == vm.KindBoolean {
		a.boolean(value.IsTrue())
	} else {
		a.B = proto.AppendNull(a.reserve(0), a.protocol)
	}
}

func (a *answer) boolean(b bool) {
	switch {
	case a.scriptProto == proto.RESP3:
		a.B = proto.AppendBoolean(a.reserve(0), b, a.protocol)
	case b:
		a.B = proto.AppendInt(a.reserve(0), 1)
	default:
		a.B = proto.AppendNull(a.reserve(0), a.protocol)
	}
}

func (a *answer) table(t *vm.Table, depth int) {
	if s, ok := t.Field("err").AsString(); ok {
		a.B = proto.AppendError(a.reserve(len(s)), strings.Trim(stdlib.CString(s), proto.CRLF))
		return
	}
	if s, ok := t.Field("ok").AsString(); ok {
		a.B = proto.AppendSimple(a.reserve(len(s)), stdlib.CString(s))
		return
	}
	if f, ok := t.Field("double").AsNumber(); ok {
		a.B = proto.AppendDouble(a.reserve(0), number.Append(nil, f, number.ExactDigits), a.protocol)
		return
	}
	if s, ok := t.Field("big_number").AsString(); ok {
		a.B = proto.AppendBigNumber(a.reserve(len(s)), oneLine(s), a.protocol)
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
	a.B = proto.AppendArray(a.reserve(0), n)
	for i := 1; i <= n; i++ {
		a.value(t.At(i), depth+1)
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
	a.B = proto.AppendVerbatim(a.reserve(len(text)), (stdlib.CString(format) + "   ")[:3], text, a.protocol)
	return true
}

// pairs encodes a map, or the keys of a set.
func (a *answer) pairs(t *vm.Table, depth int, values bool) {
	n := 0
	for range a.th.Pairs(t) {
		n++
	}
	if values {
		a.B = proto.AppendMap(a.reserve(0), n, a.protocol)
	} else {
		a.B = proto.AppendSet(a.reserve(0), n, a.protocol)
	}
	for key, value := range a.th.Pairs(t) {
		a.value(key, depth+1)
		if values {
			a.value(value, depth+1)
		}
	}
}
