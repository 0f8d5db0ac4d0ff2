package lua

import (
	"bytes"
	"fmt"
	"strconv"

	"github.com/dynaring/dynaring/resp/lua/number"
	"github.com/dynaring/dynaring/resp/lua/vm"
)

// replyReader converts an encoded reply to Lua values.
type replyReader struct {
	th *vm.Thread
	b  []byte // what is left
}

// The fields of the tables that stand for replies.
var (
	okField  = vm.Constant("ok")
	errField = vm.Constant("err")
)

// decodeReply returns the value of a command's reply.
func decodeReply(th *vm.Thread, reply []byte) vm.Value {
	r := replyReader{th, reply}
	return r.next()
}

// malformed ends a script that has got a malformed reply. No input from a client can cause
// that.
func (r *replyReader) malformed() {
	refuse(r.th, fmt.Sprintf("malformed reply: %.40q", r.b))
}

func (r *replyReader) line() []byte {
	line, rest, ok := bytes.Cut(r.b, []byte("\r\n"))
	if !ok || len(line) == 0 {
		r.malformed()
	}
	r.b = rest
	return line
}

func (r *replyReader) next() vm.Value {
	line := r.line()
	kind, text := line[0], line[1:]
	switch kind {
	case '+':
		return record(r.th, okField, r.th.Bytes(text)).Value()
	case '-':
		t := errorTable(r.th, errorText(string(text)))
		r.th.SetField(t, "ignore_error_stats_update", vm.True)
		return t.Value()
	case '_':
		return vm.Nil
	case '#':
		return vm.Bool(string(text) == "t")
	case ',':
		f, _ := number.Parse(string(text))
		return r.field("double", vm.Number(f))
	case '(':
		return r.field("big_number", r.th.Bytes(text))
	}
	n, err := strconv.ParseInt(string(text), 10, 64)
	if err != nil {
		r.malformed()
	}
	switch {
	case kind == ':':
		return vm.Number(float64(n))
	case n < 0:
		return vm.False
	case kind == '$':
		return r.th.Bytes(r.bytes(int(n)))
	case kind == '=':
		b := r.bytes(int(n))
		if len(b) < len("txt:") {
			r.malformed()
		}
		t := record(r.th, r.th.String("format"), r.th.Bytes(b[:3]))
		r.th.SetField(t, "string", r.th.Bytes(b[4:]))
		return r.field("verbatim_string", t.Value())
	}
	return r.several(kind, int(n))
}

func (r *replyReader) bytes(n int) []byte {
	if n > len(r.b)-2 {
		r.malformed()
	}
	b := r.b[:n]
	r.b = r.b[n+2:]
	return b
}

func (r *replyReader) several(kind byte, n int) vm.Value {
	if n > len(r.b) {
		r.malformed()
	}
	switch kind {
	case '*', '>':
		t := r.th.NewList(n)
		r.th.Push(t.Value()) // so that its memory counts while it is filled
		for i := 1; i <= n; i++ {
			r.th.SetAt(t, i, r.next())
		}
		return r.th.Pop()
	case '~':
		return r.field("set", r.keyed(n, func() vm.Value { return vm.True }))
	case '%':
		return r.field("map", r.keyed(n, r.next))
	case '|': // attributes: scripts do not see them
		for range 2 * n {
			r.next()
		}
		return r.next()
	}
	r.malformed()
	return vm.Nil
}

// keyed reads n keys, and gives each a value.
func (r *replyReader) keyed(n int, value func() vm.Value) vm.Value {
	t := r.th.NewTable(0, 0)
	r.th.Push(t.Value())
	for range n {
		key := r.next()
		r.th.Set(t, key, value())
	}
	return r.th.Pop()
}

func (r *replyReader) field(name string, value vm.Value) vm.Value {
	return record(r.th, r.th.String(name), value).Value()
}

// record returns a table with one field.
func record(th *vm.Thread, name, value vm.Value) *vm.Table {
	t := th.NewTable(0, 1)
	th.Set(t, name, value)
	return t
}
