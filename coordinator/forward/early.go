package forward

import (
	"bytes"
	"encoding/binary"
	"math/rand/v2"
	"sync"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/leadership"
	"github.com/dynaring/dynaring/coordinator/quorum"
	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/storage/codec"
)

// This file lets the origin of forwarded writes count its own vote, which saves the way to the leader and back. The
// leader marks the origin's copies with the frame's tag, and replies early, once its own are durable. The origin takes that
// reply once it has stored those copies, if none is shadowed, and it has not revoked the leader's term (rule 5 of package
// leadership). In every other case it waits for the usual answer, which always follows.
//
//	early reply  tag 8, copies (a bit set), term, replies

// maxEarlyBytes bounds the replies that are sent twice, and earlyBytesEach adds to that for each command.
const maxEarlyBytes, earlyBytesEach = 1 << 10, 64

// ballots are this node's tagged frames that have no outcome yet.
type ballots struct {
	mu      sync.Mutex
	lastTag uint64
	open    map[uint64]*ballot
}

// ballot is what has arrived for one frame.
type ballot struct {
	leader string
	done   func(peer.Reply)
	stored uint64 // the copies that are durable here, as a bit set

	// Of the early reply.
	replies []byte
	needed  uint64
	term    leadership.Term
}

// init begins at a random tag, because copies for an earlier process may still arrive.
func (s *ballots) init() {
	s.lastTag, s.open = rand.Uint64()>>1&^(quorum.MaxEarlyCopies-1), map[uint64]*ballot{}
}

// mayCountOwnVote reports whether a frame has only writes, to slots that this node owns.
func (d *forwardDriver) mayCountOwnVote(c *execCall) bool {
	if d.fw.leadership.HoldsWrites() {
		return false
	}
	for _, i := range c.idx {
		if cmd := &d.x.Commands[i]; cmd.Class == command.Reading && !cmd.InTxn && !cmd.AmongWrites || !d.fw.router.Owns(cmd.Slot) {
			return false
		}
	}
	return d.x.HasTerms && !c.relayed && len(c.idx) <= SoftCommands
}

// openBallot returns the tag for a frame, and what takes its usual answer. done gets one of the two replies.
func (fw *Forwarder) openBallot(leader string, done func(peer.Reply)) (tag uint64, usual func(peer.Reply)) {
	s := &fw.ballots
	s.mu.Lock()
	defer s.mu.Unlock()
	s.lastTag += quorum.MaxEarlyCopies
	tag = s.lastTag
	s.open[tag] = &ballot{leader: leader, done: done}
	return tag, func(r peer.Reply) {
		s.mu.Lock()
		isOpen := s.open[tag] != nil
		delete(s.open, tag)
		s.mu.Unlock()
		if isOpen {
			done(r)
		}
	}
}

// count changes a ballot that is still open and belongs to a leader. If that completes it, the frame gets the early reply.
func (fw *Forwarder) count(leader string, tag uint64, change func(*ballot)) {
	s := &fw.ballots
	s.mu.Lock()
	b := s.open[tag]
	if b == nil || b.leader != leader {
		s.mu.Unlock()
		return
	}
	change(b)
	isComplete := b.replies != nil && b.needed&^b.stored == 0 && (b.term == 0 || !fw.leadership.Terms().IsRevoked(leader, b.term))
	if isComplete {
		delete(s.open, tag)
	}
	s.mu.Unlock()
	if isComplete {
		b.done(peer.Reply{Body: b.replies})
	}
}

// TakeEarlyReply is [peer.Options.OnEarlyReply].
func (fw *Forwarder) TakeEarlyReply(leader string, body []byte) {
	r := codec.Read(body)
	tag, needed, term := r.Uint64(), r.Uint(), leadership.Term(r.Uint())
	if !r.Bad {
		fw.count(leader, tag, func(b *ballot) { b.replies, b.needed, b.term = bytes.Clone(r.Rest), needed, term })
	}
}

// CountCopy takes the tag off a peer.KindApply request, if it has one. It returns the plain request, and the Answerer
// for it.
func (fw *Forwarder) CountCopy(leader string, body []byte, to route.Answerer) ([]byte, route.Answerer) {
	plain, tag := wire.CutTag(body)
	if tag == 0 {
		return plain, to
	}
	return plain, &taggedCopy{to, fw, leader, tag}
}

type taggedCopy struct {
	route.Answerer
	fw     *Forwarder
	leader string
	tag    uint64
}

func (c *taggedCopy) Reply(body []byte) {
	if shadowed, err := wire.DecodeShadowed(body); err == nil && len(shadowed) == 0 {
		number := c.tag % quorum.MaxEarlyCopies
		c.fw.count(c.leader, c.tag-number, func(b *ballot) { b.stored |= 1 << number })
	}
	c.Answerer.Reply(body)
}

// earlyAnswerer is a *peer.Request.
type earlyAnswerer interface{ ReplyEarly(body []byte) }

// offerEarly returns how a frame is answered early; nil: it is not.
func (j *execJob) offerEarly() *quorum.Early {
	if _, ok := j.from.(earlyAnswerer); !ok || j.exec.Tag == 0 {
		return nil
	}
	if j.early.Send == nil {
		j.early.Send = j.replyEarly
	}
	j.early.Tag, j.early.Writes, j.early.Replies = j.exec.Tag, len(j.exec.Commands), nil
	return &j.early
}

func (j *execJob) replyEarly(copies uint64, term leadership.Term) {
	j.out = binary.LittleEndian.AppendUint64(j.out[:0], j.exec.Tag)
	j.out = binary.AppendUvarint(binary.AppendUvarint(j.out, copies), uint64(term))
	j.out = AppendReplies(j.out, &j.exec, MaxReplyBytes)
	j.from.(earlyAnswerer).ReplyEarly(j.out)
}

// MayReplyEarly reports whether replies of some bytes to n commands are worth sending twice.
func MayReplyEarly(n, bytes int) bool { return bytes <= maxEarlyBytes+n*earlyBytesEach }
