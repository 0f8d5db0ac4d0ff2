package coordinator

import (
	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/command/proto"
	"github.com/dynaring/dynaring/coordinator/forward"
	"github.com/dynaring/dynaring/coordinator/quorum"
	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/replica"
)

// This file gives the replies of a forwarded request to the copies of its writes: rule 10 of package commitpoint.

// maxReadReceipt bounds the reply of a read in a receipt. It is needed only if a write follows the read in its slot.
const maxReadReceipt = 64 << 10

// callReceipt belongs to the call whose Receipt is its index plus 1. Only the lane of the call's slot uses it while the call runs.
type callReceipt struct {
	call, place int32 // in the pipeline, and of the call's command in the frame
	before      int32 // the Receipt of the last call on the same slot; 0: there is none, or all are in one wave
	isSent      bool
}

// addReceipts gives receipts to the calls from some index on, which are those of the command at a place in the frame.
func (p *Pipeline) addReceipts(from, place int) {
	for i := from; i < len(p.Calls); i++ {
		p.receipts = append(p.receipts, callReceipt{call: int32(i), place: int32(place)})
		p.Calls[i].Receipt = int32(len(p.receipts))
	}
}

// linkReceipts follows the scheduling.
func (p *Pipeline) linkReceipts() {
	if len(p.receipts) < 2 || p.plan.Waves < 2 {
		return
	}
	last := map[uint16]int32{}
	for i := range p.receipts {
		c := &p.Calls[p.receipts[i].call]
		p.receipts[i].before, last[c.Key.Slot] = last[c.Key.Slot], c.Receipt
	}
}

// appendOutcome is [quorum.Receipts.AppendOutcome]. It adds the calls of earlier waves that no copy has carried, such as reads:
// they could not run again after this write.
func (p *Pipeline) appendOutcome(dst []byte, limit int, op replica.Operation, err error) []byte {
	c := op.(*command.Call)
	own := &p.receipts[c.Receipt-1]
	for at := own.before; at > 0 && !p.receipts[at-1].isSent; at = p.receipts[at-1].before {
		earlier := &p.receipts[at-1]
		if p.spots[earlier.call].wave < p.spots[own.call].wave {
			dst = p.appendReceipt(dst, limit, earlier, p.Calls[earlier.call].Err)
		}
	}
	return p.appendReceipt(dst, limit, own, err)
}

func (p *Pipeline) appendReceipt(dst []byte, limit int, r *callReceipt, err error) []byte {
	c, cmd := &p.Calls[r.call], forward.Command{}
	isRead := c.Class == command.Reading && c.SlotTxn == nil
	var room [64]byte
	switch r.isSent = true; {
	case err == quorum.ErrDeferred, isSentAgain(err), err != nil && route.NotStarted(err):
		cmd.Err = err
	case err != nil:
		cmd.Reply, cmd.Cause = proto.AppendError(nil, p.fault(err)), route.CauseOf(err)
	case c.More > 0, isRead && (c.Chunked != nil || c.Reply.Size() > min(maxReadReceipt, limit-len(dst))):
		return dst
	case len(dst)+c.Reply.Size() <= limit:
		cmd.Reply = appendReply(room[:0], c, p.Proto)
	}
	return forward.AppendOutcome(dst, int(r.place), &cmd)
}
