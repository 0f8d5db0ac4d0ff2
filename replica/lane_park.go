package replica

import (
	"sync/atomic"
	"time"
)

// This file has work wait for the held groups that it would build on (lane_hold.go). All other work goes on.

// maxUnheldWait is the age from which a held group holds up no update that needs no admission, such as a DPUT.
const maxUnheldWait = 100 * time.Millisecond

// parking is the work that waits. The lane's turn guards all but its atomic.
type parking struct {
	updates []work              // in the order of their arrival
	wanted  map[uint64]struct{} // their rows, which later updates must not take from them
	steps   []work              // of transactions

	isDue atomic.Bool // an update has waited for maxUnheldWait
}

// parkUpdate queues w if it is an update that has to wait, and reports whether it did.
func (l *lane) parkUpdate(w *work) bool {
	if w.update == nil || len(l.holding.groups) == 0 {
		return false
	}
	if w.isHeld() && !l.mustWait(w) || !w.isHeld() && !l.mustWaitBriefly(w) {
		return false
	}
	l.parking.updates = append(l.parking.updates, *w)
	return true
}

// mustWait reports whether an update with a Hold has a row that is held, or wanted. It then wants all its rows.
func (l *lane) mustWait(w *work) (waits bool) {
	p := &l.parking
	for n := 0; n < w.ops && !waits; n++ {
		row := w.update.Ops[w.at(n)].row.Hash
		_, isWanted := p.wanted[row]
		waits = isWanted || l.holding.byRow[row] != nil
	}
	for n := 0; n < w.ops && waits; n++ {
		p.wanted[w.update.Ops[w.at(n)].row.Hash] = struct{}{}
	}
	return waits
}

// mustWaitBriefly is mustWait for an update without a Hold. One that passes a held group mints under the next incarnation.
func (l *lane) mustWaitBriefly(w *work) bool {
	for n := range w.ops {
		h := l.holding.byRow[w.update.Ops[w.at(n)].row.Hash]
		if h == nil || h.isPassed {
			continue
		}
		if left := maxUnheldWait - time.Since(h.since); left > 0 {
			time.AfterFunc(left, func() {
				l.parking.isDue.Store(true)
				l.queue.poke()
			})
			return true
		}
		h.isPassed = true
		h.retireDots()
	}
	return false
}

// parkStep is parkUpdate for the step of a transaction, which has locked whole slots.
func (l *lane) parkStep(w *work) bool {
	for n := 0; n < w.ops && len(l.holding.groups) > 0; n++ {
		if l.r.Held(w.update.Ops[w.at(n)].Key.Slot) != nil {
			l.parking.steps = append(l.parking.steps, *w)
			return true
		}
	}
	return false
}

// unpark ends the held groups that are decided. It returns the updates that have waited, followed by works. Those that still have
// to wait are parked again.
func (l *lane) unpark(works []work) []work {
	p := &l.parking
	if isDue := p.isDue.Swap(false); !l.endDecided() && !isDue {
		return works
	}
	l.locks.steps, p.steps = append(l.locks.steps, p.steps...), nil
	if len(p.updates) == 0 {
		return works
	}
	all := append(p.updates, works...)
	l.recycle(works)
	p.updates = l.spareSlice()
	clear(p.wanted)
	return all
}
