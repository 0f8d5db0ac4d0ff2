package resp

import (
	"cmp"
	"context"

	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/coordinator/txn"
	"github.com/dynaring/dynaring/resp/dispatch"
	"github.com/dynaring/dynaring/resp/script"
	"github.com/dynaring/dynaring/resp/script/untagged"
	"github.com/dynaring/dynaring/resp/session"
)

// runScripts runs and answers scripts that follow each other in a pipeline. They share transactions if they can.
func (b *batch) runScripts(steps []step) {
	var jobs []*script.Job
	for _, st := range steps {
		j, err := b.s.scripts.Prepare(&b.Caller, st.row, st.args)
		mayMerge := err == nil && b.s.scripts.MayMerge(j.Name())
		if !mayMerge || len(jobs) == script.MaxBatch {
			b.runJobs(jobs)
			jobs = nil
		}
		switch {
		case mayMerge:
			jobs = append(jobs, j)
		case err == nil:
			b.runAlone(j)
		default:
			b.steps = append(b.steps, step{row: st.row, args: st.args, db: st.db, err: err})
		}
	}
	b.runJobs(jobs)
}

func (b *batch) runJobs(jobs []*script.Job) {
	if len(jobs) == 0 {
		return
	}
	for _, j := range jobs { // they may run together
		if !b.flushBefore(j.Command, j.Args) {
			return
		}
	}
	if len(jobs) > 1 && b.mayDelegate() && b.delegateJobs(jobs) {
		return
	}
	if len(jobs) == 1 || b.mayDelegate() || !b.s.scripts.RunBatch(&b.Caller, jobs) {
		for _, j := range jobs {
			b.runAlone(j)
		}
		return
	}
	for _, j := range jobs {
		b.steps = append(b.steps, step{row: j.Command, args: j.Args, db: b.ss.DB, kind: stepStarted, value: func() any { return j.Finish(&b.Caller) }})
	}
	b.flush()
}

// runAlone runs and answers a script apart from the others of its pipeline.
func (b *batch) runAlone(j *script.Job) {
	b.runLocking(j.Command, j.Args, func(c *dispatch.Caller, _ [][]byte) any { return b.s.scripts.Run(c, j) })
}

// RunShipped is the node's [txn.ScriptHost].
func (s *Server) RunShipped(g *txn.Guest, q route.Quorum, scripts []txn.Shipment) error {
	ss := &connState{Session: session.New(&session.Client{}, &s.outboxes, s.Log), inProcess: true}
	ss.Quorum = q
	var err error
	panicked := s.opts.Panics.Catch(func() {
		b := s.getBatch(context.Background(), ss)
		b.Keys.Share.Table = nil // a flush is waiting for the share at the client's node
		err = s.scripts.RunShipped(&b.Caller, g, scripts)
		s.CountLookups(b.Keys.Found, b.Keys.Missed)
		s.putBatch(b)
	})
	return cmp.Or(panicked, err)
}

// CountLookups counts the keyspace hits and misses of another node's client, whose reads have run here.
func (s *Server) CountLookups(found, missed int64) {
	s.Counters.Hits.Add(found)
	s.Counters.Misses.Add(missed)
}

// UntaggedQueues returns the queues without a hash tag whose scripts have lately been hot at this node.
func (s *Server) UntaggedQueues() []untagged.Queue { return s.scripts.UntaggedQueues() }
