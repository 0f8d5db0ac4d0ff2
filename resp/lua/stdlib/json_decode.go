package stdlib

import (
	"strings"

	"github.com/dynaring/dynaring/resp/lua/number"
	"github.com/dynaring/dynaring/resp/lua/vm"
)

// jsonDecoder reads what cjson reads, which is more than JSON: hexadecimal numbers, inf and nan.
type jsonDecoder struct {
	*jsonOptions
	th    *vm.Thread
	s     string
	at    int
	depth int
}

// token is the next part of a text, with the name that errors give it.
type token struct {
	name  string
	at    int
	value vm.Value // of a string, number, boolean or null
}

const (
	objectBegin = "T_OBJ_BEGIN"
	objectEnd   = "T_OBJ_END"
	arrayBegin  = "T_ARR_BEGIN"
	arrayEnd    = "T_ARR_END"
	stringToken = "T_STRING"
	numberToken = "T_NUMBER"
	boolToken   = "T_BOOLEAN"
	nullToken   = "T_NULL"
	colon       = "T_COLON"
	comma       = "T_COMMA"
	textEnd     = "T_END"
)

var punctuation = map[byte]string{'{': objectBegin, '}': objectEnd, '[': arrayBegin, ']': arrayEnd, ':': colon, ',': comma, 0: textEnd}

func jsonDecode(th *vm.Thread, o *jsonOptions) int {
	if th.Top() != 1 {
		th.FailArg(1, "expected 1 argument")
	}
	d := jsonDecoder{jsonOptions: o, th: th, s: th.CheckString(1)}
	if len(d.s) >= 2 && (d.s[0] == 0 || d.s[1] == 0) {
		th.Fail("JSON parser does not support UTF-16 or UTF-32")
	}
	value := d.value(d.next())
	if t := d.next(); t.name != textEnd {
		d.refuse("the end", t)
	}
	return th.Return(value)
}

func (d *jsonDecoder) refuse(wanted string, found token) {
	d.th.Fail("Expected %s but found %s at character %d", wanted, found.name, found.at+1)
}

// byte returns the byte at a position; 0 after the end.
func (d *jsonDecoder) byte(i int) byte {
	if i < len(d.s) {
		return d.s[i]
	}
	return 0
}

func (d *jsonDecoder) next() token {
	for strings.IndexByte(" \t\n\r", d.byte(d.at)) >= 0 && d.at < len(d.s) {
		d.at++
	}
	t := token{at: d.at}
	c := d.byte(d.at)
	if name, ok := punctuation[c]; ok {
		if c != 0 {
			d.at++
		}
		t.name = name
		return t
	}
	rest := d.s[d.at:]
	switch {
	case c == '"':
		return d.string()
	case c == '-' || '0' <= c && c <= '9':
		if d.refuseInvalids && isOddNumber(rest) {
			t.name = "invalid number"
			return t
		}
		return d.number()
	case strings.HasPrefix(rest, "true"), strings.HasPrefix(rest, "false"):
		t.name, t.value = boolToken, vm.Bool(c == 't')
		d.at += len("false") - btoi(c == 't')
	case strings.HasPrefix(rest, "null"):
		t.name, t.value = nullToken, vm.Null
		d.at += len("null")
	case strings.IndexByte("iInN+", c) >= 0 && !d.refuseInvalids && isOddNumber(rest):
		return d.number()
	default:
		t.name = "invalid token"
	}
	return t
}

// isOddNumber reports whether a number is one that JSON does not have.
func isOddNumber(s string) bool {
	if s[0] == '+' {
		return true
	}
	s = strings.TrimPrefix(s, "-") + "\x00\x00\x00"
	if s[0] == '0' {
		return s[1]|0x20 == 'x' || '0' <= s[1] && s[1] <= '9'
	}
	word := strings.ToLower(s[:3])
	return word == "inf" || word == "nan"
}

// number reads as much as C's strtod would.
func (d *jsonDecoder) number() token {
	t := token{name: numberToken, at: d.at}
	n := number.PrefixLength(d.s[d.at:])
	f, ok := number.Parse(d.s[d.at : d.at+n])
	if !ok {
		t.name = "invalid number"
		return t
	}
	t.value = vm.Number(f)
	d.at += n
	return t
}

func (d *jsonDecoder) value(t token) vm.Value {
	d.th.Work(1)
	switch t.name {
	case objectBegin:
		return d.object()
	case arrayBegin:
		return d.array()
	}
	if t.value.IsNil() {
		d.refuse("value", t)
	}
	return t.value
}

