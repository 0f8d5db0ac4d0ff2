package resp

import (
	"cmp"
	"context"

	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/coordinator/txn"
	"github.com/dynaring/dynaring/resp/dispatch"
	"github.com/dynaring/dynaring/resp/script"
	"github.com/dynaring/dynaring/resp/session"
)

// gatherScript keeps a command that runs a script until a command of another kind comes or the batch
// ends, so that consecutive scripts can share a transaction.
func (b *batch) gatherScript(r *dispatch.Command, args [][]byte) {
	j, err := b.s.scripts.Prepare(&b.Caller, r, args)
	if err != nil {
		b.runJobs()
		b.steps = append(b.steps, step{row: r, args: args, err: err})
		return
	}
	if !b.s.scripts.MayMerge(j.Name()) {
		b.runAlone(j)
		return
	}
	if len(b.steps) > 0 || len(b.jobs) >= min(script.MaxBatch, b.ss.batchLimit()) {
		b.flush()
	}
	b.jobs = append(b.jobs, j)
}

// runJobs runs and answers the scripts that gatherScript has kept. No steps are planned meanwhile.
func (b *batch) runJobs() {
	if len(b.jobs) == 0 {
		return
	}
	jobs := b.jobs
	if b.jobs = nil; b.closeIfKilled() {
		return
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
		b.steps = append(b.steps, step{row: j.Command, args: j.Args, kind: stepStarted, value: func() any { return j.Finish(&b.Caller) }})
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
		err = s.scripts.RunShipped(&b.Caller, g, scripts)
		s.putBatch(b)
	})
	return cmp.Or(panicked, err)
}
