package decode

import "strings"

// ReplyError is an error reply, such as "NOQUORUM ...".
type ReplyError string

func (e ReplyError) Error() string { return string(e) }

// RedisError makes the error a server's reply for go-redis, as in its HasErrorPrefix.
func (ReplyError) RedisError() {}

// Code returns the error's first word, such as NOPERM.
func (e ReplyError) Code() string {
	code, _, _ := strings.Cut(string(e), " ")
	return code
}

// SyntaxError reports input that is not RESP, or exceeds a limit.
type SyntaxError struct {
	Reason string
	Found  string // the first bytes of what is wrong
	Offset int64  // where they are
}

func (e SyntaxError) Error() string { return e.Reason }
