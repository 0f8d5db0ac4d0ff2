package frame

import (
	"bytes"
	"errors"
	"slices"
	"strconv"
	"strings"

	"github.com/dynaring/dynaring/cmd/internal/node/status/report"
)

// ReplyError is the error reply of a command.
type ReplyError string

func (e ReplyError) Error() string { return string(e) }

// Code returns the error's first word, such as NOPERM.
func (e ReplyError) Code() string {
	code, _, _ := strings.Cut(string(e), " ")
	return code
}

// DescribeUnanswered says which nodes a reply of DCLUSTER HOTKEYS, BIGKEYS or SLOWLOG leaves out, and
// why; "" if it covers all.
func DescribeUnanswered(reply report.Record) string {
	outdated := reply.Texts("outdated")
	silent := slices.DeleteFunc(reply.Texts("unanswered"), func(name string) bool { return slices.Contains(outdated, name) })
	var sentences []string
	if len(silent) > 0 {
		sentences = append(sentences, "No answer from "+strings.Join(silent, ", ")+".")
	}
	if len(outdated) > 0 {
		sentences = append(sentences, "The previous release, which does not report this, runs on "+strings.Join(outdated, ", ")+".")
	}
	return strings.Join(sentences, " ")
}

var errMalformedReply = errors.New("a command's reply is not RESP2")

// decodeReply decodes the RESP2 reply that data begins with, and returns the bytes after it.
func decodeReply(data []byte) (reply any, rest []byte, err error) {
	line, rest, ok := bytes.Cut(data, []byte("\r\n"))
	if !ok || len(line) == 0 {
		return nil, nil, errMalformedReply
	}
	kind, text := line[0], string(line[1:])
	switch kind {
	case '+':
		return text, rest, nil
	case '-':
		return ReplyError(text), rest, nil
	}
	n, err := strconv.ParseInt(text, 10, 64)
	switch {
	case err != nil:
	case kind == ':':
		return n, rest, nil
	case n < 0:
		return nil, rest, nil
	case kind == '$' && n <= int64(len(rest)-2):
		return string(rest[:n]), rest[n+2:], nil
	case kind == '*' && n <= int64(len(rest)):
		return decodeArray(rest, int(n))
	}
	return nil, nil, errMalformedReply
}

func decodeArray(data []byte, n int) (reply any, rest []byte, err error) {
	items := make([]any, n)
	for i := range items {
		if items[i], data, err = decodeReply(data); err != nil {
			return nil, nil, err
		}
	}
	return items, data, nil
}
