package command

import (
	"bytes"
	"errors"
	"math"
	"math/big"
	"regexp"
	"strconv"
	"strings"

	"github.com/dynaring/dynaring/storage/version/zset"
)

const (
	errNotFloat = Fault("ERR value is not a valid float")
	errInfinite = Fault("ERR increment would produce NaN or Infinity")
)

// The floats of INCRBYFLOAT emulate the x86 long double that Redis uses: a mantissa of 64 bits,
// and an exponent of 15 bits.
const (
	floatBits        = 64
	floatMaxExponent = 16384
	floatExponent    = 6          // digits of an exponent; no valid mantissa can offset more
	floatDigits      = 17         // decimal places in the output
	floatText        = 5*1024 - 1 // the longest input, in bytes
)

// floatNothing is the largest number that underflows to zero: half of the smallest subnormal.
var floatNothing = new(big.Float).SetMantExp(big.NewFloat(1), -16446)

// floatForm is a number as strtold reads it, hexadecimal ones included.
var floatForm = regexp.MustCompile(`^[+-]?(?:(?:(\d+\.?\d*|\.\d+)(?:[eE]([+-]?\d+))?)|0[xX]([0-9a-fA-F]+\.?[0-9a-fA-F]*|\.[0-9a-fA-F]+)(?:[pP]([+-]?\d+))?)$`)

var infiniteForm = regexp.MustCompile(`^(?i)[+-]?inf(inity)?$`)

// ParseFloat parses a long double. For infinity it returns nil and no error.
func ParseFloat(b []byte) (*big.Float, error) {
	if len(b) > floatText {
		return nil, errNotFloat
	}
	if infiniteForm.Match(b) {
		return nil, nil
	}
	m := floatForm.FindSubmatch(b)
	if m == nil {
		return nil, errNotFloat
	}
	mantissa, exponent, base := m[1], m[2], 10
	if mantissa == nil {
		mantissa, exponent, base = m[3], m[4], 0
	}
	switch {
	case len(bytes.Trim(mantissa, "0.")) == 0:
		return new(big.Float).SetPrec(floatBits), nil
	case len(bytes.TrimLeft(exponent, "+-0")) > floatExponent:
		return nil, errNotFloat // big would compute 10^(10^9)
	}
	f, _, err := big.ParseFloat(string(b), base, floatBits, big.ToNearestEven)
	if err != nil || f.MantExp(nil) > floatMaxExponent || new(big.Float).Abs(f).Cmp(floatNothing) <= 0 {
		return nil, errNotFloat
	}
	return f, nil
}

// FormatFloat formats a float as INCRBYFLOAT does: without an exponent or trailing zeros.
func FormatFloat(f *big.Float) []byte {
	s := f.Text('f', floatDigits)
	s = strings.TrimRight(strings.TrimRight(s, "0"), ".")
	if s == "-0" || s == "" {
		s = "0"
	}
	return []byte(s)
}

// parseDouble parses the whole text as C's strtod does, including hexadecimal numbers. rounded
// reports an overflow or underflow: f is then infinite, zero or subnormal.
func parseDouble(text string) (f float64, rounded, ok bool) {
	digits, isHex := strings.CutPrefix(strings.ToLower(strings.TrimLeft(text, "+-")), "0x")
	exponent := "e"
	if isHex {
		exponent = "p"
	}
	mantissa, _, hasExponent := strings.Cut(digits, exponent)
	if isHex && !hasExponent {
		text += "p0" // Go wants an exponent
	}
	f, err := strconv.ParseFloat(text, 64)
	isTooLarge := errors.Is(err, strconv.ErrRange)
	isTooSmall := math.Abs(f) < smallestNormal && strings.ContainsAny(mantissa, "123456789abcdef")
	return f, isTooLarge || isTooSmall, (err == nil || isTooLarge) && !math.IsNaN(f) && !strings.Contains(text, "_")
}

// smallestNormal is the smallest positive double with full precision.
const smallestNormal = 0x1p-1022

// ParseLooseDouble parses a double as Redis does for score ranges and SORT: the text ends at
// the first zero byte, leading spaces are ignored, and the empty string is 0. rounded reports
// an overflow or underflow.
func ParseLooseDouble(arg []byte) (f float64, rounded, ok bool) {
	text := Quote(string(arg))
	if text == "" {
		return 0, false, true
	}
	return parseDouble(strings.TrimLeft(text, " \t\n\v\f\r"))
}

// AddFloats returns the formatted sum of two results of ParseFloat. It fails if an operand or
// the sum is infinite.
func AddFloats(a, b *big.Float) ([]byte, error) {
	if a == nil || b == nil {
		return nil, errInfinite
	}
	sum := new(big.Float).SetPrec(floatBits).Add(a, b)
	if sum.Sign() != 0 && sum.MantExp(nil) > floatMaxExponent {
		return nil, errInfinite
	}
	return FormatFloat(sum), nil
}

// ParseScore reads a score, or a weight.
func ParseScore(arg []byte) (float64, error) {
	f, rounded, ok := parseDouble(string(arg))
	if !ok || rounded && (f == 0 || math.IsInf(f, 0)) {
		return 0, errNotFloat
	}
	return f, nil
}

// AppendScore appends a score as C's %.17g does.
func AppendScore(dst []byte, f float64) []byte {
	switch {
	case math.IsInf(f, 1):
		return append(dst, "inf"...)
	case math.IsInf(f, -1):
		return append(dst, "-inf"...)
	}
	if n, whole := zset.ScoreAsInteger(f); whole && n != 0 { // a faster way to the same digits; 0 may have a sign
		return strconv.AppendInt(dst, n, 10)
	}
	return strconv.AppendFloat(dst, f, 'g', 17, 64)
}
