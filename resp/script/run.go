package script

import (
	"bytes"
	"cmp"
	"context"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/command/proto"
	"github.com/dynaring/dynaring/coordinator/txn"
	"github.com/dynaring/dynaring/resp/acl"
	"github.com/dynaring/dynaring/resp/dispatch"
	"github.com/dynaring/dynaring/resp/lua"
	"github.com/dynaring/dynaring/resp/output"
	"github.com/dynaring/dynaring/resp/stats"
	"github.com/dynaring/dynaring/resp/topology"
	"github.com/dynaring/dynaring/ring"
)

// A script runs as one transaction. Its commands are prepared one by one, and commit together
// when it ends. After a conflict the script runs again, so an effect that cannot be rolled
// back, such as PUBLISH, is deferred until the commit.

const errScriptSize = command.Fault("ERR the script writes more than --whole-limit allows: nothing was done")

// abortedReply answers a call of a script that is being aborted. The script never sees it.
var abortedReply = proto.AppendError(nil, "ERR ")

// program is a script or a function.
type program struct {
	name string // a script's SHA1, or the function's own
	lua.Flags
	script   *lua.Script
	function *lua.Function // exactly one of script and function is set
}

// Job is a client's command that runs a program, with its outcome.
type Job struct {
	program
	user       *acl.User // of the job's client, which in a shared transaction is not the Caller's
	Command    *dispatch.Command
	Args       [][]byte
	keys, rest [][]byte // parts of Args
	slots      []uint16 // of keys
	readOnly   bool
	protocol   int
	seemsSlow  bool // it was slow once, in a shared transaction

	reply       proto.Encoded
	afterCommit [][][]byte           // commands that are deferred until the commit
	called      dispatch.ScriptCalls // in its last run
	Err         error
}

// scriptRun is one attempt at a job: the lua.Caller of its commands.
type scriptRun struct {
	*Job
	s          *Runner
	c          *dispatch.Caller // nil while a library is loaded, which calls no commands
	ctx        context.Context
	cancel     context.CancelCauseFunc // of ctx
	running    *running
	calling    [1]dispatch.Invocation // the current call
	answer     [1][]byte              // its reply
	failed     error                  // why the attempt was aborted
	took       time.Duration          // its own running time: see maxSharedTime
	hasRead    bool                   // it has called a command whose reply a client may cache
	hasWritten bool                   // it has called a write command
	lastSlot   uint16                 // on the cluster view: the slot of the last key that it has declared or used, plus 1
}

// runCommand handles EVAL, FCALL and their variants.
func (s *Runner) runCommand(c *dispatch.Caller, args [][]byte) any {
	j, err := s.Prepare(c, s.server.Table.FindInternal(args), args)
	if err != nil {
		return err
	}
	return s.Run(c, j)
}

// Prepare finds the script or function of a command, and returns it as a job, or the error that
// refuses the command.
func (s *Runner) Prepare(c *dispatch.Caller, r *dispatch.Command, args [][]byte) (j *Job, err error) {
	switch strings.TrimSuffix(r.Name, "_ro") {
	case "eval":
		j, err = s.eval(c, args)
	case "evalsha":
		j, err = s.evalSHA(c, args)
	default:
		j, err = s.callFunction(args)
	}
	if err != nil {
		return nil, err
	}
	readOnly := strings.HasSuffix(r.Name, "_ro")
	if err := j.checkFlags(c.Session.View, readOnly); err != nil {
		return nil, err
	}
	j.Command, j.Args, j.protocol, j.readOnly = r, args, c.Proto, readOnly || j.Has("no-writes")
	j.user = c.Session.User
	for _, k := range j.keys {
		j.slots = append(j.slots, ring.Slot(k))
	}
	return j, nil
}

func (j *Job) run(ctx context.Context, e *lua.Engine, c lua.Caller) ([]byte, error) {
	j.afterCommit, j.called = nil, dispatch.ScriptCalls{Script: j.Args}
	began := time.Now()
	defer func() { j.called.Took = time.Since(began) }()
	if j.function != nil {
		return e.Call(ctx, j.function, j.keys, j.rest, j.protocol, c)
	}
	return e.Run(ctx, j.script, j.keys, j.rest, j.protocol, c)
}

// Finish returns the reply of a job that has run, after it has handed the commands that the script
// has deferred to the caller's batch.
func (j *Job) Finish(c *dispatch.Caller) any {
	if j.Err != nil {
		return j.Err
	}
	c.EndScript(&j.called, bytes.HasPrefix(j.reply, []byte("-")))
	c.Batch.AfterCommit(j.afterCommit)
	return &j.reply
}

