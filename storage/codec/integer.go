package codec

import "strconv"

// maxIntegerLen is the length of the longest 64-bit decimal.
const maxIntegerLen = len("-9223372036854775808")

// maxSafeDigits is the most digits that cannot overflow 64 bits.
const maxSafeDigits = 18

// ParseInteger reads a value as Redis does: a signed 64-bit decimal in its
// only canonical form, without spaces, plus sign or leading zeros.
func ParseInteger(b []byte) (int64, bool) {
	if len(b) == 0 || len(b) > maxIntegerLen {
		return 0, false
	}
	digits := b
	if b[0] == '-' {
		digits = b[1:]
	}
	if len(digits) == 0 || digits[0] == '0' && len(b) > 1 {
		return 0, false
	}
	var sum int64
	for _, c := range digits {
		if c < '0' || c > '9' {
			return 0, false
		}
		sum = 10*sum + int64(c-'0')
	}
	if len(digits) == len(b) && len(b) <= maxSafeDigits { // such as every length in a request
		return sum, true
	}
	n, err := strconv.ParseInt(string(b), 10, 64)
	return n, err == nil
}

// FormatInteger returns the decimal that [ParseInteger] reads as n.
func FormatInteger(n int64) []byte {
	return strconv.AppendInt(make([]byte, 0, maxIntegerLen), n, 10)
}
