package resp

import (
	"cmp"
	"slices"
	"strings"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/command/proto"
	"github.com/dynaring/dynaring/coordinator/quorum"
	"github.com/dynaring/dynaring/resp/dispatch"
	"github.com/dynaring/dynaring/resp/output"
	"github.com/dynaring/dynaring/resp/stats"
)

// Hooks are the steps before and after each command that only few clients need. They are off
// the hot path: a batch runs them only while its client is subscribed, tracks keys or is a
// monitor, while any client is a monitor, or during a CLIENT PAUSE. Admission control (maxdata.go)
// is one of them.

const (
	errMonitorKeys = command.Fault("ERR Replica can't interact with the keyspace")
	errPausedStop  = command.Fault("ERR this node is shutting down during a CLIENT PAUSE, nothing was stored: connect to another one")
)

// modeChanged is called when the client's subscriptions, protocol or monitoring have changed.
// It publishes the new profile, and decides again whether the batch needs hooks.
func (b *batch) modeChanged() {
	b.ss.Subscribed = b.ss.Out.SubscriptionCounts() != [output.ChannelKinds]int{}
	b.ss.PublishProfile()
	b.hooked = b.needsHooks()
}

func (b *batch) needsHooks() bool {
	return b.ss.Tracking || b.ss.Subscribed || b.subscribing.holdsPushes || b.ss.Monitor || (b.s.Monitors.Active() || b.s.Pause.Active()) && !b.ss.inProcess
}

// beforeCommand is the hook before a command. It returns an error if the client may not use the
// command now, waits while clients are paused, and records the command's keys for client-side
// caching.
func (b *batch) beforeCommand(r *dispatch.Command, args [][]byte) error {
	switch {
	case b.ss.Subscribed && b.Proto < proto.RESP3 && !r.WhileSubscribed:
		return command.Fault("ERR Can't execute '" + r.Name + "': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET are allowed in this context")
	case b.ss.Monitor && (r.Writes || r.HasFlag("readonly")):
		return errMonitorKeys
	case !b.ss.Monitor && b.s.Pause.Active() && !controlsPause(r):
		b.flush()
		b.unmarkWriting()
		b.sendReplies()
		if !b.awaitUnpause(b.mayWrite(r, args)) {
			return errPausedStop
		}
		b.hooked = b.needsHooks()
		if err := cmp.Or(b.Authorize(r, args), b.checkWrite(r, args)); err != nil {
			return err
		}
	}
	if b.ss.Tracking && (b.ss.multi == nil || !r.Queued) {
		b.TrackReads(r, args)
	}
	return nil
}

// controlsPause reports whether a command passes every pause. Cluster clients send CLIENT PAUSE to one node after the
// other. A restart, which ends a pause in Redis, does not end the cluster's, so an operator must be able to log in and end it.
func controlsPause(r *dispatch.Command) bool {
	return r.NoAuth || r.Name == "client|pause" || r.Name == "client|unpause"
}

// markWriting makes a CLIENT PAUSE wait for the batch, or the batch see the pause: see [session.Pause].
func (b *batch) markWriting() {
	if !b.ss.Writing.Load() {
		b.ss.Writing.Store(true)
		b.hooked = b.hooked || b.s.Pause.Active()
	}
}

// unmarkWriting follows the last write of a batch.
func (b *batch) unmarkWriting() {
	if b.ss.Writing.Load() {
		b.ss.Writing.Store(false)
	}
}

// unmarkIfWritten comes before replies that may wait for a slow client, for which no CLIENT PAUSE should wait.
// Commands that are admitted, but have not begun, then have to pass remarkWriting.
func (b *batch) unmarkIfWritten() {
	if b.ss.Writing.Load() && !b.hasUnfinishedWrite() {
		b.ss.Writing.Store(false)
	}
}

// hasUnfinishedWrite reports whether a command that has begun may still write.
func (b *batch) hasUnfinishedWrite() bool {
	isDeferred := func(c command.Call) bool { return c.Err == quorum.ErrDeferred && c.Class != command.Reading }
	isUnfinished := func(st step) bool {
		return st.finishesLate() && !st.finished && (st.kind != stepDeferred || st.row.Writes)
	}
	return b.midWrite || len(b.afterCommit) > 0 || slices.ContainsFunc(b.steps, isUnfinished) || slices.ContainsFunc(b.Keys.Calls, isDeferred)
}

