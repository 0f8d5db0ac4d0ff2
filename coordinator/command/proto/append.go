package proto

import (
	"strconv"

	"github.com/tidwall/redcon"
)

// The versions of the protocol, as HELLO names them. A function with a parameter "protocol" writes
// the nearest RESP2 type where RESP2 lacks the type that is asked for.
const (
	RESP2 = 2
	RESP3 = 3
)

// CRLF ends every line of the protocol.
const CRLF = "\r\n"

// AppendOK appends the simple string OK.
func AppendOK(dst []byte) []byte { return redcon.AppendOK(dst) }

// AppendSimple appends a simple string. Line ends in s become spaces.
func AppendSimple(dst []byte, s string) []byte { return redcon.AppendString(dst, s) }

// AppendSimpleBytes is AppendSimple for bytes that are known to hold no line end. It does not
// convert them to a string, so the reply to a SET costs no allocation.
func AppendSimpleBytes(dst, b []byte) []byte { return appendLine(dst, '+', b) }

// AppendError appends an error whose text begins with its code. Line ends, which only a client's
// own words can have brought in, become spaces.
func AppendError(dst []byte, text string) []byte { return redcon.AppendError(dst, text) }

// AppendInt appends an integer.
func AppendInt(dst []byte, n int64) []byte { return redcon.AppendInt(dst, n) }

// AppendBulk appends a bulk string.
func AppendBulk(dst, b []byte) []byte { return redcon.AppendBulk(dst, b) }

// AppendBulkString is AppendBulk for a string.
func AppendBulkString(dst []byte, s string) []byte { return redcon.AppendBulkString(dst, s) }

// AppendBulkHeader begins a bulk string that is written in pieces. Its n bytes and CRLF follow.
func AppendBulkHeader(dst []byte, n int) []byte { return appendHeader(dst, '$', n) }

// AppendVerbatim appends a verbatim string; in RESP2 a bulk string. The format has three bytes.
func AppendVerbatim(dst []byte, format, text string, protocol int) []byte {
	if protocol < RESP3 {
		return AppendBulkString(dst, text)
	}
	dst = append(appendHeader(dst, '=', len(format)+1+len(text)), format...)
	return appendLine(dst, ':', text)
}

// AppendDouble appends a floating-point number, given as text; in RESP2 a bulk string.
func AppendDouble(dst, text []byte, protocol int) []byte {
	if protocol < RESP3 {
		return AppendBulk(dst, text)
	}
	return appendLine(dst, ',', text)
}

// AppendBigNumber appends an integer of any length, given as text without line ends; in RESP2 a
// bulk string.
func AppendBigNumber(dst []byte, text string, protocol int) []byte {
	if protocol < RESP3 {
		return AppendBulkString(dst, text)
	}
	return appendLine(dst, '(', text)
}

// AppendBoolean appends true or false; in RESP2 1 or 0.
func AppendBoolean(dst []byte, b bool, protocol int) []byte {
	n, text := int64(0), "f"
	if b {
		n, text = 1, "t"
	}
	if protocol < RESP3 {
		return AppendInt(dst, n)
	}
	return appendLine(dst, '#', text)
}

// AppendNull appends null.
func AppendNull(dst []byte, protocol int) []byte {
	if protocol < RESP3 {
		return redcon.AppendNull(dst)
	}
	return appendLine(dst, '_', "")
}

// AppendNullArray appends null in place of an array. Only RESP2 tells it from other nulls.
func AppendNullArray(dst []byte, protocol int) []byte {
	if protocol < RESP3 {
		return redcon.AppendArray(dst, -1)
	}
	return AppendNull(dst, protocol)
}

// AppendArray begins an array; n replies follow.
func AppendArray(dst []byte, n int) []byte { return redcon.AppendArray(dst, n) }

// AppendMap begins a map; n pairs of replies follow. In RESP2 it is an array of 2n replies.
func AppendMap(dst []byte, n, protocol int) []byte {
	if protocol < RESP3 {
		return AppendArray(dst, 2*n)
	}
	return appendHeader(dst, '%', n)
}

// AppendSet begins a set; n replies follow. In RESP2 it is an array.
func AppendSet(dst []byte, n, protocol int) []byte {
	if protocol < RESP3 {
		return AppendArray(dst, n)
	}
	return appendHeader(dst, '~', n)
}

// AppendPush begins an out-of-band message; n replies follow. In RESP2 it is an array.
func AppendPush(dst []byte, n, protocol int) []byte {
	if protocol < RESP3 {
		return AppendArray(dst, n)
	}
	return appendHeader(dst, '>', n)
}

// AppendCommand appends a command as a client sends it: an array of bulk strings.
func AppendCommand(dst []byte, args ...[]byte) []byte {
	dst = AppendArray(dst, len(args))
	for _, arg := range args {
		dst = AppendBulk(dst, arg)
	}
	return dst
}

func appendHeader(dst []byte, kind byte, n int) []byte {
	return append(strconv.AppendInt(append(dst, kind), int64(n), 10), CRLF...)
}

func appendLine[T string | []byte](dst []byte, kind byte, text T) []byte {
	return append(append(append(dst, kind), text...), CRLF...)
}
