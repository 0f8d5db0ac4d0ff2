package replica

import (
	"bytes"

	"github.com/dynaring/dynaring/replica/peer"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/storage/version"
)

// longDecode is the size from which a message takes so long to decode that its sender would miss the answer to a ping.
const longDecode = 4 << 20

// serveCells answers a request that brings cells: on the connection's reader or, if it is large, on a worker.
//
// To decode and stage a large message may outlast the time for which cells are accepted. So its age counts on arrival,
// and nothing is collected in its slots until it is answered, as under a transaction's record (invariant: no resurrection).
func (r *Replica) serveCells(kind uint8, body []byte, sent version.Timestamp, a answerer) {
	var slots []uint16
	if len(body) >= longDecode {
		slots = wire.SlotsOfCells(kind, body)
		for _, slot := range slots {
			r.records.pins[slot].Add(1)
		}
		a = slotHolder{a, r, slots}
	}
	switch {
	case r.Stale(sent):
		a.Fail(wire.CodeStale, "the message was sent too long ago")
	case len(body) < longDecode:
		r.decodeCells(kind, body, sent, a)
	default:
		own, checkAge, answer := bytes.Clone(body), sent, a
		if slots != nil {
			checkAge = 0
		}
		r.inWorker(func() { r.decodeCells(kind, own, checkAge, answer) })
	}
}

func (r *Replica) decodeCells(kind uint8, body []byte, sent version.Timestamp, a answerer) {
	if kind == wire.KindCommitRecord {
		r.serveCommitRecord(body, sent, a)
	} else {
		r.serveApply(kind, body, sent, a)
	}
}

// slotHolder is an answerer that lets its slots be collected again when it answers.
type slotHolder struct {
	answerer
	r     *Replica
	slots []uint16
}

func (h slotHolder) Reply(body []byte) {
	h.release()
	h.answerer.Reply(body)
}

func (h slotHolder) Fail(code peer.Code, text string) {
	h.release()
	h.answerer.Fail(code, text)
}

func (h slotHolder) release() {
	for _, slot := range h.slots {
		h.r.hints.Touch(slot, h.r.Uptime())
		h.r.records.pins[slot].Add(-1)
	}
}
