package forward

import (
	"encoding/binary"
	"errors"
	"time"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/commitpoint"
	"github.com/dynaring/dynaring/coordinator/leadership"
	"github.com/dynaring/dynaring/coordinator/quorum"
	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/storage/codec"
)

// This file makes a frame with writes a request, and finds out what has become of one that has no answer: rules 10 and 11 of package
// commitpoint (invariant: exactly once). A receipt has the outcomes of the commands in its copy's slots.
//
//	outcome  the command's place in the frame, status 1, length, bytes

// GivesReceipts reports whether writes at some quorum get their replies although their leader is lost. A receipt cannot tell whether
// another site has a write.
func (fw *Forwarder) GivesReceipts(asked route.Quorum) bool {
	w, _ := fw.router.SlotWriteQuorum(asked, 0)
	return w > 1 && !asked.TwoSites
}

// nameRequest gives a frame an ID if it has a write that its leader holds.
func (d *forwardDriver) nameRequest(c *execCall) {
	c.doubt, d.x.Request = quorum.Doubt{Nodes: c.doubt.Nodes[:0]}, commitpoint.Request{}
	givesReceipts, last := d.fw.GivesReceipts(d.x.Quorum), (*ring.Preference)(nil)
	for _, i := range c.idx {
		cmd := &d.x.Commands[i]
		cmd.HasReceipt = givesReceipts && !d.commands[i].lacksReceipt && !cmd.SetsQuorum && (cmd.Class != command.Blind || cmd.Ordered)
		if !cmd.HasReceipt || cmd.Class == command.Reading {
			continue
		}
		if p := d.ring.Lookup(cmd.Slot); p != last {
			c.doubt.Nodes, last = d.fw.quorums.AppendAdmitters(c.doubt.Nodes, p, c.Node), p
		}
	}
	if len(c.doubt.Nodes) == 0 {
		return
	}
	processes := d.fw.quorums.AppendProcesses(c.processes[:0], c.doubt.Nodes)
	d.x.Request = commitpoint.Request{ID: d.fw.quorums.NewRequestID(), Epoch: d.x.Revoked + 1, Processes: processes}
	c.doubt.Leader, c.doubt.Request, c.processes = c.Node, d.x.Request, processes
}

func (c *execCall) isRequest() bool { return !c.doubt.Request.IsZero() }

// takeFenced takes the bytes of a statusFenced, before the command is sent again.
func (d *forwardDriver) takeFenced(c *execCall, body []byte) {
	r := codec.Read(body)
	d.fw.leadership.Step(leadership.Revoke{NodeEpoch: leadership.NodeEpoch{Node: c.Node, Epoch: leadership.Epoch(r.Uint())}})
}

// settleLost settles the requests whose leaders are lost. One that only this node misses may still answer.
func (d *forwardDriver) settleLost() {
	for n := 0; n < len(d.calls); n++ {
		c := d.calls[n]
		if !c.isRequest() || !c.isOpen() || !d.isLost(c) || !d.fw.peers.Up(c.Node) && !d.fw.leadership.IsAbsent(c.Node) {
			continue
		}
		if d.collectAnswers(); c.isOpen() {
			d.abandonCall(c)
			d.settle(c)
		}
	}
}

// isMerelyBusy reports whether a call has timed out at a leader that is well, as behind a long script. Settling would end that
// leader's epoch, and with it the work that the call has waited for.
func (d *forwardDriver) isMerelyBusy(c *execCall) bool {
	return c.Delay == peer.Busy && errors.Is(c.Err, peer.ErrTimeout) && time.Since(c.Sent) >= wire.MaxBusy && d.fw.router.Status(c.Node).Health().IsWell()
}

// outcome is that of a command, as a receipt has it.
type outcome struct {
	status status
	body   []byte
}

// settle ends the commands of a request that have no reply, or queues them for rerouting.
func (d *forwardDriver) settle(c *execCall) {
	found := d.fw.quorums.Settle(c.doubt, d.Last)
	outcomes, lastInSlot := map[int]outcome{}, map[uint16]int{}
	for r := codec.Read(found.Outcomes); len(r.Rest) > 0; {
		place, o := r.UpTo(len(c.idx)-1), outcome{status(r.Byte()), r.Bytes()}
		if r.Bad {
			found.IsComplete = false
			break
		}
		if earlier, ok := outcomes[place]; !ok || !earlier.status.hasRun() {
			slot := d.x.Commands[c.idx[place]].Slot
			outcomes[place], lastInSlot[slot] = o, max(lastInSlot[slot], place)
		}
	}
	for place, i := range c.idx {
		cmd, state := &d.x.Commands[i], &d.commands[i]
		last, isSlotWritten := lastInSlot[cmd.Slot]
		isUndone := cmd.HasReceipt && found.IsComplete && (!isSlotWritten || place > last && !cmd.InTxn)
		switch o, ok := outcomes[place]; {
		case state.done:
		case ok && o.status == statusReply:
			d.takeReply(int(i), o.body)
		case ok && o.status == statusInDoubt:
			d.giveUp(int(i))
		default:
			state.tried = 0 // the leader may be well again
			d.retryOrGiveUp(int(i), ok && found.IsComplete || isUndone)
		}
	}
	if found.IsComplete {
		d.Last = route.Later(d.Last, time.Now().Add(wire.MaxBusy))
	}
}

// hasRun reports whether a command with this status in a receipt has run.
func (s status) hasRun() bool { return s == statusReply || s == statusInDoubt }

// AppendOutcome appends the outcome of a command at some place in its frame. Without a Reply or an Err, it says that the command has
// run, and no more.
func AppendOutcome(dst []byte, place int, cmd *Command) []byte {
	st, body := statusReply, []byte(nil)
	switch {
	case cmd.Err != nil:
		st = statusNotStarted
	case len(cmd.Reply) == 0:
		st = statusInDoubt
	default:
		body = command.EncodeReply(cmd.Reply, cmd.Cause)
	}
	return codec.AppendBytes(append(binary.AppendUvarint(dst, uint64(place)), byte(st)), body)
}
