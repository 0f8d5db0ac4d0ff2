package script

import (
	"bytes"
	"slices"
	"time"

	"github.com/dynaring/dynaring/coordinator/txn"
	"github.com/dynaring/dynaring/resp/delegate"
	"github.com/dynaring/dynaring/resp/dispatch"
	"github.com/dynaring/dynaring/resp/topology"
	"github.com/dynaring/dynaring/storage/codec"
)

// This file has the leader of a hot slot run and commit the slot's scripts (coordinator/txn/delegation.go). They have the
// limits of shipped scripts, except that they may call TIME, and use other slots. The client's node counts their calls, and
// publishes their messages.
//
//	outcome  n × bytes: the outcome of each job, as in ship.go

const (
	// maxDelegatedBytes bounds the arguments of a request, whose copies no budget counts.
	maxDelegatedBytes = 128 << 10
	// maxDelegatedReply bounds the reply of a script, which is sent to the holders too.
	maxDelegatedReply = 16 << 10
	// maxDelegatedTime is how long a request may run at its delegate, where it is never BUSY and cannot be killed.
	maxDelegatedTime = txn.MergePatience / 2
)

func isTime(row *dispatch.Command) bool { return row.Name == "time" }

// suitsDelegate reports whether a job that has run could have done so at a delegate. A script is judged at its client's node
// too, because each one that a delegate hands back restarts a merged commit.
func (j *Job) suitsDelegate() bool {
	size := len(j.reply.Bytes())
	for _, args := range j.afterCommit {
		size += sizeOf(args)
	}
	staysHere := func(c dispatch.CallCount) bool { return !suitsGuest(c.Command) && !isTime(c.Command) }
	return size <= maxDelegatedReply && j.called.Took < maxDelegatedTime && !j.wasDenied && !slices.ContainsFunc(j.called.Counts, staysHere)
}

func sizeOf(args [][]byte) (size int) {
	for _, arg := range args {
		size += len(arg)
	}
	return size
}

// delegate has the leader of a hot slot run jobs. Unless txn.MayHaveCommitted says so, they have to run here, with o.
func (s *Runner) delegate(c *dispatch.Caller, jobs []*Job, o *txn.Options) error {
	req := s.newRequest(c, jobs, o)
	if req == nil {
		return errUnfit
	}
	began := time.Now()
	err := s.Delegate.CallHot(c.Context, req)
	switch o.Waited = time.Since(began); err {
	case nil:
		s.Delegate.Manager.NoteOutcome(req.Hot, jobs[0].slots)
		return s.collectAll(jobs, req.Hot.Outcome)
	case delegate.ErrHandedBack:
		for _, j := range jobs {
			s.undelegated.add(j.name)
		}
	}
	return err
}

// newRequest returns the request for jobs; nil: they run here. Cluster clients find the leader themselves.
func (s *Runner) newRequest(c *dispatch.Caller, jobs []*Job, o *txn.Options) *delegate.Request {
	ss := c.Session
	if s.Delegate.Manager == nil || o.MergeBytes == 0 || needsOwnNode(c) || ss.View == topology.ClusterView {
		return nil
	}
	hot := s.Delegate.Manager.NewDelegated(jobs[0].slots, c.Quorum())
	if hot == nil {
		return nil
	}
	req, size := &delegate.Request{
		User: ss.User.Name(), UserDigest: ss.User.Digest(), Addr: ss.Addr, DB: ss.DB, Proto: uint8(c.Proto), Quorum: c.Quorum(),
		Hot: hot, Libraries: librariesOf(jobs),
	}, 0
	for _, j := range jobs {
		if size += sizeOf(j.Args); size > maxDelegatedBytes || !slices.Contains(j.slots, hot.Slot) || s.undelegated.has(j.name) {
			return nil
		}
		req.Commands = append(req.Commands, j.Args)
	}
	return req
}

func librariesOf(jobs []*Job) (shas []byte) {
	for _, j := range jobs {
		if j.function != nil {
			shas = append(shas, j.function.LibrarySHA()...)
		}
	}
	return shas
}

// collectAll gives jobs that have committed their outcomes.
func (s *Runner) collectAll(jobs []*Job, outcome []byte) error {
	d := codec.Read(outcome)
	for _, j := range jobs {
		if j.collect(s.server.Table, d.Bytes()) != nil {
			return txn.ErrUncertain
		}
	}
	return nil
}

// RunDelegated runs and commits the scripts of a hot slot for another node. c is a client without a connection.
func (s *Runner) RunDelegated(c *dispatch.Caller, req *delegate.Request, scripts []dispatch.Invocation) *delegate.Response {
	defer s.Delegate.Manager.BeginDelegated().End()
	jobs := make([]*Job, len(scripts))
	for i, script := range scripts {
		if script.Command.IsScript {
			jobs[i], _ = s.Prepare(c, script.Command, script.Args) // the client's node has its own view of the error
		}
		if jobs[i] == nil {
			return &delegate.Response{}
		}
	}
	if !bytes.Equal(librariesOf(jobs), req.Libraries) {
		return &delegate.Response{}
	}
	if err := s.commitDelegated(c, jobs, req.Hot); err != nil {
		return &delegate.Response{InDoubt: txn.MayHaveCommitted(err)}
	}
	return &delegate.Response{Replies: [][]byte{req.Hot.Outcome}, HadCompany: req.Hot.HadCompany}
}

func (s *Runner) commitDelegated(c *dispatch.Caller, jobs []*Job, d *txn.Delegated) error {
	o := optionsFor(c, jobs)
	if !s.Delegate.Manager.AcceptsDelegated(d, c.Session.Quorum, len(o.Slots)) {
		return errUnfit
	}
	o.Delegated, o.Fetch = d, foreignKeys(c, jobs...)
	limit := s.limitAsGuest(maxDelegatedTime)
	defer c.Batch.Reset()
	return c.Pipeline().Transact(c.Context, o, func(t *txn.Txn) error {
		run := &scriptRun{s: s, c: c, t: t, mergedUntil: time.Now().Add(limit), isGuest: true, isDelegated: true}
		d.Outcome = d.Outcome[:0]
		for _, j := range jobs {
			t.Next()
			c.Batch.Reset()
			if err := run.runOrCollect(j); err != nil {
				return err
			}
			if !j.suitsDelegate() {
				return errUnfit
			}
			d.Outcome = codec.AppendBytes(d.Outcome, j.appendOutcome(nil))
		}
		return nil
	})
}