// descend returns a new table. It stays on the stack while it is filled, so that its memory counts.
func (d *jsonDecoder) descend() *vm.Table {
	if d.depth++; d.depth > min(d.decodeDepth, maxNested) {
		d.th.Fail("Found too many nested data structures (%d) at character %d", d.depth, d.at)
	}
	t := d.th.NewTable(0, 0)
	d.th.Push(t.Value())
	return t
}

func (d *jsonDecoder) ascend() vm.Value {
	d.depth--
	return d.th.Pop()
}

func (d *jsonDecoder) object() vm.Value {
	object := d.descend()
	t := d.next()
	for t.name != objectEnd {
		if t.name != stringToken {
			d.refuse("object key string", t)
		}
		key := t.value
		if t = d.next(); t.name != colon {
			d.refuse("colon", t)
		}
		d.th.Set(object, key, d.value(d.next()))
		if t = d.next(); t.name == objectEnd {
			break
		}
		if t.name != comma {
			d.refuse("comma or object end", t)
		}
		t = d.next()
		if t.name == objectEnd {
			d.refuse("object key string", t)
		}
	}
	return d.ascend()
}

func (d *jsonDecoder) array() vm.Value {
	array := d.descend()
	t := d.next()
	for i := 1; t.name != arrayEnd; i++ {
		d.th.SetAt(array, i, d.value(t))
		if t = d.next(); t.name == arrayEnd {
			break
		}
		if t.name != comma {
			d.refuse("comma or array end", t)
		}
		if t = d.next(); t.name == arrayEnd {
			d.refuse("value", t)
		}
	}
	return d.ascend()
}

func (d *jsonDecoder) string() token {
	t := token{name: stringToken, at: d.at}
	d.at++
	end := strings.IndexAny(d.s[d.at:], "\"\\\x00")
	if end >= 0 && d.s[d.at+end] == '"' { // nothing to translate
		t.value = d.th.Substring(d.s[d.at : d.at+end])
		d.at += end + 1
		return t
	}
	var out []byte
	for {
		switch c := d.byte(d.at); c {
		case '"':
			d.at++
			t.value = d.th.Bytes(out)
			return t
		case 0:
			return token{name: "unexpected end of string", at: d.at}
		case '\\':
			var problem string
			if out, problem = d.escape(out); problem != "" {
				return token{name: problem, at: d.at}
			}
		default:
			out = append(out, c)
			d.at++
		}
	}
}

var escapes = map[byte]byte{'"': '"', '\\': '\\', '/': '/', 'b': '\b', 't': '\t', 'n': '\n', 'f': '\f', 'r': '\r'}

func (d *jsonDecoder) escape(out []byte) ([]byte, string) {
	c := d.byte(d.at + 1)
	if c == 'u' {
		code, size := d.unicode()
		if size == 0 {
			return out, "invalid unicode escape code"
		}
		d.at += size
		return appendUTF8(out, code), ""
	}
	meant, ok := escapes[c]
	if !ok {
		return out, "invalid escape code"
	}
	d.at += 2
	return append(out, meant), ""
}

// unicode reads \u1234, or two of them that are one character. It returns the size 0 for an error.
func (d *jsonDecoder) unicode() (code, size int) {
	code = d.hex4(d.at + 2)
	if code < 0 {
		return 0, 0
	}
	if code&0xF800 != 0xD800 {
		return code, 6
	}
	low := -1
	if code&0x400 == 0 && d.byte(d.at+6) == '\\' && d.byte(d.at+7) == 'u' {
		low = d.hex4(d.at + 8)
	}
	if low < 0 || low&0xFC00 != 0xDC00 {
		return 0, 0
	}
	return (code&0x3FF<<10 | low&0x3FF) + 0x10000, 12
}

func (d *jsonDecoder) hex4(at int) int {
	n := 0
	for i := range 4 {
		digit := strings.IndexByte("0123456789abcdef", d.byte(at+i)|0x20)
		if c := d.byte(at + i); digit < 0 || c < '0' {
			return -1
		}
		n = n<<4 | digit
	}
	return n
}

// appendUTF8 also writes what is not a valid character.
func appendUTF8(b []byte, c int) []byte {
	switch {
	case c <= 0x7f:
		return append(b, byte(c))
	case c <= 0x7ff:
		return append(b, byte(c>>6)|0xC0, byte(c&0x3F)|0x80)
	case c <= 0xffff:
		return append(b, byte(c>>12)|0xE0, byte(c>>6&0x3F)|0x80, byte(c&0x3F)|0x80)
	}
	return append(b, byte(c>>18)|0xF0, byte(c>>12&0x3F)|0x80, byte(c>>6&0x3F)|0x80, byte(c&0x3F)|0x80)
}
