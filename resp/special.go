package resp

import "github.com/dynaring/dynaring/resp/proto"

// This file is extra steps that only few commands need, so that all others do not pay for
// them. A batch is special while its client is subscribed, caches keys or is a monitor, while there are
// monitors at all, or during a CLIENT PAUSE. Only commands of special batches come here.

// modeChanged is called when the client's subscriptions, protocol or monitoring have
// changed. It publishes the new profile, and decides again whether the batch is special.
func (b *batch) modeChanged() {
	n := b.ss.client.subscriptions()
	b.ss.subscribed = n[plainChannel]+n[channelPattern]+n[shardChannel] > 0
	b.ss.client.show(b.ss.profile)
	b.special = b.isSpecial()
}

func (b *batch) isSpecial() bool {
	return b.ss.tracks || b.ss.subscribed || b.ss.monitor || b.s.monitors.on.Load() || b.s.pause.on.Load()
}

// beforeCommand runs before each command of a special batch. It returns an error if the client
// may not use the command now, and waits while clients are paused.
func (b *batch) beforeCommand(r *commandSpec, args [][]byte) error {
	switch {
	case b.ss.subscribed && b.proto < proto.RESP3 && !r.subscriber:
		return fault("ERR Can't execute '" + r.name + "': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET are allowed in this context")
	case b.ss.monitor && (r.writes || contains(r.flags, "readonly")):
		return errMonitorKeys
	case !b.ss.monitor && b.s.pause.on.Load():
		b.flush()
		b.sendNow()
		b.s.pause.wait(b.ctx, b.ss.client.gone, r.writes)
		b.special = b.isSpecial()
	}
	if b.ss.tracks && (b.ss.multi == nil || !r.queued) {
		b.noteReads(r, args)
	}
	return nil
}

// feedMonitors runs for each command of a special batch, when it has been planned or carried out,
// and shows it to the monitors. They do not see administrative commands.
func (b *batch) feedMonitors(r *commandSpec, args [][]byte) {
	if !b.s.monitors.on.Load() || contains(r.flags, "admin") {
		return
	}
	if b.ss.monitor { // this client gets its reply before the line of MONITOR
		b.flush()
		b.sendNow()
	}
	b.s.monitors.feed(b.s.opts.Now(), b.ss, args)
}

// sendNow sends the replies so far, if the batch has a client to send them to.
func (b *batch) sendNow() {
	if b.writeReplies() && b.ss.tracks {
		b.ss.client.cache.noteReplies()
	}
}

// writeReplies is sendNow for the last replies of a batch, and reports whether there were any.
func (b *batch) writeReplies() bool {
	if b.out == nil {
		return false
	}
	// Set this before the client can have the reply: it may then ask for CLIENT LIST,
	// which shows the last command.
	b.ss.last.Store(b.last)
	if len(b.buf) == 0 {
		return false
	}
	b.sent += len(b.buf)
	free, err := b.out.reply(b.buf)
	if err != nil {
		b.ss.closed = true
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
	switch b.ss.mute {
	case muteSkip:
		b.ss.mute = muteNext
	case muteNext:
		b.ss.mute = muteNone
	}
	b.buf = b.buf[:min(start, len(b.buf))]
}
