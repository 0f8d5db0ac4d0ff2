package command

import (
	"slices"
	"strconv"
	"strings"

	"github.com/dynaring/dynaring/storage/codec"
)

// ParseInt reads a 64-bit decimal as Redis does.
func ParseInt(b []byte) (int64, error) {
	n, ok := codec.ParseInteger(b)
	if !ok {
		return 0, ErrNotInteger
	}
	return n, nil
}

// ParseCursor parses a SCAN cursor as Redis does, with C's strtoul: the empty string is 0, and
// negative numbers wrap around.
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

// Is reports whether an argument is the keyword w, ignoring case. w is given in upper case.
func Is(arg []byte, w string) bool {
	return len(arg) == len(w) && strings.EqualFold(string(arg), w)
}

// OneOf returns the index of the keyword that an argument is, ignoring case; -1 if it is none.
func OneOf(arg []byte, keywords ...string) int {
	return slices.IndexFunc(keywords, func(w string) bool { return Is(arg, w) })
}

// Quote returns an argument for use in an error message: cut at the first zero byte, as in C.
func Quote[T string | []byte](arg T) string {
	s, _, _ := strings.Cut(string(arg), "\x00")
	return s
}

// ParseInt32 reads a decimal number that has to fit 32 bits, as in Redis.
func ParseInt32(b []byte) (int64, error) {
	n, ok := codec.ParseInteger(b)
	switch {
	case !ok:
		return 0, ErrNotInteger
	case n != int64(int32(n)):
		return 0, ErrInt32
	}
	return n, nil
}

// Takes reports whether an arity allows n arguments, including the command's name.
func Takes(arity, n int) bool { return n == arity || arity < 0 && n >= -arity }

// AppendLower appends s with its ASCII letters in lower case.
func AppendLower(dst, s []byte) []byte {
	for _, c := range s {
		if c >= 'A' && c <= 'Z' {
			c += 'a' - 'A'
		}
		dst = append(dst, c)
	}
	return dst
}