// checkFlags returns an error if a program's flags forbid this call. A script without flags may
// do everything.
func (p *program) checkFlags(view topology.View, readOnly bool) error {
	switch {
	case !p.Declared:
		return nil
	case view == topology.ClusterView && p.Has("no-cluster"):
		return command.Fault("ERR Can not run script on cluster, 'no-cluster' flag is set.")
	case readOnly && !p.Has("no-writes"):
		return command.Fault("ERR Can not execute a script with write flag using *_ro command.")
	}
	return nil
}

// Run runs a job in a transaction of its own, or in that of the caller's MULTI, and returns the
// reply.
func (s *Runner) Run(c *dispatch.Caller, j *Job) any {
	c.PublishCommand() // CLIENT LIST shows who runs a script that takes long
	ctx, now, stop := s.register(c.Context, &j.program, j.Args)
	defer stop()
	db := c.Session.DB
	err := c.Pipeline().Transact(c.Context, txn.Options{Slots: j.slots, Busy: BusyPolicy(c, j.function != nil)}, func(*txn.Txn) (err error) {
		c.Batch.Reset()
		if err := declareWrites(c, j); err != nil {
			return err
		}
		now.wrote.Store(false)
		run := &scriptRun{Job: j, s: s, c: c, running: now}
		run.ctx, run.cancel = context.WithCancelCause(ctx)
		defer run.cancel(nil)
		began := time.Now()
		j.reply, err = j.run(run.ctx, s.engine, run)
		if run.took += time.Since(began); j.seemsSlow && run.took > maxSharedTime {
			run.recordSlow()
		}
		c.Session.SelectDB(db)
		c.Proto = j.protocol
		return cmp.Or(run.failed, scriptFault(err))
	})
	c.Batch.Reset()
	if err == txn.ErrTooLarge {
		return errScriptSize
	}
	if err != nil {
		return err
	}
	j.Err = nil
	return j.Finish(c)
}

// declareWrites has a second site confirm the keys of jobs, unless they only read.
func declareWrites(c *dispatch.Caller, jobs ...*Job) error {
	if !c.Session.TwoSites || !slices.ContainsFunc(jobs, func(j *Job) bool { return !j.readOnly }) {
		return nil
	}
	var keys [][]byte
	for _, j := range jobs {
		keys = append(keys, j.keys...)
	}
	return c.Pipeline().DeclareWrites(c.Context, c.Session.DB, keys)
}

// BusyPolicy returns when other writers stop waiting for the locks of a long script or function.
func BusyPolicy(c *dispatch.Caller, function bool) (busy txn.BusyPolicy) {
	if busy.After = c.Server.Settings().BusyThreshold; busy.After > 0 { // 0 turns it off, as in Redis
		if busy.Reply = errBusyScript; function {
			busy.Reply = errBusyFunction
		}
	}
	return busy
}

// Do is redis.call.
func (r *scriptRun) Do(protocol int, args [][]byte) []byte {
	c := r.c
	c.Proto = protocol
	c.ScriptSawSecret = c.ScriptSawSecret || stats.HasSecret(args)
	row, reply := r.resolveCall(args)
	if reply != nil {
		return reply
	}
	if row.Writes && row.HasFlag("write") {
		r.running.wrote.Store(true)
	}
	if c.Session.Tracking && row.Cacheable {
		c.TrackReads(row, args)
		if !r.hasRead && c.Server.AnnouncesRedis70() { // there the declared keys count as read
			r.hasRead = true
			c.TrackKeys(r.keys)
		}
	}
	asked := time.Now()
	r.calling[0] = dispatch.Invocation{Command: row, Args: args}
	err := c.Batch.Execute(r.calling[:], r.answer[:])
	r.took += callTime - time.Since(asked)
	if err != nil {
		r.failed = err
		r.cancel(err)
		return abortedReply
	}
	if bytes.HasPrefix(r.answer[0], []byte("-")) {
		r.called.AddError(row, r.answer[0])
	}
	return r.answer[0]
}

