package proto

import (
	"fmt"
	"strconv"
	"strings"
)

// SplitLine splits an inline command, or a line of redis.conf, into its words as Redis
// does (sdssplitargs): double quotes with escapes, single quotes with \' alone. ok
// is false if a quote is not closed or not followed by a space. The
// arguments are copies, and never nil.
func SplitLine(line []byte) (args [][]byte, ok bool) {
	for i := 0; ; {
		for i < len(line) && isSpace(line[i]) {
			i++
		}
		if i == len(line) {
			return args, true
		}
		arg, n, ok := inlineArg(line[i:])
		if !ok {
			return nil, false
		}
		args = append(args, arg)
		i += n
	}
}

// inlineArg reads one argument, in which quoted parts may follow plain ones;
// n is the bytes read.
func inlineArg(s []byte) (arg []byte, n int, ok bool) {
	arg = []byte{}
	for n < len(s) {
		switch c := s[n]; c {
		case ' ', '\n', '\r', '\t':
			return arg, n, true
		case '"', '\'':
			var used int
			if arg, used, ok = quoted(arg, s[n+1:], c); !ok {
				return nil, 0, false
			}
			return arg, n + 1 + used, true
		default:
			arg = append(arg, c)
			n++
		}
	}
	return arg, n, true
}

// quoted appends the text up to the closing quote to arg; n is the bytes read,
// the quote included.
func quoted(arg, s []byte, quote byte) (_ []byte, n int, ok bool) {
	for n < len(s) {
		c := s[n]
		switch {
		case c == quote:
			n++
			return arg, n, n == len(s) || isSpace(s[n])
		case c == '\\' && quote == '\'' && n+1 < len(s) && s[n+1] == '\'':
			c, n = '\'', n+1
		case c == '\\' && quote == '"' && n+1 < len(s):
			var used int
			c, used = escaped(s[n+1:])
			n += used
		}
		arg = append(arg, c)
		n++
	}
	return nil, 0, false
}

// The control characters that have a backslash escape, and the letters of these escapes.
const (
	controls = "\n\r\t\b\a"
	letters  = "nrtba"
)

// escaped decodes the escape that follows a backslash, and returns its length.
func escaped(s []byte) (c byte, n int) {
	if len(s) >= 3 && s[0] == 'x' {
		if code, err := strconv.ParseUint(string(s[1:3]), 16, 8); err == nil {
			return byte(code), 3
		}
	}
	if i := strings.IndexByte(letters, s[0]); i >= 0 {
		return controls[i], 1
	}
	return s[0], 1
}

func isSpace(c byte) bool { return c == ' ' || c >= '\t' && c <= '\r' }

// AppendQuoted appends s in double quotes, with the escapes that SplitLine reads.
func AppendQuoted(dst, s []byte) []byte {
	dst = append(dst, '"')
	for _, c := range s {
		switch {
		case c == '"' || c == '\\':
			dst = append(dst, '\\', c)
		case c >= ' ' && c <= '~':
			dst = append(dst, c)
		default:
			dst = appendEscaped(dst, c)
		}
	}
	return append(dst, '"')
}

func appendEscaped(dst []byte, c byte) []byte {
	if i := strings.IndexByte(controls, c); i >= 0 {
		return append(dst, '\\', letters[i])
	}
	return fmt.Appendf(dst, `\x%02x`, c)
}