// remarkWriting undoes unmarkIfWritten before a command that may write, and waits for the end of a pause that has
// begun meanwhile. If that wait fails, it kills the client, so that no later command runs either, and returns false.
func (b *batch) remarkWriting(r *dispatch.Command, args [][]byte) bool {
	if b.out == nil || b.midWrite || b.ss.Writing.Load() || !b.mayWrite(r, args) || b.awaitUnpause(true) {
		return true
	}
	b.ss.Closed = true
	b.ss.Kill()
	return false
}

// awaitUnpause waits while CLIENT PAUSE holds a command back, and reports whether the command may run.
// The client counts as blocked meanwhile.
func (b *batch) awaitUnpause(writes bool) bool {
	if b.passesPause(writes) {
		return true
	}
	b.ss.Paused.Store(true)
	defer b.ss.Paused.Store(false)
	if b.ss.blocked == nil {
		b.s.Counters.Waiting.Add(1)
		defer b.s.Counters.Waiting.Add(-1)
	}
	defer b.lap() // the wait is no work, and the command's relative expiry begins after it
	for b.s.Pause.Wait(b.Context, b.ss.Gone, writes) {
		if b.passesPause(writes) {
			return true
		}
	}
	return false
}

// passesPause reports whether no pause holds a command back. If it writes, a later pause then waits for it.
func (b *batch) passesPause(writes bool) bool {
	b.ss.Writing.Store(writes)
	if b.s.Pause.Holds(writes) {
		b.ss.Writing.Store(false)
		return false
	}
	return true
}

// mayWrite reports whether CLIENT PAUSE WRITE holds a command back.
func (b *batch) mayWrite(r *dispatch.Command, args [][]byte) bool {
	switch {
	case r.Name == "exec" && b.ss.multi != nil:
		return slices.ContainsFunc(b.ss.multi.commands, func(c dispatch.Invocation) bool { return b.mayWrite(c.Command, c.Args) })
	case r.IsScript && r.Writes:
		return !b.s.scripts.DeclaresNoWrites(&b.Caller, r, args)
	}
	return r.Writes
}

// afterCommand is the hook after a command has been planned or carried out. It feeds the monitors, and
// sends the pushes that have to follow the command's reply.
func (b *batch) afterCommand(r *dispatch.Command, args [][]byte) {
	if r.Name == "exec" {
		b.feedScriptCalls()
	}
	b.feedMonitors(r, b.ss.DB, args)
	b.feedScriptCalls()
	if len(b.OwnMessages) > 0 {
		b.flush()
		for _, m := range b.OwnMessages {
			b.buf = append(b.buf, m.Bytes(b.ss.Protocol)...)
		}
		b.OwnMessages = nil
	}
}

// feedScriptCalls shows the monitors what the last command's scripts have called.
func (b *batch) feedScriptCalls() {
	for _, c := range b.scriptCalls {
		if b.ScriptSawSecret {
			c.Args = stats.RedactAll(c.Args)
		}
		b.s.Monitors.Feed(b.s.Now(), c.DB, "lua", c.Args)
	}
	b.scriptCalls = nil
}

// feedMonitors shows a command to the monitors. They do not see administrative commands.
func (b *batch) feedMonitors(r *dispatch.Command, db uint8, args [][]byte) {
	if !b.s.Monitors.Active() || r.HasFlag("admin") {
		return
	}
	if b.ss.Monitor { // this client gets its reply before the line of MONITOR
		b.flush()
		b.sendReplies()
	}
	b.s.Monitors.Feed(b.s.Now(), db, b.ss.Addr, b.loggable(r, args))
}

// loggable returns what MONITOR and the slow log may see of a command. They hide the passwords of
// other commands themselves.
func (b *batch) loggable(r *dispatch.Command, args [][]byte) [][]byte {
	if r.IsScript && b.ScriptSawSecret {
		return stats.RedactAll(args)
	}
	return args
}

// advanceCaching decides whether CLIENT CACHING applies to this command. It applies to the next
// command that is not CLIENT, or to a whole transaction.
func (b *batch) advanceCaching(r *dispatch.Command) {
	b.ss.CachingNow = b.ss.CachingNext
	if r == nil || !strings.HasPrefix(r.Name, "client") && r.Name != "multi" && (b.ss.multi == nil || !r.Queued) {
		b.ss.CachingNext = false
	}
}
