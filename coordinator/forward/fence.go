package forward

import (
	"bytes"
	"time"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/quorum"
	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/replica"
	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/storage/version/hlc"
)

// This file makes it safe to send a plain SET to a second node (fence_model_test.go).
//
// Its frame has a fence: a time of the hybrid clock. The receiver stamps the SET below the fence, or refuses
// it. The origin sends a second copy only once its own clock has passed the fence. So the first copy loses
// against the second, and against all that follows. Nor can it replace one of those, because a node that has
// received them has a clock beyond the fence. None of this needs the wall clocks to agree.

// fenceWindow is how far a first fence lies beyond the usual time of an answer. A SET waits as long if its leader dies.
const fenceWindow = 100 * time.Millisecond

// setOrder fills in what a frame says about its ordered commands. The frame gets a fence if it has a plain SET.
func (d *forwardDriver) setOrder(l *execLeg) {
	ordered, sets := false, false
	for _, i := range l.idx {
		cmd := &d.x.Commands[i]
		ordered, sets = ordered || cmd.Ordered, sets || cmd.Ordered && cmd.Class == command.Blind
	}
	l.ordered, l.fence, l.abandoned = ordered, 0, false
	if l.ordered && sets {
		l.fence = d.fw.replica.Timestamp() + hlc.TimestampAt((d.window + l.hedgeAt.Sub(l.Sent)).Milliseconds())
	}
	l.lastResort = d.fw.router.Status(l.Node).IsFailing()
	l.relayed = d.fw.router.RelayTo(l.Node) != ""
	d.x.Ordered, d.x.Fence = l.ordered, l.fence
	d.x.Bypass = l.ordered && d.fw.router.AnyStatus(d.x.Unreachable, isSilent)
}

func isSilent(s route.Status) bool { return s.Contact == route.Paused || s.Contact == route.Silent }

// widenFence gives the next frames more time, after a healthy node has been too busy for a frame's fence.
func (d *forwardDriver) widenFence(l *execLeg) {
	d.window = max(d.window, fenceWindow+2*time.Since(l.Sent))
	d.Deadline = d.AtLeast(d.fw.router.Timeout(), time.Now())
}

// isLost reports whether a frame's node or link has begun to fail, and is not worth waiting for.
func (d *forwardDriver) isLost(l *execLeg) bool {
	s := d.fw.router.Status(l.Node)
	isCut := !l.relayed && d.fw.router.RelayTo(l.Node) != ""
	return isCut || !l.lastResort && s.IsFailing() && (!s.IsReachable() || time.Since(l.Sent) >= peer.SuspectAfter)
}

// failOverWrites abandons the fenced frames that are lost, as soon as their fences have passed. Their late answers are
// ignored: an OK must not reach the client while a second copy is under way.
func (d *forwardDriver) failOverWrites() {
	for _, l := range d.legs {
		if l.fence == 0 || l.hedgeAt.IsZero() || !d.isLost(l) || d.fw.replica.Timestamp() < l.fence || len(d.unrepeatableKeys(l)) > 0 {
			continue
		}
		l.abandoned, l.hedgeAt = true, time.Time{}
		for _, i := range l.idx {
			d.commands[i].pending--
		}
		d.repeatFrame(l)
	}
}

// unrepeatableKeys returns the keys whose commands in a frame must not run twice. One of them is a write other than a
// plain SET, or is a read that could see the first copy of a later SET.
func (d *forwardDriver) unrepeatableKeys(l *execLeg) map[quorum.KeyID]bool {
	read, keys := map[quorum.KeyID]bool{}, map[quorum.KeyID]bool{}
	for _, i := range l.idx {
		cmd := &d.x.Commands[i]
		if key := quorum.KeyIDOf(cmd.Key); cmd.Class == command.Reading {
			read[key] = true
		} else if read[key] || !cmd.Ordered {
			keys[key] = true
		}
	}
	return keys
}

// repeatFrame queues the commands of a fenced frame without an answer for rerouting, once this node's clock has passed the fence.
// Those that cannot be repeated fail.
func (d *forwardDriver) repeatFrame(l *execLeg) {
	for now := d.fw.replica.Timestamp(); now < l.fence; now = d.fw.replica.Timestamp() {
		time.Sleep(time.Duration(l.fence.Millis()-now.Millis()+1) * time.Millisecond)
	}
	unrepeatable := d.unrepeatableKeys(l)
	for _, i := range l.idx {
		cmd := &d.x.Commands[i]
		cmd.mayHaveRun = cmd.Class != command.Reading
		d.retryOrGiveUp(int(i), !unrepeatable[quorum.KeyIDOf(cmd.Key)])
	}
}

// isFailure reports whether an outcome is final, and an error.
func isFailure(reply []byte, err error) bool {
	return err != nil && err != replica.ErrNotShared && err != quorum.ErrDeferred || bytes.HasPrefix(reply, []byte("-"))
}
