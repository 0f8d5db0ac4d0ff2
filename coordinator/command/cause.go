package command

import (
	"errors"

	"github.com/dynaring/dynaring/replica/budget"
	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/storage"
)

// This file is how an error keeps its identity between nodes. It travels as its text, which is for people, and as the
// [peer.Code] of its cause, which is for decisions. So errors.Is answers alike for the failure of this node and of another.
//
// No decision may depend on an error's words. Only the first word of a reply, such as WRONGTYPE or UNCERTAIN, is
// part of Redis's protocol: see [Fault.Code].

// causes are the errors that another node can recognise.
var causes = []struct {
	code peer.Code
	err  error
}{
	{peer.CodeRefused, storage.ErrDiskFull},
	{peer.CodeFailed, ErrNodeFailed},
	{peer.CodeSlowDisk, ErrSlowDisk},
	{peer.CodeMemory, budget.ErrRefused},
	{peer.CodeWrongType, ErrWrongType},
	{peer.CodeChanged, ErrChanged},
	{peer.CodeUnfinished, ErrUnfinished},
	{peer.CodeCopying, ErrCopying},
	{peer.CodeLargeCopy, ErrLargeCopy},
	{peer.CodeHugeReply, ErrHugeReply},
	{peer.CodeOneSite, ErrOneSite},
}

var (
	// ErrNodeFailed is the cause of an error for which a node or its disk is to blame, unless another cause says more.
	// Only a Failure is marked with it: route.IsNodeFault judges any error.
	ErrNodeFailed = errors.New("the node has failed")
	// ErrSlowDisk is the reason for degrading a node whose disk has held up a write.
	ErrSlowDisk = errors.New("the disk does not answer in time")
)

const (
	// ErrCopying refuses writes to a slot while a transaction copies a very large key in it, or is very large itself.
	// Nothing was done, and the client's node sends them again.
	ErrCopying = Fault("TRYAGAIN a very large key in the same hash slot is being renamed or copied: nothing was done")
	// ErrHugeReply answers the reads of a transaction whose replies do not fit into a frame.
	ErrHugeReply = Fault("ERR the replies of this transaction are larger than the limit of 500 MiB: read the value outside of it")
	// ErrOneSite is the error of a write that asks for two sites, if no other site has acknowledged it in time.
	ErrOneSite = Fault("UNCERTAIN the write is stored in this site, but no other site has acknowledged it: it is sent there when the link allows")
)

// CauseOf returns the code of an error's cause; 0: it has none.
func CauseOf(err error) peer.Code {
	for _, cause := range causes {
		if errors.Is(err, cause.err) {
			return cause.code
		}
	}
	return 0
}

// errorOf undoes CauseOf. It returns nil for a code that this release does not know.
func errorOf(code peer.Code) error {
	for _, cause := range causes {
		if cause.code == code {
			return cause.err
		}
	}
	return nil
}

// Failure is an error of which only the text and the cause are left. When it is returned as an error, its text is a
// reply, like that of a [Fault]. The zero Failure is none.
type Failure struct {
	Cause peer.Code // 0: no decision depends on it
	Text  string
}

// FailureOf returns an error in the form in which it travels.
func FailureOf(err error) Failure { return Failure{CauseOf(err), err.Error()} }

func (f Failure) Error() string { return f.Text }

// Is reports whether target is the cause.
func (f Failure) Is(target error) bool { return target != nil && target == errorOf(f.Cause) }

// As lets errors.As find a Fault. There is no Unwrap, by which errors.Is would compare the texts.
func (f Failure) As(target any) bool {
	reply, ok := target.(*Fault)
	if ok {
		*reply = Fault(f.Text)
	}
	return ok
}

// Err returns the failure as an error. If its cause is a Fault, that is returned, so that == works too.
func (f Failure) Err() error {
	if reply, ok := errorOf(f.Cause).(Fault); ok {
		return reply
	}
	return f
}

// IsReply reports whether an error is a reply already, and does not just wrap one.
func IsReply(err error) bool {
	switch err.(type) {
	case Fault, Failure:
		return true
	}
	return false
}

// Between nodes, the text of an error and an error reply follow the bytes causeMark and cause 1. No reply begins with
// causeMark, so the others stay as they are.
const causeMark = 0

// Encode returns the failure for another node.
func (f Failure) Encode() []byte {
	if f.Text == "" {
		return nil
	}
	return withCause(f.Cause, []byte(f.Text))
}

// DecodeFailure undoes [Failure.Encode].
func DecodeFailure(b []byte) Failure {
	if len(b) == 0 {
		return Failure{}
	}
	cause, text := cutCause(b)
	return Failure{cause, string(text)}
}

// EncodeReply returns a RESP reply for another node. cause is that of an error reply.
func EncodeReply(reply []byte, cause peer.Code) []byte {
	if len(reply) == 0 || reply[0] != '-' {
		return reply
	}
	return withCause(cause, reply)
}

// DecodeReply undoes EncodeReply. The reply aliases b.
func DecodeReply(b []byte) (cause peer.Code, reply []byte) {
	if len(b) == 0 || b[0] != '-' && b[0] != causeMark {
		return 0, b
	}
	return cutCause(b)
}

func withCause(cause peer.Code, text []byte) []byte {
	return append([]byte{causeMark, byte(cause)}, text...)
}

func cutCause(b []byte) (cause peer.Code, text []byte) {
	if len(b) < 2 || b[0] != causeMark {
		return 0, b
	}
	return peer.Code(b[1]), b[2:]
}
