package resp

import (
	"cmp"
	"context"
	"log/slog"
	"strings"
	"time"

	"github.com/dynaring/dynaring/coordinator"
	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/resp/lua"
	"github.com/dynaring/dynaring/resp/proto"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/storage/version"
)

// This file runs a script. It is one transaction: the commands that it calls are tried out, and take effect together when
// it ends. It may run several times, until nothing is in its way. So nothing that cannot be taken back, such as PUBLISH,
// leaves the node before it has taken effect.

const (
	errScriptNodes = fault("ERR scripts need all nodes of the cluster to run this release: nothing was done")
	errScriptSize  = fault("ERR the script writes more than --whole-limit allows: nothing was done")
)

// noFurther answers the call of a script that does not go on.
var noFurther = proto.AppendError(nil, "ERR ")

// program is a script or a function.
type program struct {
	name string // a script's SHA1, or the function's own
	lua.Flags
	script   *lua.Script
	function *lua.Function // one of both
}

// job is a client's command that runs a program, and its outcome.
type job struct {
	program
	Command    *commandSpec
	args       [][]byte
	keys, rest [][]byte // among args
	slots      []uint16 // of keys
	readOnly   bool
	proto      int
	seemsSlow  bool // in a transaction that it has shared

	reply []byte
	after [][][]byte // commands that it leaves for when it has taken effect
	Err   error
}

// scriptRun is one run of a job: the lua.Caller of its commands.
type scriptRun struct {
	*job
	s       *Server
	b       *batch // nil while a library is loaded, which calls no commands
	ctx     context.Context
	end     context.CancelCauseFunc // of ctx
	running *running
	failed  error         // why it cannot go on
	took    time.Duration // for itself: see quickFor
	hasRead bool          // it has called a command whose reply a client may cache
	reached uint16        // on the cluster view: the slot of the last key that it has declared or used, plus 1
}

// scriptRow returns the row of a command that runs the program that find returns.
func scriptRow(name string, find func(*batch, [][]byte) (*job, error), partly string) *commandSpec {
	r := &commandSpec{Name: name, finds: find, Partly: partly}
	r.Run = func(b *batch, args [][]byte) any {
		j, err := b.jobOf(r, args)
		if err != nil {
			return err
		}
		return b.runScript(j)
	}
	return r
}

// jobOf returns what a command is to run, or why it must not.
func (b *batch) jobOf(r *commandSpec, args [][]byte) (*job, error) {
	j, err := r.finds(b, args)
	if err != nil {
		return nil, err
	}
	readOnly := strings.HasSuffix(r.Name, "_ro")
	if err := j.mayRun(b.ss.View, readOnly); err != nil {
		return nil, err
	}
	if !b.s.opts.Cluster.Upgraded(command.VersionLists) {
		return nil, errScriptNodes
	}
	j.Command, j.args, j.proto, j.readOnly = r, args, b.Proto, readOnly || j.Has("no-writes")
	for _, k := range j.keys {
		j.slots = append(j.slots, ring.Slot(k))
	}
	return j, nil
}

func (j *job) run(ctx context.Context, e *lua.Engine, c lua.Caller) ([]byte, error) {
	if j.after = nil; j.function != nil {
		return e.Call(ctx, j.function, j.keys, j.rest, j.proto, c)
	}
	return e.Run(ctx, j.script, j.keys, j.rest, j.proto, c)
}

// answer appends the reply of a job that has taken effect, unless it is a part of a MULTI.
func (j *job) answer(b *batch) {
	if b.after = append(b.after, j.after...); !b.work.IsTrial() {
		b.runAfter()
	}
	b.buf = append(b.buf, j.reply...)
}

// mayRun returns why a program must not run, by what it says of itself. One without flags may do everything.
func (p *program) mayRun(view View, readOnly bool) error {
	switch {
	case !p.Declared:
		return nil
	case view == ClusterView && p.Has("no-cluster"):
		return fault("ERR Can not run script on cluster, 'no-cluster' flag is set.")
	case readOnly && !p.Has("no-writes"):
		return fault("ERR Can not execute a script with write flag using *_ro command.")
	}
	return nil
}

// runScript carries out a job by itself.
func (b *batch) runScript(j *job) any {
	if b.out != nil {
		b.ss.LastCommand.Store(b.Command) // CLIENT LIST shows who runs a script that takes long
	}
	ctx, now, stop := b.s.scripts.begin(b.Context, &j.program, j.args)
	defer stop()
	db := b.ss.DB
	b.quorums()
	err := b.work.Whole(b.Context, coordinator.Terms{Slots: j.slots, Holds: b.holding(j.function != nil)}, func() (err error) {
		b.forget()
		now.wrote.Store(false)
		run := &scriptRun{job: j, s: b.s, b: b, running: now}
		run.ctx, run.end = context.WithCancelCause(ctx)
		defer run.end(nil)
		began := time.Now()
		j.reply, err = j.run(run.ctx, b.s.scripts.engine, run)
		if run.took += time.Since(began); j.seemsSlow && run.took > quickFor {
			run.wasSlow()
		}
		b.ss.SelectDB(db)
		b.Proto = j.proto
		return cmp.Or(run.failed, err)
	})
	b.forget()
	if err == coordinator.ErrTooLarge {
		return errScriptSize
	}
	if err != nil {
		return scriptFault(err)
	}
	j.answer(b)
	return done{}
}

