package replica

import (
	"sync/atomic"
	"time"

	"github.com/dynaring/dynaring/replica/merkle"
	"github.com/dynaring/dynaring/replica/peer"
	"github.com/dynaring/dynaring/storage"
)

// lane owns every lanes-th slot. See the package's documentation.
type lane struct {
	r       *Replica
	queue   queue
	commits commitQueue // to the syncer
	free    chan []work // slices that the syncer gives back
	group   group       // the run goroutine's own
	turns   laneTurns   // likewise
	counts  laneCounts

	landing atomic.Int64 // since when the syncer waits for a commit, Unix ns; 0: it does not
}

type laneCounts struct {
	groups, updates, applies, writes, refused atomic.Uint64
}

func newLane(r *Replica, w *merkle.Writer) *lane {
	l := &lane{r: r, free: make(chan []work, easyFlights)}
	l.queue.init()
	l.commits.init()
	l.group = group{r: r, index: make(map[uint64]int32), floors: make(map[uint16]uint64), tree: w}
	return l
}

// run works until the queue is closed and drained.
func (l *lane) run() {
	defer close(l.commits.flights)
	var others peer.Yielder
	for l.queue.wait() {
		others.Yield()
		l.process(l.queue.take(l.slice()))
		l.catchUp()
	}
	l.turns.beside.Wait()
	l.unpinAll()
	l.refuse(l.turns.waits, ErrClosed)
}

func (l *lane) slice() []work {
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

func (l *lane) process(works []work) {
	g := &l.group
	defer g.reset()
	g.begin()
	for i := range works {
		if w := &works[i]; w.visit != nil {
			w.visit(l, nil)
			*w = work{} // it has been answered
		}
	}
	for i := 0; i < len(works); i++ {
		w := &works[i]
		if l.turns.keeps(w) {
			*w = work{}
			continue
		}
		if err := g.refuses(w); err != nil {
			l.counts.refused.Add(uint64(w.ops))
			w.refused(err)
			*w = work{}
			continue
		}
		if w.update != nil {
			if err := l.r.panics.Catch(func() { l.runUpdates(w) }); err != nil {
				l.rollBack(works[:i+1], err)
				i = -1 // from the beginning
			}
			continue
		}
		if w.task == nil {
			continue
		}
		g.by = 0
		for n := range w.ops {
			if err := w.task.run(g, w.at(n)); err != nil {
				w.err = err
			}
		}
		if _, ok := w.task.(*ApplyBatch); ok {
			l.counts.applies.Add(uint64(w.ops))
		}
	}
	l.counts.groups.Add(1)
	l.commit(works)
}

func (l *lane) runUpdates(w *work) {
	g := &l.group
	for n := range w.ops {
		u := &w.update.Ops[w.at(n)]
		if g.update(u); g.full != nil && u.Err == g.full {
			l.counts.refused.Add(1)
		}
	}
	l.counts.updates.Add(uint64(w.ops))
}

// commit stores the group, makes it visible to readers, and answers the callers: those who
// need no sync at once, the others through the syncer. If others have to hear of the group first, all wait.
func (l *lane) commit(works []work) {
	g, f := &l.group, flight{works: works}
	var failed error
	if g.dirty > 0 || len(g.records) > 0 {
		var err error
		f.synced = l.r.durability == storage.Always || l.r.durability == storage.One && g.updated
		if f.commit, err = g.store(f.synced); err != nil {
			g.shut(false)
			l.refuse(works, err)
			return
		}
		l.counts.writes.Add(uint64(g.dirty))
		if !f.synced {
			failed = f.commit.Wait() // there is no sync to wait for; this closes the batch
		}
	}
	g.shut(true)
	g.tell()
	if failed == nil {
		f.heard = g.report(works)
	}
	deferred := false
	for i := range works {
		w := &works[i]
		f.bytes += int64(w.bytes)
		w.applied()
		if l.deferred(w) || f.heard != nil {
			deferred = true
		} else {
			w.settled(failed)
		}
	}
	if deferred || f.synced {
		f.began = time.Now()
		l.commits.launch(f)
		return
	}
	l.recycle(works)
}

// deferred reports whether w's caller is answered only after a sync. That includes work that
// wrote nothing: what it has read may not be on disk yet.
func (l *lane) deferred(w *work) bool {
	switch l.r.durability {
	case storage.Always:
		return true
	case storage.One:
		record, ok := w.task.(*CommitRecordBatch)
		_, isTurn := w.task.(*turnBatch)
		return w.update != nil || isTurn || ok && record.Own
	}
	return false
}

func (l *lane) refuse(works []work, err error) {
	for i := range works {
		l.counts.refused.Add(uint64(works[i].ops))
		works[i].refused(err)
	}
	l.recycle(works)
}

// sync waits for the lane's commits in order, while the lane works on the next ones. Once a
// commit has failed, no later one is reported as durable.
func (l *lane) sync() {
	var failed error
	for f := range l.commits.flights {
		if f.synced {
			l.landing.Store(f.began.UnixNano())
			if err := f.commit.Wait(); err != nil && failed == nil {
				failed = err
			}
		}
		took := time.Since(f.began)
		if f.synced {
			l.landing.Store(0)
			l.r.syncs.Add(took, time.Now())
		}
		if f.heard != nil {
			<-f.heard
		}
		for i := range f.works {
			if w := &f.works[i]; l.deferred(w) || f.heard != nil {
				if b, ok := w.task.(*ApplyBatch); ok && f.synced {
					b.syncing.Store(int64(took))
				}
				w.settled(failed)
			}
		}
		l.commits.land(f)
		l.recycle(f.works)
	}
}
