package coordinator

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/replica/peer"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/storage/version"
)

const (
	// execWorkers is how many frames of passed-on commands run at a time.
	// They mostly wait: for quorums and for the disk.
	execWorkers = 128
	// maxServed bounds the frames that wait for a worker.
	maxServed = 16 << 10
	// explainAfter is how old a frame is when its sender is first told why it takes long.
	// The sender is told again every explainEvery.
	explainAfter = 300 * time.Millisecond
	explainEvery = 50 * time.Millisecond
	// startWithin is how long commands may wait for their turn. After that they are given
	// back, not started. endWithin leaves time for this node's answer to arrive: the sender
	// goes on waiting while it is told that this node is busy.
	startWithin = wire.MaxBusy / 4
	endWithin   = wire.MaxBusy * 7 / 8
)

// served is the queue of frames of commands that other nodes passed on.
type served struct {
	executor atomic.Pointer[Executor]
	pool     sync.Pool

	mu     sync.Mutex
	filled sync.Cond
	jobs   []*execJob
	closed bool

	running  [execWorkers]*execJob
	watching bool // explain will be called
}

// execJob is one frame being served, with memory that is used again.
type execJob struct {
	from  Answerer
	node  string // the node that sent it
	came  time.Time
	until time.Time
	body  []byte
	out   []byte
	exec  Exec
	args  [][]byte
}

func (s *served) init() { s.filled.L = &s.mu }

// ServeExec takes a frame of commands that another node passed on, if req is
// one, and reports whether it is. It never blocks: a worker of Run runs the
// commands, and beyond a bound they are refused.
func (c *Coordinator) ServeExec(req *peer.Request) bool {
	if req.Kind != wire.KindExec {
		return false
	}
	c.serveExec(req.From.Name, req.Body, req.Sent, req)
	return true
}

func (c *Coordinator) serveExec(node string, body []byte, sent version.Timestamp, from Answerer) {
	s := &c.served
	if c.replica.Stale(sent) {
		// The sender has long reported that these commands may have run. To run them now,
		// after a process was frozen, would overwrite what was written since.
		from.Fail(wire.CodeStale, "the commands were sent too long ago")
		return
	}
	if *s.executor.Load() == nil {
		from.Fail(wire.CodeLoading, ErrLoading.Error())
		return
	}
	j, _ := s.pool.Get().(*execJob)
	if j == nil {
		j = new(execJob)
	}
	j.from, j.node = from, node
	j.body = append(j.body[:0], body...)
	left, err := DecodeExec(j.body, &j.exec, &j.args)
	if err != nil {
		from.Fail(wire.CodeMalformed, err.Error())
		return
	}
	c.NoteUnreachable(node, j.exec.Cut)
	j.came = time.Now()
	j.until = j.came.Add(left)
	if !s.push(j, c) {
		c.counters.serveRefused.Add(1)
		from.Fail(wire.CodeOverloaded, "too many commands wait on this node")
	}
}

func (s *served) push(j *execJob, c *Coordinator) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed || len(s.jobs) >= maxServed {
		return false
	}
	s.jobs = append(s.jobs, j)
	s.filled.Signal()
	if !s.watching {
		s.watching = true
		time.AfterFunc(explainAfter, func() { s.explain(c) })
	}
	return true
}

// explain tells the senders of frames that have waited long why.
func (s *served) explain(c *Coordinator) {
	why, now := c.delay(), time.Now()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.watching = false
	for _, jobs := range [][]*execJob{s.running[:], s.jobs} {
		for _, j := range jobs {
			if j == nil {
				continue
			}
			s.watching = true
			if now.Sub(j.came) >= explainAfter {
				j.from.Delayed(why)
			}
		}
	}
	if s.watching {
		time.AfterFunc(explainEvery, func() { s.explain(c) })
	}
}

// delay returns why commands take long here.
func (c *Coordinator) delay() peer.Delay {
	waits := time.Duration(c.flows.of("", wire.KindApply).waits.Load())
	if c.replica.Hangs(2 * waits) {
		return peer.DiskHangs
	}
	return peer.Busy
}

// take returns the next frame for a worker, which is done with the one before; nil: there
// will be none.
func (s *served) take(worker int) *execJob {
	s.mu.Lock()
	defer s.mu.Unlock()
	if j := s.running[worker]; j != nil {
		s.running[worker] = nil
		j.from = nil
		s.pool.Put(j)
	}
	for len(s.jobs) == 0 {
		if s.closed {
			return nil
		}
		s.filled.Wait()
	}
	j := s.jobs[0]
	s.jobs[0] = nil
	s.jobs = s.jobs[1:]
	s.running[worker] = j
	return j
}

// close refuses further frames; those queued are still run.
func (s *served) close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.closed = true
	s.filled.Broadcast()
}

// work runs frames until the queue is closed and drained.
func (s *served) work(c *Coordinator, worker int) {
	for j := s.take(worker); j != nil; j = s.take(worker) {
		c.counters.served.Add(uint64(len(j.exec.Commands)))
		markDeferrable(j.exec.Commands)
		c.RunLocal(until{Context: context.Background(), begin: j.came.Add(startWithin), end: j.until, last: j.came.Add(endWithin), from: j.node}, &j.exec)
		if c.chunks.publish(&j.exec) { // the chunked replies go on using the arguments
			j.body, j.args = nil, nil
		}
		j.out = AppendReplies(j.out[:0], &j.exec, MaxReplyBytes)
		if time.Since(j.came) >= explainAfter {
			j.from.Delayed(c.delay())
		}
		j.from.Reply(j.out)
		clear(j.exec.Commands)
		clear(j.args)
		j.body, j.out = KeepSmall(j.body), KeepSmall(j.out)
	}
}

// MaxReplyBytes bounds a frame of replies to reads, but for its first.
const MaxReplyBytes = 4 << 20

// RunLocal runs commands on this node. Where their time is over already they
// are not started.
func (c *Coordinator) RunLocal(ctx until, x *Exec) {
	exec := *c.served.executor.Load()
	if exec == nil || tooLate(ctx, time.Now()) {
		for i := range x.Commands {
			x.Commands[i].Err = ErrLoading
		}
		return
	}
	err := c.opts.Panics.Catch(func() { exec(ctx, x) })
	if err == nil {
		return
	}
	if ctx.turn != nil {
		ctx.turn.fail(err)
	}
	reply := command.AppendError(nil, "UNCERTAIN "+err.Error()+": the command may have taken effect")
	for i := range x.Commands {
		x.Commands[i].Reply, x.Commands[i].Err = reply, nil
	}
}

// until is a context with a deadline that needs no timer: the drivers look at
// the deadline themselves.
type until struct {
	context.Context
	begin time.Time // the request is not to begin later
	end   time.Time
	last  time.Time // end, where the nodes that it needs are busy
	from  string    // the node that has passed the request on; "": this one
	turn  *lent     // of the transaction that the request belongs to; nil: it is by itself
}

func (u until) Deadline() (time.Time, bool) { return u.end, true }

// markDeferrable is the same rule for a frame of forwarded commands.
func markDeferrable(commands []Command) {
	var written SlotSet
	for i := len(commands) - 1; i >= 0; i-- {
		if c := &commands[i]; c.Class != Reading {
			written.Add(c.Slot)
		} else {
			c.MayDefer = !written.Has(c.Slot)
		}
	}
}
