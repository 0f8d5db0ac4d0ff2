package number

import (
	"math"
	"strconv"
	"strings"
)

// Significant digits.
const (
	ShownDigits = 14 // of a number that Lua makes a string of
	ExactDigits = 17 // of a number that is an argument of a command
)

// Append appends a number as C's printf does with %.14g, or with other digits.
func Append(b []byte, f float64, digits int) []byte {
	switch {
	case math.Abs(f) < 1e14 && f == math.Trunc(f) && digits >= ShownDigits && (f != 0 || !math.Signbit(f)):
		return strconv.AppendInt(b, int64(f), 10)
	case math.IsNaN(f):
		if math.Signbit(f) {
			b = append(b, '-')
		}
		return append(b, "nan"...)
	case math.IsInf(f, 1):
		return append(b, "inf"...)
	case math.IsInf(f, -1):
		return append(b, "-inf"...)
	}
	return strconv.AppendFloat(b, f, 'g', digits, 64)
}

// Format returns the string that Lua makes of a number.
func Format(f float64) string { return string(Append(make([]byte, 0, 24), f, ShownDigits)) }

// Truncate converts a number to an integer as x86 does: what does not fit becomes the smallest one.
func Truncate(f float64) int64 {
	if math.IsNaN(f) || f >= math.MaxInt64 || f < math.MinInt64 {
		return math.MinInt64
	}
	return int64(f)
}

// Spaces are the characters of C's isspace.
const Spaces = " \t\n\v\f\r"

// Parse reads a number as Lua 5.1 does with C's strtod: decimal, hexadecimal, inf and nan.
func Parse(s string) (float64, bool) {
	s, _, _ = strings.Cut(s, "\x00")
	s = strings.Trim(s, Spaces)
	if s == "" || strings.Contains(s, "_") {
		return 0, false
	}
	if i := strings.IndexAny(s, "xX"); i > 0 && !strings.ContainsAny(s, "pP") {
		s += "p0" // Go wants an exponent
	}
	switch {
	case strings.EqualFold(s, "nan") || strings.EqualFold(s, "+nan"):
		return nan, true
	case strings.EqualFold(s, "-nan"):
		return invalid, true
	}
	f, err := strconv.ParseFloat(s, 64)
	if err != nil && !math.IsInf(f, 0) {
		return 0, false
	}
	return f, true
}

// PrefixLength returns how many bytes at the beginning of a text C's strtod would read as a number.
func PrefixLength(s string) int {
	n := 0
	if n < len(s) && (s[n] == '-' || s[n] == '+') {
		n++
	}
	word := strings.ToLower(s[n:min(len(s), n+len("infinity"))])
	for _, w := range []string{"infinity", "inf", "nan"} {
		if strings.HasPrefix(word, w) {
			return n + len(w)
		}
	}
	digits, exponent := "0123456789", byte('e')
	const hexDigits = "0123456789abcdefABCDEF"
	if len(word) > 2 && word[:2] == "0x" && (strings.IndexByte(hexDigits, word[2]) >= 0 || word[2] == '.') {
		digits, exponent = hexDigits, 'p'
		n += 2
	}
	count := func(in string) {
		for n < len(s) && strings.IndexByte(in, s[n]) >= 0 {
			n++
		}
	}
	count(digits)
	if n < len(s) && s[n] == '.' {
		n++
		count(digits)
	}
	if n < len(s) && s[n]|0x20 == exponent {
		before := n
		if n++; n < len(s) && (s[n] == '-' || s[n] == '+') {
			n++
		}
		first := n
		if count("0123456789"); n == first {
			return before
		}
	}
	return n
}
