package command

import (
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/dynaring/dynaring/storage/version"
)

// ParseInt reads a 64-bit decimal as Redis does.
func ParseInt(b []byte) (int64, error) {
	n, ok := version.ParseInteger(b)
	if !ok {
		return 0, ErrNotInteger
	}
	return n, nil
}

// leadingInt reads a number as Redis does to find a command's keys, by C's atoi: what follows the
// digits does not count, and 32 bits are kept.
func leadingInt(b []byte) int {
	text := strings.TrimLeft(string(b), " \t\n\v\f\r")
	end := 0
	for end < len(text) && (text[end] >= '0' && text[end] <= '9' || end == 0 && (text[0] == '-' || text[0] == '+')) {
		end++
	}
	n, _ := strconv.ParseInt(text[:end], 10, 64) // 0 without digits, and the limit beyond it
	return int(int32(n))
}

// ParseCursor reads the cursor of a SCAN as Redis does, by C's strtoul: an empty text is 0, and
// negative numbers are there too.
func ParseCursor(b []byte) (uint64, error) {
	text := Quote(string(b))
	if text == "" {
		return 0, nil
	}
	digits := text
	if text[0] == '-' || text[0] == '+' {
		digits = text[1:]
	}
	n, err := strconv.ParseUint(digits, 10, 64)
	if err != nil {
		return 0, errCursor
	}
	if text[0] == '-' {
		n = -n
	}
	return n, nil
}

// Is reports whether an option's word is w, given in upper case.
func Is(arg []byte, w string) bool {
	return len(arg) == len(w) && strings.EqualFold(string(arg), w)
}

// OneOf returns which of some words, given in upper case, an argument is; -1: none.
func OneOf(arg []byte, words ...string) int {
	return slices.IndexFunc(words, func(w string) bool { return Is(arg, w) })
}

// TimeUnit is how an expiry is given.
type TimeUnit uint8

const (
	inSeconds TimeUnit = iota
	inMillis
	atSecond
	atMilli
)

// TimeUnits are those of the commands whose names say them.
var TimeUnits = map[string]TimeUnit{
	"expire": inSeconds, "pexpire": inMillis, "expireat": atSecond, "pexpireat": atMilli, "setex": inSeconds, "psetex": inMillis,
}

// TimeUnitOf returns the unit that a word of SET or DPUT names.
func TimeUnitOf(arg []byte) (TimeUnit, bool) {
	u := OneOf(arg, "EX", "PX", "EXAT", "PXAT")
	return TimeUnit(u), u >= 0
}

// ParseExpiry reads the expiry of a write as SET does: in Unix ms, and
// positive before the present is added.
func ParseExpiry(name string, arg []byte, unit TimeUnit, now int64) (int64, error) {
	n, err := ParseInt(arg)
	switch {
	case err != nil:
		return 0, err
	case n <= 0:
		return 0, ErrExpireTime(name)
	}
	return UnixMillis(name, n, unit, now)
}

// UnixMillis returns the Unix ms that a command's number of some unit stands for.
func UnixMillis(name string, n int64, unit TimeUnit, now int64) (int64, error) {
	if unit == inSeconds || unit == atSecond {
		if n > math.MaxInt64/1000 || n < math.MinInt64/1000 {
			return 0, ErrExpireTime(name)
		}
		n *= 1000
	}
	if unit == inSeconds || unit == inMillis {
		if n > math.MaxInt64-now {
			return 0, ErrExpireTime(name)
		}
		n += now
	}
	return n, nil
}

// Quote returns a client's word for a message, cut at the first zero byte, as C does.
func Quote[T string | []byte](word T) string {
	s, _, _ := strings.Cut(string(word), "\x00")
	return s
}

// ParseInt32 reads a decimal number that has to fit 32 bits, as in Redis.
func ParseInt32(b []byte) (int64, error) {
	n, ok := version.ParseInteger(b)
	switch {
	case !ok:
		return 0, ErrNotInteger
	case n != int64(int32(n)):
		return 0, ErrInt32
	}
	return n, nil
}

// Takes reports whether a command of an arity may have n arguments, its name included.
func Takes(arity, n int) bool { return n == arity || arity < 0 && n >= -arity }

// AppendLower appends a client's word in lower case.
func AppendLower(dst, s []byte) []byte {
	for _, c := range s {
		if c >= 'A' && c <= 'Z' {
			c += 'a' - 'A'
		}
		dst = append(dst, c)
	}
	return dst
}
