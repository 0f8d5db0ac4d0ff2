package resp

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/dynaring/dynaring/coordinator"
	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/command/streamcmd"
	"github.com/dynaring/dynaring/coordinator/quorum"
	"github.com/dynaring/dynaring/resp/dispatch"
	"github.com/dynaring/dynaring/resp/proto"
)

// merging makes one reply of the replies to a command's keys. If some are errors, the
// first error is the whole reply.
//
// A list (MGET) is built in memory up to maxReadSize. Before it grows beyond that, the size of the
// rest is looked up: the command is then refused, or the list is sent while it is made.
type merging struct {
	partialReply
	row      *dispatch.Command
	later    [][]byte // keys that have no calls yet
	sum      int64
	failed   bool
	measured bool // the whole reply is known to be within the limit
}

// beginMerge begins the reply to a command of n keys.
func (b *batch) beginMerge(r *dispatch.Command, n int) merging {
	m := merging{partialReply: b.beginPartial(), row: r}
	if r.OnKeys.Merge == command.MergeList {
		b.buf = proto.AppendArray(b.buf, n)
	}
	return m
}

// add adds the replies to some more of the keys.
func (m *merging) add(calls []command.Call) {
	for i := range calls {
		if m.failed {
			calls[i].Err = nil // if it was deferred, it need not run any more
			continue
		}
		if err := m.addFirst(calls[i:]); err != nil {
			m.failed = true
			m.withdraw(err)
			m.b.fail(err)
		}
	}
}

// addFirst adds the reply to the first of some calls.
func (m *merging) addFirst(calls []command.Call) error {
	b, c := m.b, &calls[0]
	b.resume(c)
	if err := c.Failed(); err != nil {
		return err
	}
	switch m.row.OnKeys.Merge {
	case command.MergeSum:
		m.sum += integerOf(&c.Reply)
	case command.MergeList:
		if size := b.offset() - m.start; !m.measured && size+c.Reply.Size() > min(maxReadSize, b.s.MaxReply) {
			if err := m.measure(calls, size); err != nil {
				return err
			}
		}
		element := elementOf(&c.Reply)
		b.buf = element.Append(b.buf, b.Proto)
		if m.measured {
			return m.send()
		}
	}
	return nil
}

// measure returns an error if the replies to the calls and to the later keys, behind size bytes,
// would pass the limit, or if one of them is an error. It keeps no value that it reads for that.
func (m *merging) measure(calls []command.Call, size int) error {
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
	for _, keys := range [][][]byte{deferred, m.later} {
		n, err := b.lengths(keys, left)
		if err != nil {
			return err
		}
		left -= n
	}
	if left < 0 {
		return b.errReplyTooLarge()
	}
	m.measured = true
	return nil
}

// lengths returns about how many bytes the values of keys have in a reply. It stops once they are
// more than most.
func (b *batch) lengths(keys [][]byte, most int) (sum int, err error) {
	const framing = len("$12345\r\n\r\n")
	world := *b.Keys.Env
	world.Missed = nil // the command itself reports the keys that it misses
	p := coordinator.Pipeline{Quorums: b.Keys.Quorums, Env: &world, Proto: b.Proto, R: b.ss.R}
	strlen, name := world.Commands.Named("strlen"), []byte("strlen")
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
func (m *merging) end() {
	switch {
	case m.failed:
	case m.row.OnKeys.Merge == command.MergeSum:
		m.b.buf = proto.AppendInt(m.b.buf, m.sum)
	case m.row.OnKeys.Merge == command.MergeOK:
		m.b.buf = proto.AppendOK(m.b.buf)
	}
	m.partialReply.end()
}

// large carries out a command of very many keys in pieces, so that the memory it needs
// does not grow with their number. The batch must have no other planned calls.
func (b *batch) large(r *dispatch.Command, args [][]byte) any {
	keys := args[r.FirstKey:]
	if len(keys)%r.KeyStep != 0 {
		return command.ErrArity(r.Name)
	}
	for i := 0; i < len(keys); i += r.KeyStep {
		if err := b.s.env.CheckKey(keys[i]); err != nil {
			return err
		}
	}
	b.sendsEarly = true
	m := b.beginMerge(r, len(keys)/r.KeyStep)
	piece := make([][]byte, 0, r.FirstKey+coordinator.MaxCalls*r.KeyStep)
	for len(keys) > 0 && !(m.failed && r.OnKeys.Merge == command.MergeList) { // writes do not stop
		n := min(coordinator.MaxCalls*r.KeyStep, len(keys))
		piece = append(append(piece[:0], args[:r.FirstKey]...), keys[:n]...)
		b.plan(r, piece)
		b.runBounded()
		keys = keys[n:]
		m.later = keys
		m.add(b.Keys.Calls)
		b.Reset()
	}
	m.end()
	return dispatch.NoReply{}
}

// trim carries out an XTRIM in pieces: however many entries go, no write is large.
func (b *batch) trim(args [][]byte) any {
	some, gone := append([][]byte{[]byte(command.TrimSome)}, args[1:]...), int64(0)
	for {
		replies, err := b.Ask(some)
		if err != nil {
			return err
		}
		n := replies[0].Int()
		if gone += n; n < streamcmd.MaxTrim {
			return gone
		}
	}
}

// maxWholeKeys is how many keys of several slots one command writes as a whole. More are written in pieces.
const maxWholeKeys = 1 << 16

// writesSlots reports whether a command writes to keys of several slots, each by itself. All of that takes effect
// as a whole.
func writesSlots(r *dispatch.Command, args [][]byte) bool {
	if r.OnKeys == nil || r.OnKeys.Merge == command.MergeNone || r.OnKeys.Class == command.Reading || len(args) <= r.FirstKey+r.KeyStep {
		return false
	}
	return !r.OnKeys.InOneSlot(args) && len(args)/r.KeyStep <= maxWholeKeys
}

// writeAcrossSlots runs such a command as a transaction.
func (b *batch) writeAcrossSlots(r *dispatch.Command, args [][]byte) any {
	p := b.Pipeline()
	defer p.Reset()
	_, err := p.Add(r.OnKeys, command.Request{DB: b.ss.DB, Args: args}, b.Now)
	if err == nil {
		err = p.RunAtomic(b.Context)
	}
	if err != nil {
		return err
	}
	reply, err := b.replyOf(r.OnKeys, p.Calls)
	if err != nil {
		return err
	}
	return &reply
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
