package forward

import (
	"context"
	"encoding/binary"
	"log/slog"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/command/proto"
	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/replica/panics"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/storage/version/vclock"
)

// This file is the owner's end of a chunked reply to a forwarded read. The owner answers the
// read with an id. The origin then pulls one chunk at a time (chunk_client.go), as fast as its
// client reads, and holds a lease on the id meanwhile.
//
//	request  operation 1, id 8, number of the pull 8
//	answer   to a pull: last 1, bytes

const (
	opPull = iota
	opRenew
	opClose

	chunkRequestSize = 1 + 8 + 8

	// chunkLease is how long an owner keeps a reply without a pull or a renewal.
	chunkLease = 15 * time.Second
	// chunkPoll is how long a pull waits for a chunk. Then it is answered with an empty one, so that
	// a reply that takes long to plan does not look like a dead owner.
	chunkPoll = time.Second
	// maxOpenReplies bounds the chunked replies that an owner keeps for other nodes.
	maxOpenReplies = 1 << 16

	// codeReplyFault: the text is the error reply for the client, as a [command.Failure].
	codeReplyFault = peer.CodeNoAnswer + 1
)

const errOpenReplies = command.Fault("ERR the key's owner is already sending its limit of 65536 large replies to other nodes: try again")

// chunkServer keeps the chunked replies that other nodes are pulling.
type chunkServer struct {
	log     *slog.Logger
	panics  *panics.Guard
	running sync.WaitGroup

	mu      sync.Mutex
	replies map[uint64]*openReply
	closed  bool
}

// openReply is one reply. Its goroutine is one chunk ahead of the reader.
type openReply struct {
	ctx    context.Context
	cancel context.CancelFunc
	lease  *time.Timer
	pulls  atomic.Uint64
	begin  chan struct{} // closed by the first pull: until then the reply takes no memory
	chunks chan chunk
}

// chunk is the answer to a pull.
type chunk struct {
	answer []byte
	err    error
}

// add takes over a reply, and returns its id.
func (s *chunkServer) add(reply command.Chunked) (id uint64, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.closed:
		return 0, ring.ErrLoading
	case len(s.replies) >= maxOpenReplies:
		return 0, errOpenReplies
	case s.replies == nil:
		s.replies = map[uint64]*openReply{}
	}
	r := &openReply{begin: make(chan struct{}), chunks: make(chan chunk)}
	r.ctx, r.cancel = context.WithCancel(context.Background())
	r.lease = time.AfterFunc(chunkLease, r.cancel)
	id = rand.Uint64() // not a counter: an id from before a restart must find nothing
	s.replies[id] = r
	s.running.Go(func() {
		s.produce(r, reply)
		r.lease.Stop()
		r.cancel()
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.replies, id)
	})
	return id, nil
}

// produce makes the chunks of a reply as they are pulled, and closes the reply.
func (s *chunkServer) produce(r *openReply, reply command.Chunked) {
	defer reply.Close()
	select {
	case <-r.begin:
	case <-r.ctx.Done():
		return
	}
	var err error
	if panicked := s.panics.Catch(func() { _, err = reply.WriteTo(r) }); panicked != nil {
		err = panicked
	}
	_ = r.handOver(chunk{answer: []byte{1}, err: err}) // it fails only if nobody reads any more
}

// Write hands a chunk to the next pull.
func (r *openReply) Write(p []byte) (int, error) {
	if err := r.handOver(chunk{answer: append(append(make([]byte, 0, 1+len(p)), 0), p...)}); err != nil {
		return 0, err
	}
	return len(p), nil
}

func (r *openReply) handOver(c chunk) error {
	if err := r.ctx.Err(); err != nil {
		return err
	}
	select {
	case r.chunks <- c:
		return nil
	case <-r.ctx.Done():
		return r.ctx.Err()
	}
}

// ServeChunk answers a peer.KindChunk request. It never blocks.
func (fw *Forwarder) ServeChunk(body []byte, from route.Answerer) { fw.chunks.serve(body, from) }

func (s *chunkServer) serve(body []byte, from route.Answerer) {
	if len(body) != chunkRequestSize || body[0] > opClose {
		from.Fail(peer.CodeMalformed, wire.ErrMalformed.Error())
		return
	}
	op, id, n := body[0], binary.LittleEndian.Uint64(body[1:]), binary.LittleEndian.Uint64(body[9:])
	s.mu.Lock()
	r := s.replies[id]
	pulls := r != nil && op == opPull && r.pulls.CompareAndSwap(n, n+1) // a repeated pull must not take a chunk
	if pulls {
		s.running.Go(func() { s.pull(r, n, from) }) // under the lock: the reply's goroutine is still counted
	}
	s.mu.Unlock()
	switch {
	case pulls:
	case r == nil || op == opPull:
		from.Fail(peer.CodeStale, "no such chunk")
	case op == opRenew:
		r.lease.Reset(chunkLease)
		from.Reply(nil)
	default:
		r.cancel()
		from.Reply(nil)
	}
}

// pull answers the n-th pull of a reply.
func (s *chunkServer) pull(r *openReply, n uint64, from route.Answerer) {
	if n == 0 {
		close(r.begin)
	}
	r.lease.Reset(chunkLease)
	poll := time.NewTimer(chunkPoll)
	defer poll.Stop()
	select {
	case c := <-r.chunks:
		if c.err == nil {
			from.Reply(c.answer)
			return
		}
		text, known := route.Fault(c.err, vclock.Actor.String)
		if !known {
			s.log.Error("a large reply for another node failed", "err", c.err)
		}
		failure := command.Failure{Cause: route.CauseOf(c.err), Text: text}
		from.Fail(codeReplyFault, string(failure.Encode()))
	case <-poll.C:
		from.Reply([]byte{0})
	case <-r.ctx.Done():
		from.Fail(peer.CodeClosed, "the reply was given up")
	}
}

// close gives up all replies, and returns when their snapshots are released.
func (s *chunkServer) close() {
	s.mu.Lock()
	s.closed = true
	for _, r := range s.replies {
		r.cancel()
	}
	s.mu.Unlock()
	s.running.Wait()
}

// publish hands the chunked replies of x to the server, puts their ids in their place, and
// reports whether there are any.
func (s *chunkServer) publish(x *Exec) (some bool) {
	for i := range x.Commands {
		cmd := &x.Commands[i]
		if cmd.Chunked == nil {
			continue
		}
		id, err := s.add(cmd.Chunked)
		if err == nil {
			cmd.Reply, some = binary.LittleEndian.AppendUint64(nil, id), true
			continue
		}
		cmd.Chunked.Close()
		if cmd.Chunked = nil; route.NotStarted(err) {
			cmd.Err = err
		} else {
			cmd.Reply = proto.AppendError(nil, err.Error())
		}
	}
	return some
}

// OpenReplies returns how many chunked replies this node keeps for others.
func (fw *Forwarder) OpenReplies() int {
	fw.chunks.mu.Lock()
	defer fw.chunks.mu.Unlock()
	return len(fw.chunks.replies)
}
