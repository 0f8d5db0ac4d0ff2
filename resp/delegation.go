package resp

import (
	"context"
	"slices"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/resp/delegate"
	"github.com/dynaring/dynaring/resp/dispatch"
	"github.com/dynaring/dynaring/resp/script"
	"github.com/dynaring/dynaring/resp/session"
	"github.com/dynaring/dynaring/resp/topology"
)

// This file is both ends of package delegate, except for what resp/script does for hot slots. What cannot be delegated runs at its client's node as usual.

// mayDelegate reports whether this node is ejected, and need not see each call of the client's transactions.
func (b *batch) mayDelegate() bool {
	return b.s.opts.Delegate.IsActive() && !b.hooked && b.CheckWrite() == nil
}

// needsOwnNode reports whether a command of a MULTI is about its client's connection or node.
func needsOwnNode(c dispatch.Invocation) bool {
	return c.Denied != nil || c.Command.OnKeys == nil && !c.Command.IsScript && c.Command.Name != "publish"
}

// delegate has another node run commands, and returns their replies; nil: nothing was done.
func (b *batch) delegate(req delegate.Request, commands ...dispatch.Invocation) (replies []command.Reply) {
	ss, slots := b.ss, slotsOf(commands)
	req.ClusterView = ss.View == topology.ClusterView
	if len(slots) == 0 || req.ClusterView && len(slots) > 1 || slices.ContainsFunc(commands, needsOwnNode) {
		return nil
	}
	req.User, req.UserDigest, req.Addr = ss.User.Name(), ss.User.Digest(), ss.Addr
	req.DB, req.Proto, req.Quorum, req.NoTouch = ss.DB, uint8(b.Proto), b.Quorum(), ss.NoTouch
	for _, c := range commands {
		req.Commands = append(req.Commands, b.s.scripts.WithSource(c))
	}
	response := b.s.opts.Delegate.Call(b.Context, slots[0], &req)
	b.ScriptSawSecret = b.ScriptSawSecret || response.SawSecret
	for _, reply := range response.Replies {
		replies = append(replies, command.EncodedWithCause(command.DecodeReply(reply)))
	}
	return replies
}

// runLocking is runNow for a command that may lock slots. A read stays here, because its reply may have to be streamed.
func (b *batch) runLocking(r *dispatch.Command, args [][]byte, run dispatch.Handler) {
	b.runNow(r, args, func(c *dispatch.Caller, args [][]byte) any {
		if b.mayDelegate() && (r.IsScript || r.Writes && !r.OnKeys.RunsExternally(args)) {
			if replies := b.delegate(delegate.Request{}, dispatch.Invocation{Command: r, Args: args}); replies != nil {
				return &replies[0]
			}
		}
		return run(c, args)
	})
}

// delegateJobs delegates and answers the scripts of a pipeline, and reports whether it could.
func (b *batch) delegateJobs(jobs []*script.Job) bool {
	commands := make([]dispatch.Invocation, len(jobs))
	for i, j := range jobs {
		commands[i] = dispatch.Invocation{Command: j.Command, Args: j.Args}
	}
	replies := b.delegate(delegate.Request{}, commands...)
	for i := range replies {
		b.steps = append(b.steps, b.newStep(jobs[i].Command, jobs[i].Args).withValue(&replies[i]))
	}
	b.flush()
	return replies != nil
}

// RunDelegated runs another node's request, and returns the response. If ok is false, it has done nothing. After a panic
// the response is empty.
func (s *Server) RunDelegated(ctx context.Context, body []byte) (response []byte, ok bool) {
	req, ok := delegate.DecodeRequest(body)
	user := s.Logins.Refresh().Lookup(req.User)
	if !ok || user == nil || user.Digest() != req.UserDigest {
		return nil, false
	}
	commands := make([]dispatch.Invocation, len(req.Commands))
	for i, args := range req.Commands {
		row := s.Table.FindInternal(args)
		if commands[i] = (dispatch.Invocation{Command: row, Args: args}); row == nil || !row.Takes(len(args)) || needsOwnNode(commands[i]) {
			return nil, false
		}
	}
	ss := &connState{Session: session.New(&session.Client{Addr: req.Addr}, &s.outboxes, s.Log)}
	if ss.User, ss.Protocol, ss.Quorum, ss.NoTouch = user, int(req.Proto), req.Quorum, req.NoTouch; req.ClusterView {
		ss.View = topology.ClusterView
	}
	ss.SelectDB(req.DB)
	if work := s.plainWork.Load(); work != nil && req.Hot != nil {
		ctx = *work
	}
	s.opts.Panics.Catch(func() {
		b := s.getBatch(ctx, ss)
		b.hooked, b.Command = false, commands[0].Command
		if req.Hot != nil {
			b.Keys.Share.Table = nil // a flush is waiting for the share at the client's node
			response = s.scripts.RunDelegated(&b.Caller, &req, commands).Encode()
		} else {
			replies := b.runDelegated(&req, commands)
			response = new(delegate.Response{Replies: replies, SawSecret: b.ScriptSawSecret}).Encode()
		}
		s.Counters.AddBatch(b.Now, 0, 0, b.Keys.Found, b.Keys.Missed)
		b.recordScriptCalls()
		b.scriptCalls = nil
		s.putBatch(b)
	})
	return response, true
}

func (b *batch) runDelegated(req *delegate.Request, commands []dispatch.Invocation) (replies [][]byte) {
	defer b.Reset()
	defer b.Keys.Share.Release()
	add := func(reply command.Reply) {
		replies = append(replies, command.EncodeReply(reply.Bytes(), reply.Cause()))
	}
	if req.IsMulti {
		b.appendReply(b.runMulti(commands, req.Watched))
		add(command.EncodedWithCause(b.cause, b.buf))
		return replies
	}
	if jobs := b.mergeableJobs(commands); len(jobs) > 1 && b.s.scripts.RunBatch(&b.Caller, jobs) {
		for _, j := range jobs {
			add(b.encode(j.Finish(&b.Caller)))
		}
		return replies
	}
	for _, c := range commands {
		if needsTransaction(c.Command, c.Args) {
			add(b.encode(b.writeAtomically(c.Command, c.Args)))
		} else {
			add(b.encode(b.call(c.Command, c.Args)))
		}
	}
	return replies
}

// mergeableJobs returns commands as jobs if all are scripts that may share a transaction.
func (b *batch) mergeableJobs(commands []dispatch.Invocation) (jobs []*script.Job) {
	for _, c := range commands {
		if !c.Command.IsScript {
			return nil
		}
		j, err := b.s.scripts.Prepare(&b.Caller, c.Command, c.Args)
		if err != nil || !b.s.scripts.MayMerge(j.Name()) {
			return nil
		}
		jobs = append(jobs, j)
	}
	return jobs
}
