package coordinator

import (
	"errors"
	"slices"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/replica"
	"github.com/dynaring/dynaring/replica/panics"
	"github.com/dynaring/dynaring/replica/wire"
)

// alone has this node lead the slots of those writes that must run alone, and reports whether it does.
func (d *writeDriver) alone(writes []Write) bool {
	r := d.c.views.View().Ring
	if d.turn != nil { // it leads them
		d.c.leading.doubt(d.turn.since, writes)
	}
	if d.turn != nil || r == nil {
		return true
	}
	for i := range writes {
		w, slot := &writes[i], writes[i].Update.Key.Slot
		if call, ok := w.Update.Operation.(*command.Call); ok && call.Name == command.StoreCell { // it was tried alone
			continue
		}
		if (w.CheckFirst || w.Together) && (len(d.led) == 0 || d.led[len(d.led)-1] != slot) && slices.Contains(r.Lookup(slot).Owners, d.c.opts.Self) {
			d.led = append(d.led, slot)
		}
	}
	if len(d.led) == 0 {
		return true
	}
	since, ok := d.c.lead(r, d.led, leadWithin)
	if !ok {
		d.led = d.led[:0]
		return false
	}
	d.c.leading.doubt(since, writes)
	return true
}

// try has the local replica try the batch out, in the turn of a transaction. Nobody else hears of it.
func (d *writeDriver) try() {
	done := make(chan error, 1)
	d.c.replica.Update(&replica.UpdateBatch{Ops: d.batch.Ops, Txn: d.turn.Txn, Durable: func(err error) { done <- err }})
	if d.refusal = <-done; d.refusal != nil {
		d.stage = refused
	}
	for g := range d.groups {
		d.groups[g].result = enough
	}
	for n := range d.units {
		if u, key := &d.units[n], d.set.keys[n].key; u.r > 0 && u.err == nil && !u.apart {
			d.turn.read[KeyIDOf(key)] = u.r
		}
	}
}

type KeyID struct {
	db  uint8
	key string
}

func KeyIDOf(k wire.Key) KeyID { return KeyID{k.DB, string(k.Key)} }

// isScratch reports whether the turn, which may be nil, only predicts replies.
func (l *lent) isScratch() bool { return l != nil && l.scratch }

// fail notes that the transaction cannot go on, unless the error is a command's own: that is a reply like others.
func (l *lent) fail(err error) {
	if none := (*NoQuorumError)(nil); err != nil && (NotStarted(err) || errors.As(err, &none) || errors.Is(err, panics.ErrContained)) {
		l.failed.CompareAndSwap(nil, &err)
	}
}
