package resp

import (
	"context"
	"log/slog"
	"maps"

	"github.com/dynaring/dynaring/coordinator"
	"github.com/dynaring/dynaring/resp/lua"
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

// scriptRun is one run of a script: the lua.Caller of its commands.
type scriptRun struct {
	s        *Server
	b        *batch // nil while a library is loaded, which calls no commands
	ctx      context.Context
	end      context.CancelCauseFunc // of ctx
	running  *running
	readOnly bool
	slots    map[uint16]bool // of its declared keys
	failed   error           // why it cannot go on
}

// program is a script or a function.
type program struct {
	name string // a script's SHA1, or the function's own
	lua.Flags
	script   *lua.Script
	function *lua.Function // one of both
}

func (p *program) run(r *scriptRun, keys, args [][]byte, proto int) ([]byte, error) {
	if p.function != nil {
		return r.s.scripts.engine.Call(r.ctx, p.function, keys, args, proto, r)
	}
	return r.s.scripts.engine.Run(r.ctx, p.script, keys, args, proto, r)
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

// runScript carries out a client's command that runs a program.
func (b *batch) runScript(p *program, args, keys, rest [][]byte, readOnly bool) any {
	if err := p.mayRun(b.ss.view, readOnly); err != nil {
		return err
	}
	slots, declared := []uint16(nil), map[uint16]bool{}
	for _, k := range keys {
		if slot := ring.Slot(k); !declared[slot] {
			declared[slot], slots = true, append(slots, slot)
		}
	}
	if !b.s.opts.Cluster.Upgraded() {
		return errScriptNodes
	}
	if b.out != nil {
		b.ss.last.Store(b.last) // CLIENT LIST shows who runs a script that takes long
	}
	ctx, now, stop := b.s.scripts.begin(b.ctx, p, args)
	defer stop()
	var run *scriptRun
	var reply []byte
	db, proto, alone := b.ss.db, b.proto, !b.work.IsTrial() // else it is a part of a MULTI
	b.quorums()
	defer b.holds(p.function != nil)()
	err := b.work.Whole(b.ctx, slots, func() error {
		b.forget()
		now.wrote.Store(false)
		if alone {
			b.after = nil
		}
		run = &scriptRun{s: b.s, b: b, running: now, readOnly: readOnly || p.Has("no-writes"), slots: maps.Clone(declared)}
		run.ctx, run.end = context.WithCancelCause(ctx)
		defer run.end(nil)
		defer func() {
			b.ss.use(db)
			b.proto = proto
		}()
		var err error
		reply, err = p.run(run, keys, rest, b.proto)
		if run.failed != nil {
			return run.failed
		}
		return err
	})
	b.forget()
	if err == coordinator.ErrNotWhole {
		return errScriptSize
	}
	if err != nil {
		return scriptFault(err)
	}
	if alone {
		b.runAfter()
	}
	b.raw(reply)
	return done{}
}

// holds says what others are told who want to write to the keys of a script or function that takes long. It returns a
// function that ends this.
func (b *batch) holds(function bool) (end func()) {
	h := &b.work.Holds
	if h.After = b.s.settings().Busy; h.After > 0 { // 0 turns it off, as in Redis
		if h.Tell = errBusyScript; function {
			h.Tell = errBusyFunction
		}
	}
	return func() { *h = coordinator.Holding{} }
}

// runAfter carries out what scripts have left for when they have taken effect.
func (b *batch) runAfter() {
	after := b.after
	b.after = nil
	for _, args := range after {
		start := len(b.buf)
		b.s.table.find(args).carryOut(b, args)
		b.buf = b.buf[:start]
	}
}

// Do is redis.call.
func (r *scriptRun) Do(proto int, args [][]byte) []byte {
	row, err := r.find(args)
	if err == nil {
		err = r.mayReach(row, args)
	}
	if err != nil {
		return []byte("-" + err.Error() + "\r\n")
	}
	if row.writes && contains(row.flags, "write") {
		r.running.wrote.Store(true)
	}
	b := r.b
	b.proto = proto
	start := len(b.buf)
	if row.name == "publish" || row.name == "spublish" {
		b.after = append(b.after, args)
		b.int(b.subscribers(row.name, args[1]))
		return b.takeBack(start)
	}
	if b.ss.tracks {
		b.noteReads(row, args)
	}
	steps, err := b.tryAll(&transaction{commands: []queuedCommand{{row, args}}}, nil)
	if err != nil {
		r.failed = err
		r.end(err)
		return []byte("-ERR \r\n") // the script does not go on
	}
	for i := range steps {
		steps[i].later(b)
	}
	return b.takeBack(start)
}

// find returns the command that a script calls, or why it may not.
func (r *scriptRun) find(args [][]byte) (*row, error) {
	row, err := r.s.table.lookup(args)
	switch {
	case row == nil:
		return nil, fault("ERR Unknown Redis command called from script")
	case err != nil && !row.takes(len(args)):
		return nil, fault("ERR Wrong number of args calling Redis command from script")
	case contains(row.flags, "noscript") || row.exec == nil && row.start == nil && row.on == nil || row.subscriber && row.name != "ping":
		return nil, fault("ERR This Redis command is not allowed from script")
	case err != nil:
		return nil, err
	case r.readOnly && row.writes:
		return nil, fault("ERR Write commands are not allowed from read-only scripts.")
	}
	if row.on != nil && row.on.Of == version.Stream && row.on.MayWait(args) {
		return nil, fault("ERR " + row.name + " command is not allowed with BLOCK option from scripts")
	}
	return row, nil
}

// mayReach returns why a program must not use a command's keys. On the cluster view this node has to own them. All have to
// be in one slot if the program has flags, but not allow-cross-slot-keys.
func (r *scriptRun) mayReach(row *row, args [][]byte) error {
	if r.b.ss.view != ClusterView {
		return nil
	}
	oneSlot := r.running.Declared && !r.running.Has("allow-cross-slot-keys")
	for at := range row.each(args) {
		slot := ring.Slot(args[at])
		switch {
		case !r.s.opts.Cluster.Owns(slot):
			return fault("ERR Script attempted to access a non local key in a cluster node")
		case oneSlot && len(r.slots) > 0 && !r.slots[slot]:
			return fault("ERR Script attempted to access keys that do not hash to the same slot")
		}
		r.slots[slot] = true
	}
	return nil
}

// Allows is redis.acl_check_cmd: there is only one user, who may do everything.
func (r *scriptRun) Allows(args [][]byte) (allowed, known bool) {
	known = r.s.table.find(args) != nil
	return known, known
}

// Log is redis.log.
func (r *scriptRun) Log(level int, text string) {
	r.s.log.Log(r.ctx, [...]slog.Level{slog.LevelDebug, slog.LevelDebug, slog.LevelInfo, slog.LevelWarn}[level], "a script says: "+text)
}
