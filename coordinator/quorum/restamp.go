package quorum

import (
	"context"
	"errors"
	"math"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/replica"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/storage/version"
)

// A SET does not read its key first. So the node that carries it out may not know of the SET before, and if its
// clock is behind, the new value gets the earlier time, and reads would go on showing the old one. But of the
// nodes that acknowledge the new value, one has acknowledged the old one, too, and says which time that has. Then
// the SET is given a later time, and is stored so, before the client gets its answer.
//
// Once is enough: whoever is told of still another write then has been writing at the same time, and either of
// the two may be the last.

// readSlotsTogether has all keys that a transaction writes in a slot read first, if some are. If only the others got a
// later time, reads could show a part of this transaction and a part of another one.
func (d *writeDriver) readSlotsTogether(writes []Write) {
	if !writes[0].InTxn {
		return
	}
	most := map[uint16]int{}
	for u := range d.states {
		slot := d.keys.keys[u].key.Slot
		most[slot] = max(most[slot], d.states[u].r)
	}
	for u := range d.states {
		d.states[u].r = most[d.keys.keys[u].key.Slot]
	}
}

// outdoneWrite is a write of which another node shows an older one instead.
type outdoneWrite struct {
	at   int // the caller's number
	dot  version.Dot
	by   version.Timestamp
	part version.Projection
}

// outdone returns those of the writes that have to get a later time. If one of a transaction has to, all have to on
// its slot.
func (d *writeDriver) outdone(writes []Write) (again []outdoneWrite) {
	d.Mu.Lock()
	defer d.Mu.Unlock()
	if len(d.shadowed) == 0 {
		return nil
	}
	for n, pl := range d.ops {
		w, u, by := &writes[pl.write], &d.states[pl.key], version.Timestamp(0)
		if !w.Restamp || w.Err != nil || u.r > 0 && u.err == nil { // who has read first has seen all that was acknowledged
			continue
		}
		for _, o := range d.shadowed {
			if sameKey(o.Key, w.Update.Key) || w.InTxn && o.Key.Slot == w.Update.Key.Slot {
				by = max(by, o.Time)
			}
		}
		if by > 0 {
			again = append(again, outdoneWrite{pl.write, d.batch.Ops[n].Dot, by, w.Update.Projection})
		}
	}
	return again
}

// renew gives writes that are stored a later time than others have.
func (q *Quorums) renew(ctx context.Context, req *Request, writes []Write, outdone []outdoneWrite) {
	if len(outdone) == 0 {
		return
	}
	again, times := make([]Write, len(outdone)), map[uint16]*version.Timestamp{}
	for i, o := range outdone {
		w := &writes[o.at]
		q.replica.After(o.by)
		op := &restampOp{dot: o.dot}
		if w.InTxn {
			if times[w.Update.Key.Slot] == nil {
				times[w.Update.Key.Slot] = new(version.Timestamp)
			}
			op.time = times[w.Update.Key.Slot]
		}
		again[i] = Write{W: w.W, InTxn: w.InTxn, Bytes: w.Bytes, Update: replica.Update{
			Key: w.Update.Key, Operation: op, Bytes: w.Update.Bytes, Frees: true, Projection: o.part, By: w.Update.By,
		}}
	}
	q.Write(ctx, *req, again)
	for i, o := range outdone {
		err := again[i].Err
		if uncertain := (*route.UncertainError)(nil); err != nil && !errors.As(err, &uncertain) {
			err = &route.UncertainError{W: q.router.WriteQuorum(writes[o.at].W, math.MaxInt), Dot: o.dot} // it is stored, but not shown
		}
		writes[o.at].Err = err
	}
}

// restampOp replaces a value by itself, at a later time.
type restampOp struct {
	dot  version.Dot
	time *version.Timestamp // of all of a transaction's writes to the slot; nil: it is alone
}

// Run does nothing if the value was replaced meanwhile.
func (r *restampOp) Run(tx *replica.Tx) error {
	change, ok := command.Restamped(tx.Cell(), r.dot)
	if !ok {
		return nil
	}
	if r.time != nil {
		change.Time = *r.time
	}
	if err := tx.Change(change); err != nil {
		return err
	}
	if r.time != nil {
		*r.time = tx.Written().Time
	}
	return nil
}

// noteShadowed notes what an answer to a write says. d.mu is held.
func (d *writeDriver) noteShadowed(answer []byte) {
	if others, err := wire.DecodeShadowed(answer); err == nil && !d.Gone {
		d.shadowed = append(d.shadowed, others...)
	}
}
