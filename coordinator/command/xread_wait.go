package command

import (
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/cespare/xxhash/v2"
)

// This file is clients of XREAD and XREADGROUP that wait. When a stream has changed, they are called, and look whether there is
// something for them.

// BlockOnStreams is how they wait.
var BlockOnStreams = &BlockPolicy{}

// Errors of clients who wait for a group.
const (
	errGroupGone  = Fault("NOGROUP the consumer group this client was blocked on no longer exists")
	errStreamGone = Fault("UNBLOCKED the stream key no longer exists")
)

func (w *Env) parseBlockingXRead(cmd *Command, words Request) (a Blocking, err error) {
	a.cmd, a.NonBlocking = cmd, words
	a.NonBlocking.Args = slices.Clone(words.Args) // SetLast changes them
	if a.keys, err = w.checkBlocking(cmd, words); err != nil {
		return a, err
	}
	if a.read, _ = ParseXReadArgs(a.NonBlocking.Args); a.read.timeoutAt == 0 {
		return a, nil
	}
	ms, err := ParseInt(words.Args[a.read.timeoutAt])
	switch {
	case err != nil:
		return a, errMillis
	case ms < 0:
		return a, errNegativeTimeout
	}
	a.Timeout = time.Duration(min(ms, math.MaxInt64/int64(time.Millisecond), int64(maxTimeout/time.Millisecond))) * time.Millisecond
	return a, nil
}

// maxWoken is how many entries a client gets at most that has waited, and has not said how many it wants; as in Redis.
const maxWoken = 1000

// readOne returns the words with which the client reads its i-th stream when that has changed.
func (a *Blocking) readOne(i int) [][]byte {
	words := a.read.oneKeyArgs(a.NonBlocking.Args, i)
	if a.read.Count == 0 {
		words = slices.Insert(words, a.read.keysAt-1, []byte("COUNT"), strconv.AppendInt(nil, maxWoken, 10))
	}
	return words
}

// groupHash returns a number for the group that the client names.
func (r *XReadArgs) groupHash() uint32 {
	if r.Group == nil {
		return 0
	}
	return uint32(xxhash.Sum64(r.Group)) | 1
}

// ReadsStreams reports whether the client waits to read streams: then it looks at all of its keys together first.
func (a *Blocking) ReadsStreams() bool { return a.cmd.BlockPolicy == BlockOnStreams }

// FromLast reports whether the client reads its i-th stream from $, and SetLast has not replaced that yet.
func (a *Blocking) FromLast(i int) bool { return a.read.Group == nil && string(a.read.IDs[i]) == "$" }

// AskLast returns the command that says which id $ is in the i-th stream.
func (a *Blocking) AskLast(i int) Request {
	return Request{a.NonBlocking.DB, [][]byte{[]byte(LastID), a.keys[i]}}
}

// SetLast puts an id in place of $, if the client reads its i-th stream from there.
func (a *Blocking) SetLast(i int, id []byte) {
	if a.FromLast(i) {
		a.read.IDs[i] = id
	}
}

// lastID answers the highest id that a stream has had.
func lastID(tx *Tx, _ *Call) Reply {
	now, _ := streamOf(tx).state()
	return Bulk(now.Last.Text())
}

// WakeError returns the error for a client who was called, and then got err; nil: it goes on waiting.
func (a *Blocking) WakeError(err error, exists bool) error {
	ofGroup := a.cmd.Class != Reading
	switch {
	case err == ErrWrongType && !ofGroup:
		return nil
	case err == ErrWrongType, ofGroup && !exists:
		return errStreamGone
	case strings.HasPrefix(err.Error(), "NOGROUP"):
		return errGroupGone
	}
	return err
}
