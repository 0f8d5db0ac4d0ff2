package stdlib

import (
	"fmt"
	"math"
	"strings"

	"github.com/dynaring/dynaring/resp/lua/number"
	"github.com/dynaring/dynaring/resp/lua/vm"
)

// format is string.format, with C's printf.
func format(th *vm.Thread) int {
	f := th.CheckString(1)
	out := th.NewBuffer()
	arg := 1
	for i := 0; i < len(f); {
		if f[i] != '%' {
			plain, _, _ := strings.Cut(f[i:], "%")
			out.Add(plain)
			i += len(plain)
			continue
		}
		if i++; i < len(f) && f[i] == '%' {
			out.Add("%")
			i++
			continue
		}
		if arg++; arg > th.Top() {
			th.FailArg(arg, "no value")
		}
		s := scanSpec(th, f[i:])
		i += s.size
		if text, ok := th.Arg(arg).AsString(); ok && s.verb == 'q' {
			out.Grow(2*len(text) + 2*strings.Count(text, "\x00"))
		} else if ok && s.precision < 0 {
			out.Grow(len(text))
		}
		out.B = s.append(th, out.B, arg)
		out.Grow(0)
	}
	return th.Return(out.Finish())
}

// spec is what stands after a % in a format.
type spec struct {
	minus, plus, space, sharp, zero bool
	width, precision                int // precision is -1 if there is none
	verb                            byte
	size                            int
}

func scanSpec(th *vm.Thread, f string) spec {
	s := spec{precision: -1}
	at := func() byte {
		if s.size < len(f) {
			return f[s.size]
		}
		return 0
	}
	for ; at() != 0 && strings.IndexByte("-+ #0", at()) >= 0; s.size++ {
		switch at() {
		case '-':
			s.minus = true
		case '+':
			s.plus = true
		case ' ':
			s.space = true
		case '#':
			s.sharp = true
		case '0':
			s.zero = true
		}
	}
	if s.size >= len("-+ #0")+1 {
		th.Fail("invalid format (repeated flags)")
	}
	number := func() (n int) {
		for range 2 {
			if c := at(); '0' <= c && c <= '9' {
				n = n*10 + int(c-'0')
				s.size++
			}
		}
		return n
	}
	s.width = number()
	if at() == '.' {
		s.size++
		s.precision = number()
	}
	if c := at(); '0' <= c && c <= '9' {
		th.Fail("invalid format (width or precision too long)")
	}
	s.verb = at()
	s.size++
	return s
}

func (s spec) append(th *vm.Thread, out []byte, arg int) []byte {
	switch s.verb {
	case 'c':
		s.zero = false
		c := byte(number.Truncate(th.CheckNumber(arg)))
		if c == 0 { // it ends C's string
			return append(out, strings.Repeat(" ", max(s.width-1, 0)*btoi(!s.minus))...)
		}
		return s.pad(out, string([]byte{c}), "")
	case 'd', 'i':
		return s.integer(out, number.Truncate(th.CheckNumber(arg)))
	case 'o', 'u', 'x', 'X':
		return s.unsigned(out, th.CheckNumber(arg))
	case 'e', 'E', 'f', 'g', 'G':
		return s.float(out, th.CheckNumber(arg))
	case 'q':
		return appendQuoted(out, th.CheckString(arg))
	case 's':
		text := th.CheckString(arg)
		if s.precision < 0 && len(text) >= 100 {
			return append(out, text...)
		}
		text, _, _ = strings.Cut(text, "\x00")
		if s.precision >= 0 && len(text) > s.precision {
			text = text[:s.precision]
		}
		s.zero = false
		return s.pad(out, text, "")
	}
	th.Fail("invalid option '%%%s' to 'format'", strings.TrimRight(string([]byte{s.verb}), "\x00"))
	return nil
}

func btoi(b bool) int {
	if b {
		return 1
	}
	return 0
}

// pad appends a text with a sign before it, in the item's width.
func (s spec) pad(out []byte, text, sign string) []byte {
	missing := max(s.width-len(text)-len(sign), 0)
	switch {
	case s.minus:
		out = append(append(out, sign...), text...)
		return append(out, strings.Repeat(" ", missing)...)
	case s.zero:
		out = append(append(out, sign...), strings.Repeat("0", missing)...)
		return append(out, text...)
	}
	out = append(out, strings.Repeat(" ", missing)...)
	return append(append(out, sign...), text...)
}

func (s spec) sign(negative bool) string {
	switch {
	case negative:
		return "-"
	case s.plus:
		return "+"
	case s.space:
		return " "
	}
	return ""
}

// digits returns an integer with at least as many digits as the precision says.
func (s *spec) digits(text string) string {
	if s.precision >= 0 {
		s.zero = false
		if s.precision == 0 && text == "0" && !(s.verb == 'o' && s.sharp) {
			return ""
		}
		text = strings.Repeat("0", max(s.precision-len(text), 0)) + text
	}
	return text
}

func (s spec) integer(out []byte, n int64) []byte {
	size := uint64(n)
	if n < 0 {
		size = -size
	}
	text := s.digits(fmt.Sprint(size))
	return s.pad(out, text, s.sign(n < 0))
}

func (s spec) unsigned(out []byte, f float64) []byte {
	n := uint64(number.Truncate(f))
	if f >= math.MaxInt64 {
		n = uint64(f)
	}
	prefix := ""
	var text string
	switch s.verb {
	case 'o':
		text = fmt.Sprintf("%o", n)
		if s.sharp && n != 0 {
			text = "0" + text
		}
	case 'u':
		text = fmt.Sprint(n)
	default:
		text = fmt.Sprintf("%x", n)
		if s.sharp && n != 0 {
			prefix = "0x"
		}
		if s.verb == 'X' {
			text, prefix = strings.ToUpper(text), strings.ToUpper(prefix)
		}
	}
	return s.pad(out, s.digits(text), prefix)
}

func (s spec) float(out []byte, f float64) []byte {
	if math.IsInf(f, 0) || math.IsNaN(f) {
		text := "inf"
		if math.IsNaN(f) {
			text = "nan"
		}
		if s.verb < 'a' {
			text = strings.ToUpper(text)
		}
		s.zero = false
		return s.pad(out, text, s.sign(math.Signbit(f)))
	}
	if s.precision < 0 {
		s.precision = 6
	}
	if s.precision == 0 && s.verb|0x20 == 'g' {
		s.precision = 1
	}
	flag := ""
	if s.sharp {
		flag = "#"
	}
	text := fmt.Sprintf("%"+flag+".*"+string([]byte{s.verb}), s.precision, math.Abs(f))
	return s.pad(out, text, s.sign(math.Signbit(f)))
}

func appendQuoted(out []byte, s string) []byte {
	out = append(out, '"')
	for i := range len(s) {
		switch c := s[i]; c {
		case '"', '\\', '\n':
			out = append(out, '\\', c)
		case '\r':
			out = append(out, `\r`...)
		case 0:
			out = append(out, `\000`...)
		default:
			out = append(out, c)
		}
	}
	return append(out, '"')
}