// holding says what others are told who want to write to the keys of a script or function that takes long.
func (b *batch) holding(function bool) (h coordinator.Holding) {
	if h.After = b.s.Settings().Busy; h.After > 0 { // 0 turns it off, as in Redis
		if h.Tell = errBusyScript; function {
			h.Tell = errBusyFunction
		}
	}
	return h
}

// runAfter carries out what scripts have left for when they have taken effect.
func (b *batch) runAfter() {
	after := b.after
	b.after = nil
	for _, args := range after {
		start := len(b.buf)
		b.s.Table.Find(args).carryOut(b, args)
		b.buf = b.buf[:start]
	}
}

// Do is redis.call.
func (r *scriptRun) Do(protocol int, args [][]byte) []byte {
	b := r.b
	b.Proto = protocol
	row, reply := r.call(args)
	if reply != nil {
		return reply
	}
	if row.Writes && contains(row.flags, "write") {
		r.running.wrote.Store(true)
	}
	if b.ss.Tracking && row.Cacheable {
		b.TrackReads(row, args)
		if !r.hasRead { // as in Redis 7.0, the declared keys count as read
			r.hasRead = true
			b.TrackKeys(r.keys)
		}
	}
	asked := time.Now()
	steps, err := b.tryAll(&transaction{commands: []queuedCommand{{row, args}}}, nil)
	if err == nil {
		reply, err = b.replyTo(&steps[0]), b.work.Undone // commands on all keys run only now
	}
	r.took += callTime - time.Since(asked)
	if err != nil {
		r.failed = err
		r.end(err)
		return noFurther
	}
	return reply
}

// call returns the command that a script calls, or else its reply, if nothing has to be tried for that.
func (r *scriptRun) call(args [][]byte) (*commandSpec, []byte) {
	row, err := r.find(args)
	if err == nil {
		err = r.mayReach(row, args)
	}
	switch {
	case err != nil:
		return nil, proto.AppendError(nil, err.Error())
	case row.Name == "publish" || row.Name == "spublish":
		r.after = append(r.after, args)
		return nil, proto.AppendInt(nil, r.b.subscribers(row.Name, args[1]))
	}
	return row, nil
}

// find returns the command that a script calls, or why it may not.
func (r *scriptRun) find(args [][]byte) (*commandSpec, error) {
	row, err := r.s.Table.Lookup(args)
	switch {
	case row == nil:
		return nil, fault("ERR Unknown Redis command called from script")
	case err != nil && !row.Takes(len(args)):
		return nil, fault("ERR Wrong number of args calling Redis command from script")
	case contains(row.flags, "noscript") || row.Run == nil && row.Start == nil && row.OnKeys == nil || row.WhileSubscribed && row.Name != "ping":
		return nil, fault("ERR This Redis command is not allowed from script")
	case err != nil:
		return nil, err
	case r.readOnly && row.Writes:
		return nil, fault("ERR Write commands are not allowed from read-only scripts.")
	}
	if row.OnKeys != nil && row.OnKeys.Kind == version.Stream && row.OnKeys.MayBlock(args) {
		return nil, fault("ERR " + string(args[0]) + " command is not allowed with BLOCK option from scripts")
	}
	return row, nil
}

// mayReach returns why a program must not use a command's keys. On the cluster view this node has to own them. All have to
// be in one slot if the program has flags, but not allow-cross-slot-keys.
func (r *scriptRun) mayReach(row *commandSpec, args [][]byte) error {
	if r.b.ss.View != ClusterView {
		return nil
	}
	oneSlot := r.Declared && !r.Has("allow-cross-slot-keys")
	if r.reached == 0 && len(r.slots) > 0 { // this view lets only keys of one slot be declared
		r.reached = r.slots[0] + 1
	}
	for at := range row.Keys(args) {
		slot := ring.Slot(args[at])
		switch {
		case !r.s.opts.Cluster.Owns(slot):
			return fault("ERR Script attempted to access a non local key in a cluster node")
		case oneSlot && r.reached > 0 && r.reached != slot+1:
			return fault("ERR Script attempted to access keys that do not hash to the same slot")
		}
		r.reached = slot + 1
	}
	return nil
}

// Allows is redis.acl_check_cmd: there is only one user, who may do everything.
func (r *scriptRun) Allows(args [][]byte) (allowed, known bool) {
	known = r.s.Table.Find(args) != nil
	return known, known
}

// Log is redis.log.
func (r *scriptRun) Log(level int, text string) {
	r.s.Log.Log(r.ctx, [...]slog.Level{slog.LevelDebug, slog.LevelDebug, slog.LevelInfo, slog.LevelWarn}[level], "a script says: "+text)
}
