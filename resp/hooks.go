package resp

import (
	"slices"
	"strings"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/command/proto"
	"github.com/dynaring/dynaring/resp/dispatch"
	"github.com/dynaring/dynaring/resp/output"
	"github.com/dynaring/dynaring/resp/stats"
)

// Hooks are the steps before and after each command that only few clients need. They are off
// the hot path: a batch runs them only while its client is subscribed, tracks keys or is a
// monitor, while any client is a monitor, or during a CLIENT PAUSE. Admission control (maxdata.go)
// is one of them.

const errMonitorKeys = command.Fault("ERR Replica can't interact with the keyspace")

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
	case !b.ss.Monitor && b.s.Pause.Active():
		b.flush()
		b.sendReplies()
		b.awaitUnpause(b.mayWrite(r, args))
		b.hooked = b.needsHooks()
		if err := b.Authorize(r, args); err != nil {
			return err
		}
	}
	if b.ss.Tracking && (b.ss.multi == nil || !r.Queued) {
		b.TrackReads(r, args)
	}
	return nil
}

// awaitUnpause waits while CLIENT PAUSE holds a command back. The client counts as blocked meanwhile.
func (b *batch) awaitUnpause(writes bool) {
	if !b.s.Pause.Holds(writes) {
		return
	}
	b.ss.Paused.Store(true)
	b.s.Counters.Waiting.Add(1)
	b.s.Pause.Wait(b.Context, b.ss.Gone, writes)
	b.s.Counters.Waiting.Add(-1)
	b.ss.Paused.Store(false)
	b.lap() // the wait is no work, and the command's relative expiry begins after it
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
