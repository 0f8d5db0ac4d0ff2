package stdlib

import (
	"strings"

	"github.com/dynaring/dynaring/resp/lua/vm"
)

var stringFunctions = Functions{
	"byte":    stringByte,
	"char":    stringChar,
	"dump":    dump,
	"find":    func(th *vm.Thread) int { return find(th, true) },
	"format":  format,
	"gmatch":  gmatch,
	"gsub":    gsub,
	"len":     func(th *vm.Thread) int { return th.Return(vm.Int(len(th.CheckString(1)))) },
	"lower":   mapped(func(c byte) byte { return shiftCase(c, 'A', 'Z') }),
	"match":   func(th *vm.Thread) int { return find(th, false) },
	"rep":     repeat,
	"reverse": reverse,
	"sub":     sub,
	"upper":   mapped(func(c byte) byte { return shiftCase(c, 'a', 'z') }),
}

// dump always fails: there is no format for compiled code, and Redis would not load it either.
func dump(th *vm.Thread) int {
	th.Check(1, vm.KindFunction)
	th.Fail("unable to dump given function")
	return 0
}

func shiftCase(c, from, to byte) byte {
	if from <= c && c <= to {
		return c ^ 0x20
	}
	return c
}

// fromEnd returns a position in a string of n bytes; a negative one counts from the end.
func fromEnd(i, n int) int {
	if i < 0 {
		i += n + 1
	}
	return max(i, 0)
}

func sub(th *vm.Thread) int {
	s := th.CheckString(1)
	from := max(fromEnd(th.CheckInteger(2), len(s)), 1)
	to := min(fromEnd(th.OptInteger(3, -1), len(s)), len(s))
	if from > to {
		return th.Return(th.String(""))
	}
	return th.Return(th.Substring(s[from-1 : to]))
}

func stringByte(th *vm.Thread) int {
	s := th.CheckString(1)
	from := fromEnd(th.OptInteger(2, 1), len(s))
	to := min(fromEnd(th.OptInteger(3, from), len(s)), len(s))
	from = max(from, 1)
	if !th.HasRoom(to - from + 1) {
		th.Fail("stack overflow (string slice too long)")
	}
	for i := from; i <= to; i++ {
		th.Push(vm.Int(int(s[i-1])))
	}
	return max(to-from+1, 0)
}

func stringChar(th *vm.Thread) int {
	b := make([]byte, th.Top())
	for i := range b {
		c := th.CheckInt(i + 1)
		if c < 0 || c > 255 {
			th.FailArg(i+1, "invalid value")
		}
		b[i] = byte(c)
	}
	return th.Return(th.Bytes(b))
}

func mapped(f func(byte) byte) vm.Native {
	return func(th *vm.Thread) int {
		s := th.CheckString(1)
		th.Allocate(len(s))
		b := make([]byte, len(s))
		for i := range b {
			b[i] = f(s[i])
		}
		return th.Return(th.Bytes(b))
	}
}

func reverse(th *vm.Thread) int {
	s := th.CheckString(1)
	th.Allocate(len(s))
	b := make([]byte, len(s))
	for i := range b {
		b[len(b)-1-i] = s[i]
	}
	return th.Return(th.Bytes(b))
}

func repeat(th *vm.Thread) int {
	s, n := th.CheckString(1), max(th.CheckInt(2), 0)
	th.Allocate(len(s) * n)
	return th.Return(th.String(strings.Repeat(s, n)))
}

const specials = "^$*+?.([%-"

// find is string.find and string.match.
func find(th *vm.Thread, positions bool) int {
	s, p := th.CheckString(1), th.CheckString(2)
	from := min(max(fromEnd(th.OptInteger(3, 1), len(s))-1, 0), len(s))
	if positions && (th.Arg(4).IsTrue() || !strings.ContainsAny(CString(p), specials)) {
		i := strings.Index(s[from:], p)
		if i < 0 {
			return th.Return(vm.Nil)
		}
		return th.Return(vm.Int(from+i+1), vm.Int(from+i+len(p)))
	}
	m := matcher{th: th, s: s, p: CString(p)}
	start, anchored := 0, m.pat(0) == '^'
	if anchored {
		start = 1
	}
	for ; from <= len(s); from++ {
		m.level = 0
		if e := m.match(from, start); e >= 0 {
			if !positions {
				return m.push(from, e, true)
			}
			th.Push(vm.Int(from + 1))
			th.Push(vm.Int(e))
			return 2 + m.push(from, e, false)
		}
		if anchored {
			break
		}
	}
	return th.Return(vm.Nil)
}

// CString returns what C sees of a string, such as a pattern: the part before the first zero byte.
func CString(p string) string {
	p, _, _ = strings.Cut(p, "\x00")
	return p
}

func gmatch(th *vm.Thread) int {
	s, p := th.CheckString(1), CString(th.CheckString(2))
	from := 0
	th.Push(th.NewNative(func(th *vm.Thread) int {
		m := matcher{th: th, s: s, p: p}
		for ; from <= len(s); from++ {
			m.level = 0
			if e := m.match(from, 0); e >= 0 {
				start := from
				from = e
				if e == start {
					from++
				}
				return m.push(start, e, true)
			}
		}
		return 0
	}, th.Arg(1), th.Arg(2)))
	return 1
}

func gsub(th *vm.Thread) int {
	s, p := th.CheckString(1), CString(th.CheckString(2))
	most := th.OptInt(4, len(s)+1)
	by := th.Arg(3)
	switch by.Kind() {
	case vm.KindString, vm.KindNumber, vm.KindTable, vm.KindFunction:
	default:
		th.FailArg(3, "string/function/table expected")
	}
	m := matcher{th: th, s: s, p: p}
	start, anchored := 0, m.pat(0) == '^'
	if anchored {
		start = 1
	}
	out := th.NewBuffer()
	from, n := 0, 0
	for n < most {
		m.level = 0
		e := m.match(from, start)
		if e >= 0 {
			n++
			m.replace(&out, by, from, e)
		}
		if e > from {
			from = e
		} else if from < len(s) {
			out.Add(s[from : from+1])
			from++
		} else {
			break
		}
		if anchored {
			break
		}
	}
	out.Add(s[from:])
	return th.Return(out.Finish(), vm.Int(n))
}

// replace appends what stands for a match.
func (m *matcher) replace(out *vm.Buffer, by vm.Value, from, to int) {
	var value vm.Value
	switch by.Kind() {
	case vm.KindTable:
		value = m.th.Index(by, m.captured(0, from, to))
	case vm.KindFunction:
		m.th.Push(by)
		m.th.Call(m.push(from, to, true), 1)
		value = m.th.Pop()
	default:
		text, _ := by.ToString()
		m.expand(out, text, from, to)
		return
	}
	if !value.IsTrue() {
		out.Add(m.s[from:to])
		return
	}
	text, ok := value.ToString()
	if !ok {
		m.th.Fail("invalid replacement value (a %s)", value.Kind())
	}
	out.Add(text)
}

// expand appends a replacement, in which %1 stands for a capture.
func (m *matcher) expand(out *vm.Buffer, text string, from, to int) {
	for i := 0; i < len(text); i++ {
		if text[i] != '%' {
			out.Add(text[i : i+1])
			continue
		}
		i++
		switch {
		case i == len(text):
			out.Add("\x00")
		case text[i] == '0':
			out.Add(m.s[from:to])
		case '1' <= text[i] && text[i] <= '9':
			s, _ := m.captured(int(text[i]-'1'), from, to).ToString()
			out.Add(s)
		default:
			out.Add(text[i : i+1])
		}
	}
}
