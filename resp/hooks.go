package resp

import (
	"slices"
	"strings"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/resp/dispatch"
	"github.com/dynaring/dynaring/resp/output"
	"github.com/dynaring/dynaring/resp/proto"
)

// This file is extra steps that only few commands need, so that all others do not pay for
// them. A batch is special while its client is subscribed, caches keys or is a monitor, while there are
// monitors at all, or during a CLIENT PAUSE. Only commands of special batches come here.

const errMonitorKeys = command.Fault("ERR Replica can't interact with the keyspace")

// modeChanged is called when the client's subscriptions, protocol or monitoring have
// changed. It publishes the new profile, and decides again whether the batch is special.
func (b *batch) modeChanged() {
	b.ss.Subscribed = b.ss.Out.SubscriptionCounts() != [output.ChannelKinds]int{}
	b.ss.PublishProfile()
	b.hooked = b.needsHooks()
}

func (b *batch) needsHooks() bool {
	return b.ss.Tracking || b.ss.Subscribed || b.ss.Monitor || b.s.Monitors.Active() || b.s.Pause.Active()
}

// beforeCommand runs before each command of a special batch. It returns an error if the client
// may not use the command now, and waits while clients are paused.
func (b *batch) beforeCommand(r *dispatch.Command, args [][]byte) error {
	switch {
	case b.ss.Subscribed && b.Proto < proto.RESP3 && !r.WhileSubscribed:
		return command.Fault("ERR Can't execute '" + r.Name + "': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET are allowed in this context")
	case b.ss.Monitor && (r.Writes || r.HasFlag("readonly")):
		return errMonitorKeys
	case !b.ss.Monitor && b.s.Pause.Active():
		b.flush()
		b.sendReplies()
		b.s.Pause.Wait(b.Context, b.ss.Gone, b.mayWrite(r, args))
		b.hooked = b.needsHooks()
	}
	if b.ss.Tracking && (b.ss.multi == nil || !r.Queued) {
		b.TrackReads(r, args)
	}
	return nil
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

// feedMonitors runs for each command of a special batch, when it has been planned or carried out,
// and shows it to the monitors. They do not see administrative commands.
func (b *batch) feedMonitors(r *dispatch.Command, args [][]byte) {
	if !b.s.Monitors.Active() || r.HasFlag("admin") {
		return
	}
	if b.ss.Monitor { // this client gets its reply before the line of MONITOR
		b.flush()
		b.sendReplies()
	}
	b.s.Monitors.Feed(b.s.Now(), b.ss.DB, b.ss.Addr, args)
}

// advanceCaching decides whether CLIENT CACHING is about this command. It is about the next one that is not CLIENT, or about a
// whole transaction.
func (b *batch) advanceCaching(r *dispatch.Command) {
	b.ss.CachingNow = b.ss.CachingNext
	if r == nil || !strings.HasPrefix(r.Name, "client") && r.Name != "multi" && (b.ss.multi == nil || !r.Queued) {
		b.ss.CachingNext = false
	}
}
