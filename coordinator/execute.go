package coordinator

import (
	"context"
	"sync"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/forward"
	"github.com/dynaring/dynaring/coordinator/quorum"
	"github.com/dynaring/dynaring/coordinator/route"
)

// errNotOneKey answers a node that passes on something that is not a command on one key.
const errNotOneKey = command.Fault("ERR the node that runs this command does not know it as one on a key: are all nodes of the same release?")

// maxTogetherReply bounds the replies of a transaction's reads: they are one answer, as
// nothing of it can be asked for again.
const maxTogetherReply = 64 << 20

// ErrLargeReply answers the reads beyond that.
const ErrLargeReply = command.Fault("ERR the replies of this transaction are larger than the limit of 64 MiB: read the value outside of it")

// Runner runs commands that other nodes pass on. Its methods may be called from any
// goroutine.
type Runner struct {
	quorums   Quorums
	env       *command.Env
	pipelines sync.Pool // not global: the synctest bubble of a test must share nothing
}

// NewRunner returns a runner of a node's commands.
func NewRunner(q Quorums, w *command.Env) *Runner { return &Runner{quorums: q, env: w} }

// Execute is an [Executor]. It runs the commands here whatever the ring says: those that
// this node may not coordinate come back as not started.
func (r *Runner) Execute(ctx context.Context, req quorum.Request, x *forward.Exec) {
	p, _ := r.pipelines.Get().(*Pipeline)
	if p == nil {
		p = &Pipeline{Quorums: r.quorums, Env: r.env, PassedOn: true}
	}
	p.request = req
	p.Proto, p.R, p.W, p.By = command.RESP2, x.R, x.W, x.By
	if x.Proto == command.RESP3 {
		p.Proto = command.RESP3
	}
	var out []byte
	p.Together = x.Commands[0].Together
	for all := x.Commands; len(all) > 0; {
		some := all[:min(len(all), MaxCalls)]
		if p.Together {
			some = all
		}
		all = all[len(some):]
		out = p.execute(ctx, some, out)
	}
	from := 0
	for i := range x.Commands { // only now: while out grew, its memory could move
		end := from + len(x.Commands[i].Reply)
		x.Commands[i].Reply = out[from:end:end]
		from = end
	}
	p.request = quorum.Request{}
	r.pipelines.Put(p) // not deferred: a panic leaves the pipeline in any state
}

// execute runs some of the commands, and appends their replies to out.
func (p *Pipeline) execute(ctx context.Context, some []forward.Command, out []byte) []byte {
	now := p.Env.Now().UnixMilli()
	for i := range some {
		cmd := &some[i]
		if cmd.Err = p.plan(cmd, now); cmd.Err != nil { // a placeholder keeps the indexes equal
			p.Calls = append(p.Calls, command.Call{Err: cmd.Err})
		}
	}
	defer p.Reset() // also after a panic: it closes the snapshots
	planned := p.Calls
	p.Run(ctx)
	for i := range some {
		n := 1 + planned[0].More
		c, cmd, from := command.Outcome(planned[:n]), &some[i], len(out)
		planned = planned[n:]
		if c.Err == quorum.ErrDeferred || cmd.MayDefer && len(out) > forward.MaxReplyBytes {
			cmd.Reply, cmd.Err = nil, quorum.ErrDeferred
			continue
		}
		if cmd.Err == nil && c.Err != nil && route.NotStarted(c.Err) {
			cmd.Err = c.Err
		} else {
			cmd.Err = nil
		}
		switch {
		case c.Err != nil:
			out = command.AppendError(out, p.fault(c.Err))
		case c.Chunked != nil:
			cmd.Chunked, c.Chunked = c.Chunked, nil
		case c.Merge == command.MergeList: // the node that passed it on expects a list
			list := command.Array(c.Reply)
			out = list.Append(out, p.Proto)
		default:
			out = c.Reply.Append(out, p.Proto)
		}
		if p.Together && c.Class == command.Reading && len(out) > maxTogetherReply {
			out = command.AppendError(out[:from], ErrLargeReply.Error())
		}
		cmd.Reply = out[from:]
	}
	return out
}

// plan makes a command's call, or its calls if it treats several keys together.
func (p *Pipeline) plan(cmd *forward.Command, now int64) error {
	c := p.Env.Commands.Find(cmd.Args)
	if c == nil {
		return errNotOneKey
	}
	n, err := p.Add(c, command.Request{DB: cmd.DB, Args: cmd.Args}, now)
	calls := p.Calls[len(p.Calls)-n:]
	if err == nil && n != 1 && !(c.IsMultiKey() && cmd.Together) {
		p.Calls = p.Calls[:len(p.Calls)-n]
		return errNotOneKey
	}
	for i := range calls {
		calls[i].StandIn = cmd.StandIn
	}
	if n == 1 {
		calls[0].Origin, calls[0].MayDefer, calls[0].MayChunk = cmd.OriginState, cmd.MayDefer, cmd.MayChunk
	}
	return err
}

// fault returns the reply to an error, and logs what clients are not told.
func (p *Pipeline) fault(err error) string {
	text, known := route.Fault(err, p.Env.ActorName)
	if !known {
		p.Env.Log.Error("a command that another node has passed on failed", "err", err)
	}
	return text
}
