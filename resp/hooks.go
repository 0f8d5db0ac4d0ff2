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
// monitor, while any client is a monitor, or during a CLIENT PAUSE. Admission control runs only
// while max-data is set.

const errMonitorKeys = command.Fault("ERR Replica can't interact with the keyspace")

// modeChanged is called when the client's subscriptions, protocol or monitoring have changed.
// It publishes the new profile, and decides again whether the batch needs hooks.
func (b *batch) modeChanged() {
	b.ss.Subscribed = b.ss.Out.SubscriptionCounts() != [output.ChannelKinds]int{}
	b.ss.PublishProfile()
	b.hooked = b.needsHooks()
}

func (b *batch) needsHooks() bool {
	return b.ss.Tracking || b.ss.Subscribed || b.ss.holdsPushes || b.ss.Monitor || (b.s.Monitors.Active() || b.s.Pause.Active()) && !b.ss.inProcess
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
	if b.ss.holdsPushes {
		b.ss.holdsPushes = false
		b.sendReplies()
		b.ss.Out.ReleasePushes()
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

// assumedGrowth is the credit that has to be left for each command in a batch whose growth is
// unknown. Otherwise the batch runs first, so that admission control sees what it has stored.
const assumedGrowth = 1 << 20

// admitGrowth returns [dispatch.ErrOOM] if a command that grows data has to be refused. It waits
// while eviction is behind, before the command takes any lock. Package script checks the commands
// that a script calls.
func (b *batch) admitGrowth(r *dispatch.Command, args [][]byte) error {
	commands := []dispatch.Invocation{{Command: r, Args: args}}
	if r.Name == "exec" && b.ss.multi != nil && !b.ss.multi.broken {
		commands = b.ss.multi.commands
	}
	bytes := growthOf(commands)
	if bytes == 0 {
		return nil
	}
	if b.ss.multi != nil && r.Queued {
		bytes = 0 // EXEC pays
	} else if r.GrowthIsUnknown() && int64(len(b.jobs)+len(b.Keys.Calls)) >= b.s.Bound.Credit()/assumedGrowth {
		b.flush()
	}
	if b.s.Bound.Spend(bytes) {
		b.growth += bytes
		return nil
	}
	return b.awaitCredit(slices.DeleteFunc(slices.Clone(commands), func(c dispatch.Invocation) bool { return c.Command.Growth(c.Args) == 0 }), bytes)
}

// awaitCredit is admitGrowth for commands that have found no credit, or a node that is full.
func (b *batch) awaitCredit(commands []dispatch.Invocation, bytes int) error {
	slots := slotsOf(commands)
	// A client whose previous command was refused has freed nothing since, and needs no new poll.
	full := len(b.steps) > 0 && b.steps[len(b.steps)-1].err == dispatch.ErrOOM && b.s.Bound.HasFullOwner(slots)
	if !full {
		b.flush()
		full = !b.s.Bound.Admit(b.Context, slots, bytes)
		b.Now = b.s.Now().UnixMilli() // the command's relative expiry begins after the wait
	}
	if full && slices.ContainsFunc(commands, b.isDeniedWhenFull) {
		return dispatch.ErrOOM
	}
	b.growth += bytes
	return nil
}

// runAdmitted calls run, which runs the commands admitted so far. Their bytes are in flight meanwhile.
func (b *batch) runAdmitted(run func()) {
	if b.growth > 0 {
		b.s.Bound.BeginWrite(b.growth)
		b.growth, b.inFlight = 0, b.inFlight+b.growth
		defer b.endWrites()
	}
	run()
}

// endWrites reports that the bytes in flight are stored. It comes before the replies, which may wait
// for a slow client.
func (b *batch) endWrites() {
	if b.inFlight > 0 {
		b.s.Bound.EndWrite(b.inFlight)
		b.inFlight = 0
	}
}

// isDeniedWhenFull reports whether a command is refused before it runs. A script without flags is
// not: it may only read or delete.
func (b *batch) isDeniedWhenFull(c dispatch.Invocation) bool {
	return c.Command.DenyOOM || b.s.scripts.DeclaresGrowth(&b.Caller, c.Command, c.Args)
}

// growthOf estimates how many bytes commands add to a node's data.
func growthOf(commands []dispatch.Invocation) (bytes int) {
	for _, c := range commands {
		bytes += c.Command.Growth(c.Args)
	}
	return bytes
}
