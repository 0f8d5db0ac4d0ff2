package replica

import (
	"errors"
	"sync/atomic"
	"time"

	"github.com/dynaring/dynaring/replica/merkle"
	"github.com/dynaring/dynaring/replica/vote"
	"github.com/dynaring/dynaring/replica/wire"
)

// lane is the single writer of every n-th slot, where n is the number of lanes. See doc.go.
type lane struct {
	r       *Replica
	queue   queue
	commits commitQueue // to the syncer
	free    chan []work // slices that the syncer gives back
	counts  laneCounts

	// turn is a mutex that can be waited for with a timeout. The run goroutine holds it while it works.
	turn    chan struct{}
	group   group
	locks   slotLocks
	holding holding
	parking parking

	groupBegan   atomic.Int64 // Unix ms at which the group began whose writes are not visible yet; 0: none
	syncingSince atomic.Int64 // Unix ns at which the commit began that the syncer waits for; 0: none
}

type laneCounts struct {
	groups, updates, applies, writes, refused atomic.Uint64
}

func newLane(r *Replica, w *merkle.Writer, votes *vote.Log) *lane {
	l := &lane{r: r, free: make(chan []work, softMaxCommits), turn: make(chan struct{}, 1)}
	l.queue.init()
	l.commits.init()
	l.group, l.holding.byRow, l.parking.wanted = newGroup(r, w), map[uint64]*heldGroup{}, map[uint64]struct{}{}
	l.group.votes = votes
	return l
}

func (l *lane) spareSlice() []work {
	select {
	case s := <-l.free:
		return s
	default:
		return nil
	}
}

func (l *lane) recycle(works []work) {
	clear(works)
	select {
	case l.free <- works[:0]:
	default:
	}
}

func (l *lane) refuse(works []work, err error) {
	for i := range works {
		l.counts.refused.Add(uint64(works[i].ops))
		works[i].refused(err)
	}
	l.recycle(works)
}

// enqueue hands w to its lane. If several lanes own its cells, each gets its share of w.
func (r *Replica) enqueue(w work) {
	first, mixed := r.laneOf(&w, 0), false
	for n := 1; n < w.ops && !mixed; n++ {
		mixed = r.laneOf(&w, n) != first
	}
	if !mixed {
		r.pushToLane(first, w)
		return
	}
	shares := make([][]int32, len(r.lanes))
	lanes := 0
	for n := range w.ops {
		at := r.laneOf(&w, n)
		if shares[at] == nil {
			lanes++
		}
		shares[at] = append(shares[at], int32(n))
	}
	w.fanIn = newFanIn(lanes)
	bytes := w.bytes / w.ops
	for at, share := range shares {
		if share != nil {
			w.share, w.ops, w.bytes = share, len(share), bytes*len(share)
			r.pushToLane(at, w)
		}
	}
}

func (r *Replica) laneOf(w *work, n int) int {
	switch {
	case len(r.lanes) == 1 || w.ops == 0:
		return 0
	case w.update != nil:
		return r.LaneOf(w.update.Ops[n].Key.Slot)
	}
	return r.LaneOf(w.task.slot(n))
}

// LaneOf returns the index of the lane that writes a slot.
func (r *Replica) LaneOf(slot uint16) int { return int(slot) % len(r.lanes) }

func (r *Replica) pushToLane(lane int, w work) {
	if !r.lanes[lane].queue.push(w) {
		w.refused(ErrClosed)
	}
}

// inLane runs fn on the slot's lane, between its groups, and waits for it.
func (r *Replica) inLane(slot uint16, fn func(*lane) error) error {
	done := make(chan error, 1)
	r.pushToLane(r.LaneOf(slot), work{ops: 1, visit: func(l *lane, err error) {
		if err == nil {
			l.holding.outdateAll()
			err = fn(l)
		}
		done <- err
	}})
	return <-done
}

var errLaneIsStuck = errors.New("the replica has not finished its current writes in time")

// inTurn runs fn on the caller's goroutine, between two groups of the lane. It fails if the lane is stuck, as on its disk.
func (l *lane) inTurn(fn func() error) error {
	select {
	case l.turn <- struct{}{}:
	default:
		timer := time.NewTimer(wire.BusyDisk)
		defer timer.Stop()
		select {
		case l.turn <- struct{}{}:
		case <-timer.C:
			return errLaneIsStuck
		}
	}
	defer func() { <-l.turn }()
	return fn()
}