// resolveCall returns the command that a script calls. If the call does not run now, because it
// is refused or deferred, resolveCall returns its reply instead.
func (r *scriptRun) resolveCall(args [][]byte) (*dispatch.Command, []byte) {
	row, err := r.lookupCommand(args)
	if err == nil {
		err = r.checkKeys(row, args)
	}
	if site := r.s.server.Cluster.SiteRing(); err == nil && site.IsRestricted() {
		err = row.CheckSite(site, r.c.Session.DB)
	}
	if err == nil {
		err = r.checkGrowth(row, args)
	}
	if err != nil {
		reply := proto.AppendError(nil, err.Error())
		r.called.AddError(nil, reply)
		return nil, reply
	}
	r.called.Add(r.c, row, args)
	if row.Name == "publish" || row.Name == "spublish" {
		r.afterCommit = append(r.afterCommit, args)
		kind := output.Channel
		if row.Name == "spublish" {
			kind = output.ShardChannel
		}
		return nil, proto.AppendInt(nil, r.s.server.Hub.EstimateSubscribers(kind, args[1], r.c.Session.View))
	}
	return row, nil
}

// lookupCommand returns the command that a script calls, or why scripts may not call it.
func (r *scriptRun) lookupCommand(args [][]byte) (*dispatch.Command, error) {
	row, err := r.s.server.Table.Lookup(args)
	switch {
	case row == nil:
		return nil, command.Fault("ERR Unknown Redis command called from script")
	case err != nil && !row.Takes(len(args)):
		return nil, command.Fault("ERR Wrong number of args calling Redis command from script")
	case row.HasFlag("noscript") || row.Run == nil && row.Start == nil && row.OnKeys == nil || row.WhileSubscribed && row.Name != "ping":
		return nil, command.Fault("ERR This Redis command is not allowed from script")
	}
	switch denied := r.c.AuthorizeCall(r.user, row, args); {
	case denied != nil:
		return nil, denied
	case err != nil:
		return nil, err
	case r.readOnly && row.Writes:
		return nil, command.Fault("ERR Write commands are not allowed from read-only scripts.")
	}
	return row, nil
}

// checkGrowth refuses a command that grows the data of a node that is full. As in Redis, a script
// that has written runs to its end, and a program with flags was judged before it began.
// A command that runs is charged to the node's credit, which later commands then wait for.
func (r *scriptRun) checkGrowth(row *dispatch.Command, args [][]byte) error {
	monitor := r.s.server.Bound
	if row.DenyOOM && !r.hasWritten && !r.Declared && monitor.HasFullOwner(nil) {
		var slots []uint16
		for at := range row.Keys(args) {
			slots = append(slots, ring.Slot(args[at]))
		}
		if monitor.HasFullOwner(slots) {
			return dispatch.ErrOOM
		}
	}
	if row.DenyOOM && monitor.Settings().MaxData > 0 {
		monitor.Spend(row.Growth(args))
	}
	r.hasWritten = r.hasWritten || row.Writes && row.HasFlag("write")
	return nil
}

// checkKeys returns an error if a program may not use a command's keys. On the cluster view
// this node has to own them, and all have to be in one slot if the program has flags, but not
// allow-cross-slot-keys.
func (r *scriptRun) checkKeys(row *dispatch.Command, args [][]byte) error {
	if r.c.Session.View != topology.ClusterView {
		return nil
	}
	oneSlot := r.Declared && !r.Has("allow-cross-slot-keys")
	if r.lastSlot == 0 && len(r.slots) > 0 { // this view lets only keys of one slot be declared
		r.lastSlot = r.slots[0] + 1
	}
	for at := range row.Keys(args) {
		slot := ring.Slot(args[at])
		switch {
		case !r.s.server.Cluster.Owns(slot):
			return command.Fault("ERR Script attempted to access a non local key in a cluster node")
		case oneSlot && r.lastSlot > 0 && r.lastSlot != slot+1:
			return command.Fault("ERR Script attempted to access keys that do not hash to the same slot")
		}
		r.lastSlot = slot + 1
	}
	return nil
}

// Allows is redis.acl_check_cmd. Arguments that the command lacks count as empty.
func (r *scriptRun) Allows(args [][]byte) (allowed, known bool) {
	row := r.s.server.Table.Find(args)
	if row == nil {
		return false, false
	}
	missing := max(row.Arity, -row.Arity, len(args)) - len(args)
	return r.user.Check(row.Permission, append(args, make([][]byte, missing)...)).Reason == acl.Allowed, true
}

// Log is redis.log.
func (r *scriptRun) Log(level int, text string) {
	r.s.server.Log.Log(r.ctx, [...]slog.Level{slog.LevelDebug, slog.LevelDebug, slog.LevelInfo, slog.LevelWarn}[level], "a script says: "+text)
}
