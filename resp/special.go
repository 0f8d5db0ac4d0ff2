package resp

import "github.com/dynaring/dynaring/resp/proto"

// This file is extra steps that only few commands need, so that all others do not pay for
// them. A batch is special while its client is subscribed, caches keys or is a monitor, while there are
// monitors at all, or during a CLIENT PAUSE. Only commands of special batches come here.

// modeChanged is called when the client's subscriptions, protocol or monitoring have
// changed. It publishes the new profile, and decides again whether the batch is special.
func (b *batch) modeChanged() {
	n := b.ss.client.subscriptions()
	b.ss.Subscribed = n[plainChannel]+n[channelPattern]+n[shardChannel] > 0
	b.ss.client.publish(b.ss.profile)
	b.hooked = b.needsHooks()
}

func (b *batch) needsHooks() bool {
	return b.ss.Tracking || b.ss.Subscribed || b.ss.Monitor || b.s.Monitors.active.Load() || b.s.Pause.on.Load()
}

// beforeCommand runs before each command of a special batch. It returns an error if the client
// may not use the command now, and waits while clients are paused.
func (b *batch) beforeCommand(r *commandSpec, args [][]byte) error {
	switch {
	case b.ss.Subscribed && b.Proto < proto.RESP3 && !r.WhileSubscribed:
		return fault("ERR Can't execute '" + r.Name + "': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET are allowed in this context")
	case b.ss.Monitor && (r.Writes || contains(r.flags, "readonly")):
		return errMonitorKeys
	case !b.ss.Monitor && b.s.Pause.on.Load():
		b.flush()
		b.sendNow()
		b.s.Pause.Wait(b.Context, b.ss.client.Gone, r.Writes)
		b.hooked = b.needsHooks()
	}
	if b.ss.Tracking && (b.ss.multi == nil || !r.Queued) {
		b.TrackReads(r, args)
	}
	return nil
}

// feedMonitors runs for each command of a special batch, when it has been planned or carried out,
// and shows it to the monitors. They do not see administrative commands.
func (b *batch) feedMonitors(r *commandSpec, args [][]byte) {
	if !b.s.Monitors.active.Load() || contains(r.flags, "admin") {
		return
	}
	if b.ss.Monitor { // this client gets its reply before the line of MONITOR
		b.flush()
		b.sendNow()
	}
	b.s.Monitors.feed(b.s.opts.Now(), b.ss, args)
}

// sendNow sends the replies so far, if the batch has a client to send them to.
func (b *batch) sendNow() {
	if b.writeReplies() && b.ss.Tracking {
		b.ss.client.Cache.RepliesSent()
	}
}

// writeReplies is sendNow for the last replies of a batch, and reports whether there were any.
func (b *batch) writeReplies() bool {
	if b.out == nil {
		return false
	}
	// Set this before the client can have the reply: it may then ask for CLIENT LIST,
	// which shows the last command.
	b.ss.LastCommand.Store(b.Command)
	if len(b.buf) == 0 {
		return false
	}
	b.sent += len(b.buf)
	free, err := b.out.Send(b.buf)
	if err != nil {
		b.ss.Closed = true
	}
	b.buf = free
	return true
}

// mute says which replies the client does not want, as set by CLIENT REPLY.
type mute uint8

const (
	muteNone mute = iota
	muteSkip      // the reply to CLIENT REPLY SKIP itself; muteNext follows
	muteNext      // the next reply
	muteAll
)

// muted drops the reply that begins at start, and moves on to the next state of mute.
func (b *batch) muted(start int) {
	switch b.ss.ReplyMode {
	case muteSkip:
		b.ss.ReplyMode = muteNext
	case muteNext:
		b.ss.ReplyMode = muteNone
	}
	b.buf = b.buf[:min(start, len(b.buf))]
}
