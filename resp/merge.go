package resp

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/dynaring/dynaring/coordinator"
	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/command/proto"
	"github.com/dynaring/dynaring/coordinator/quorum"
	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/resp/dispatch"
)

// replyMerger merges the replies for a command's keys into one. If some are errors, the first
// error is the whole reply.
//
// A list (MGET) is built in memory up to maxReadSize. Before it grows beyond that, the size of
// the rest is looked up: the command is then refused, or the list is streamed.
type replyMerger struct {
	partialReply
	row         *dispatch.Command
	remaining   [][]byte // keys that have no calls yet
	sum         int64
	failed      bool
	sizeChecked bool // the whole reply is known to be within the limit
}

// beginMerge begins the reply to a command of n keys.
func (b *batch) beginMerge(r *dispatch.Command, n int) replyMerger {
	m := replyMerger{partialReply: b.beginPartial(), row: r}
	if r.OnKeys.Merge == command.MergeList {
		b.buf = proto.AppendArray(b.buf, n)
	}
	return m
}

// add adds the replies to some more of the keys.
func (m *replyMerger) add(calls []command.Call) {
	for i := range calls {
		if m.failed {
			if calls[i].Class == command.Reading {
				calls[i].Err = nil // if it was deferred, it need not run any more
			}
			m.b.resumeDeferred(&calls[i])
			continue
		}
		if err := m.addFirst(calls[i:]); err != nil {
			m.failed = true
			m.withdraw(err)
			m.b.appendError(err)
		}
	}
}

// addFirst adds the reply to the first of some calls.
func (m *replyMerger) addFirst(calls []command.Call) error {
	b, c := m.b, &calls[0]
	b.resumeDeferred(c)
	if err := c.Failed(); err != nil {
		return err
	}
	switch m.row.OnKeys.Merge {
	case command.MergeSum:
		m.sum += integerOf(&c.Reply)
	case command.MergeList:
		if size := b.offset() - m.start; !m.sizeChecked && size+c.Reply.Size() > min(maxReadSize, b.s.MaxReply) {
			if err := m.checkSize(calls, size); err != nil {
				return err
			}
		}
		element := elementOf(&c.Reply)
		b.buf = element.Append(b.buf, b.Proto)
		if m.sizeChecked {
			return m.send()
		}
	}
	return nil
}

// checkSize returns an error if the whole reply would exceed the limit, or if the reply for
// some key is an error. size is the bytes so far; the calls and m.remaining are still to come.
// It reads only the lengths of values.
func (m *replyMerger) checkSize(calls []command.Call, size int) error {
	b, left := m.b, m.b.s.MaxReply-size
	var deferred [][]byte
	for i := range calls {
		switch c := &calls[i]; {
		case c.Err == quorum.ErrDeferred:
			deferred = append(deferred, c.Key.Key)
		case c.Failed() != nil:
			return c.Failed()
		default:
			left -= c.Reply.Size()
		}
	}
	for _, keys := range [][][]byte{deferred, m.remaining} {
		n, err := b.valueSizes(keys, left)
		if err != nil {
			return err
		}
		left -= n
	}
	if left < 0 {
		return b.errReplyTooLarge()
	}
	m.sizeChecked = true
	return nil
}

// valueSizes returns about how many bytes the values of keys have in a reply. It stops once the
// sum exceeds most.
func (b *batch) valueSizes(keys [][]byte, most int) (sum int, err error) {
	const framing = len("$12345\r\n\r\n")
	env := *b.Keys.Env
	env.Missed = nil // the command itself reports the keys that it misses
	p := coordinator.Pipeline{Cluster: b.Keys.Cluster, Env: &env, Proto: b.Proto, Quorum: route.Quorum{R: b.ss.R}}
	strlen, name := env.Commands.Named("strlen"), []byte("strlen")
	for some := range slices.Chunk(keys, coordinator.MaxCalls) {
		p.Reset()
		for _, key := range some {
			if _, err := p.Add(strlen, command.Request{DB: b.ss.DB, Args: [][]byte{name, key}}, b.Now); err != nil {
				return 0, err
			}
		}
		p.RunBounded(b.Context)
		for i := range p.Calls {
			if sum > most {
				return sum, nil
			}
			c := &p.Calls[i]
			for c.Err == quorum.ErrDeferred {
				p.Resume(b.Context)
			}
			if err := c.Failed(); err != nil && err != command.ErrWrongType {
				return 0, err
			}
			length, _ := c.Reply.Decoded()
			sum += framing + int(length.Int())
		}
	}
	return sum, nil
}

