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
func (d *forwardDriver) setOrder(c *execCall) {
	ordered, sets := false, false
	for _, i := range c.idx {
		cmd := &d.x.Commands[i]
		ordered, sets = ordered || cmd.Ordered, sets || cmd.Ordered && cmd.Class == command.Blind
	}
	c.ordered, c.fence, c.abandoned = ordered, 0, false
	holds := d.fw.leadership.HoldsWrites() // then a SET has a receipt instead, and waits for its leader
	if c.ordered && sets && !holds {
		c.fence = d.fw.replica.Timestamp() + hlc.TimestampAt((d.window + c.hedgeAt.Sub(c.Sent)).Milliseconds())
	}
	c.lastResort = d.fw.router.Status(c.Node).IsFailing()
	c.relayed = d.fw.router.RelayTo(c.Node) != ""
	d.x.Ordered, d.x.Fence = c.ordered, c.fence
	d.x.Bypass = c.ordered && !holds && d.fw.router.AnyStatus(d.x.Unreachable, isSilent)
}

func isSilent(s route.Status) bool { return s.Contact == route.Paused || s.Contact == route.Silent }

// widenFence gives the next frames more time, after a healthy node has been too busy for a frame's fence.
func (d *forwardDriver) widenFence(c *execCall) {
	d.window = max(d.window, fenceWindow+2*time.Since(c.Sent))
	d.Deadline = d.AtLeast(d.fw.router.Timeout(), time.Now())
}

// isLost reports whether a frame's node or link has begun to fail, and is not worth waiting for.
func (d *forwardDriver) isLost(c *execCall) bool {
	s := d.fw.router.Status(c.Node)
	return d.isCut(c) || !c.lastResort && s.IsFailing() && (!s.IsReachable() || time.Since(c.Sent) >= peer.SuspectAfter)
}

// isCut reports whether a frame has taken a link that has a relay by now.
func (d *forwardDriver) isCut(c *execCall) bool {
	return !c.relayed && d.fw.router.RelayTo(c.Node) != ""
}

// failOverWrites abandons the fenced frames that are lost, as soon as their fences have passed. Their late answers are
// ignored: an OK must not reach the client while a second copy is under way.
func (d *forwardDriver) failOverWrites() {
	for _, c := range d.calls {
		if c.fence == 0 || !c.isOpen() || !d.isLost(c) || d.fw.replica.Timestamp() < c.fence || len(d.unrepeatableKeys(c)) > 0 {
			continue
		}
		d.abandonCall(c)
		d.repeatFrame(c)
	}
}

// unrepeatableKeys returns the keys whose commands in a frame must not run twice. One of them is a write other than a
// plain SET, or is a read that could see the first copy of a later SET.
func (d *forwardDriver) unrepeatableKeys(c *execCall) map[quorum.KeyID]bool {
	read, keys := map[quorum.KeyID]bool{}, map[quorum.KeyID]bool{}
	for _, i := range c.idx {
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
func (d *forwardDriver) repeatFrame(c *execCall) {
	for now := d.fw.replica.Timestamp(); now < c.fence; now = d.fw.replica.Timestamp() {
		time.Sleep(time.Duration(c.fence.Millis()-now.Millis()+1) * time.Millisecond)
	}
	unrepeatable := d.unrepeatableKeys(c)
	for _, i := range c.idx {
		cmd := &d.x.Commands[i]
		cmd.mayHaveRun = cmd.Class != command.Reading
		d.retryOrGiveUp(int(i), !unrepeatable[quorum.KeyIDOf(cmd.Key)])
	}
}

// isFailure reports whether an outcome is final, and an error.
func isFailure(reply []byte, err error) bool {
	return err != nil && err != replica.ErrNotShared && err != quorum.ErrDeferred || bytes.HasPrefix(reply, []byte("-"))
}