// end completes the reply.
func (m *replyMerger) end() {
	switch {
	case m.failed:
	case m.row.OnKeys.Merge == command.MergeSum:
		m.b.buf = proto.AppendInt(m.b.buf, m.sum)
	case m.row.OnKeys.Merge == command.MergeOK:
		m.b.buf = proto.AppendOK(m.b.buf)
	}
	m.partialReply.end()
}

// runInPieces runs a command on very many keys in pieces, so that its memory does not grow with
// their number. The batch must have no other planned calls.
func (b *batch) runInPieces(r *dispatch.Command, args [][]byte) any {
	keys := args[r.FirstKey:]
	if len(keys)%r.KeyStep != 0 {
		return command.ErrArity(r.Name)
	}
	for i := 0; i < len(keys); i += r.KeyStep {
		if err := b.s.env.CheckKey(keys[i]); err != nil {
			return err
		}
	}
	if b.mayStream = true; r.OnKeys.Class != command.Reading {
		b.answerPieces(r, args)
		return dispatch.NoReply{}
	}
	start := b.offset()
	_ = b.Pipeline().ReadAtOneMoment(b.Context, func() error {
		b.buf = b.buf[:start-b.sent]
		if b.answerPieces(r, args); start < b.sent {
			return coordinator.ErrPartlySent
		}
		return nil
	})
	return dispatch.NoReply{}
}

// answerPieces runs the pieces of a command, and appends its reply.
func (b *batch) answerPieces(r *dispatch.Command, args [][]byte) {
	keys := args[r.FirstKey:]
	m := b.beginMerge(r, len(keys)/r.KeyStep)
	piece := make([][]byte, 0, r.FirstKey+coordinator.MaxCalls*r.KeyStep)
	for len(keys) > 0 && !(m.failed && r.OnKeys.Merge == command.MergeList) { // a write goes on after an error
		n := min(coordinator.MaxCalls*r.KeyStep, len(keys))
		piece = append(append(piece[:0], args[:r.FirstKey]...), keys[:n]...)
		b.plan(r, piece)
		b.runBounded()
		keys = keys[n:]
		m.remaining = keys
		m.add(b.Keys.Calls)
		b.Reset()
	}
	m.end()
}

// replyOf returns a command's reply as a value, from its calls in a transaction.
func (b *batch) replyOf(cmd *command.Command, calls []command.Call) (command.Reply, error) {
	if cmd.Merge == command.MergeNone {
		c := command.Outcome(calls)
		return c.Reply, c.Err
	}
	var list []command.Reply
	sum, size := int64(0), 0
	for i := range calls {
		c := &calls[i]
		if err := c.Failed(); err != nil {
			return command.Reply{}, err
		}
		switch cmd.Merge {
		case command.MergeSum:
			sum += integerOf(&c.Reply)
		case command.MergeList:
			list, size = append(list, elementOf(&c.Reply)), size+c.Reply.Size()
		}
	}
	switch {
	case cmd.Merge == command.MergeSum:
		return command.Int(sum), nil
	case cmd.Merge == command.MergeOK:
		return command.OK(), nil
	case size > b.s.MaxReply:
		return command.Reply{}, b.errReplyTooLarge()
	}
	return command.Array(list...), nil
}

func (b *batch) errReplyTooLarge() error {
	return command.Fault(fmt.Sprintf("ERR the reply is larger than the limit of %d bytes: ask for fewer keys at a time", b.s.MaxReply))
}

// integerOf returns an integer reply, which another node may have encoded.
func integerOf(r *command.Reply) int64 {
	decoded, _ := r.Decoded() // a malformed reply counts as 0
	return decoded.Int()
}

// elementOf returns the reply for one key of a list. Another node encodes it as an array of one.
func elementOf(r *command.Reply) command.Reply {
	if !r.IsEncoded() {
		return *r
	}
	return command.Encoded(bytes.TrimPrefix(r.Bytes(), arrayOfOne))
}

var arrayOfOne = proto.AppendArray(nil, 1)
