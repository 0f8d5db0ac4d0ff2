package replica

import (
	"bytes"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dynaring/dynaring/replica/cache"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/storage"
)

// intakes are tables that wait to be linked in.
type intakes struct {
	r        *Replica
	minTable int           // Options.MinTableBytes
	turn     chan struct{} // holds a token while somebody links
	cells    atomic.Uint64 // that were taken in as tables

	mu      sync.Mutex
	waiting []*intake
}

func (ig *intakes) add(t *intake) {
	ig.mu.Lock()
	defer ig.mu.Unlock()
	ig.waiting = append(ig.waiting, t)
}

func (ig *intakes) take() (all []*intake) {
	ig.mu.Lock()
	defer ig.mu.Unlock()
	all, ig.waiting = ig.waiting, nil
	return all
}

// link has a table taken in. The caller whose turn it is links all tables that are waiting,
// so those that are ready at the same time go in together.
func (ig *intakes) link(t *intake) {
	ig.add(t)
	ig.turn <- struct{}{}
	defer func() { <-ig.turn }()
	if all := ig.take(); len(all) > 0 { // else t has gone in with others
		ig.linkAll(all)
	}
}

func (ig *intakes) linkAll(all []*intake) {
	err := ig.inLanes(all, func() error { return ig.linkStopped(all) })
	ig.r.hooks.tellTaken(all)
	for _, t := range all {
		t.err = errors.Join(t.err, err)
		if !t.taken {
			t.table.Drop()
		}
	}
}

// inLanes runs fn while the lanes of all rows are stopped, each between two of its groups.
// Only the caller whose turn it is may use it: two callers could wait for each other's
// lanes.
func (ig *intakes) inLanes(all []*intake, fn func() error) error {
	concerned := make([]bool, len(ig.r.lanes))
	for _, t := range all {
		for i := range t.rows {
			concerned[ig.r.laneIndex(t.rows[i].slot)] = true
		}
	}
	stopped, goOn, n := make(chan error, len(ig.r.lanes)), make(chan struct{}), 0
	defer close(goOn)
	for at, ok := range concerned {
		if !ok {
			continue
		}
		n++
		ig.r.push(at, work{ops: 1, visit: func(_ *lane, err error) {
			stopped <- err
			if err == nil {
				<-goOn
			}
		}})
	}
	var failed error
	for range n {
		if err := <-stopped; err != nil {
			failed = err
		}
	}
	if failed != nil {
		return failed
	}
	return fn()
}

// linkStopped takes in the tables, except those with a row that was written meanwhile. The
// lanes of their rows are stopped.
func (ig *intakes) linkStopped(all []*intake) error {
	// From now on, a reader that finds one of the rows absent must not cache that. The gates
	// are not opened earlier: so many open gates keep nearly everything out of the cache,
	// and the lanes would have to read all cells that they write.
	eachRow(all, func(in *incoming) { ig.r.cache.Open(in.key) })
	defer eachRow(all, func(in *incoming) { ig.r.cache.Shut(in.key, cache.Content{}, false) })
	var ready []*intake
	for _, t := range all {
		if time.Since(t.read) > wire.OpLifetime {
			t.err = ErrStale // others may have dropped them since (invariant: no resurrection)
			continue
		}
		if t.err = ig.here(t.rows, func(int) { t.hasKnownRow = true }); t.err == nil && !t.hasKnownRow {
			ready = append(ready, t)
		}
	}
	if ready = apart(ready); len(ready) == 0 {
		return nil
	}
	lanes, cells := ig.enter(ready)
	err := ig.ingest(ready, lanes)
	for _, l := range lanes {
		l.group.tree.End(err)
	}
	if err == nil {
		ig.cells.Add(uint64(cells))
		lanes[0].counts.writes.Add(uint64(cells))
	}
	return err
}

func eachRow(all []*intake, fn func(*incoming)) {
	for _, t := range all {
		for i := range t.rows {
			fn(&t.rows[i])
		}
	}
}

// apart returns the tables that do not overlap with one before them. The others are marked
// as if some of their rows had been written meanwhile: that is about to become true.
func apart(ready []*intake) []*intake {
	slices.SortFunc(ready, func(a, b *intake) int { return bytes.Compare(a.rows[0].Row, b.rows[0].Row) })
	var last []byte
	return slices.DeleteFunc(ready, func(t *intake) bool {
		if t.hasKnownRow = bytes.Compare(t.rows[0].Row, last) <= 0; !t.hasKnownRow {
			last = t.rows[len(t.rows)-1].Row
		}
		return t.hasKnownRow
	})
}

// enter updates the filters, the cache and the lanes' ends of the tree for rows that are about
// to be stored. It returns the lanes of the rows, in order, and the number of rows.
func (ig *intakes) enter(ready []*intake) (lanes []*lane, cells int) {
	concerned := make([]bool, len(ig.r.lanes))
	for _, t := range ready {
		for left := t.rows; len(left) > 0; {
			n := 1
			for n < len(left) && left[n].slot == left[0].slot {
				n++
			}
			ig.r.filters.Expect(left[0].slot, n)
			left = left[n:]
		}
		cells += len(t.rows)
		for i := range t.rows {
			in := &t.rows[i]
			at := ig.r.laneIndex(in.slot)
			concerned[at] = true
			ig.r.filters.Add(in.slot, in.key.Hash)
			ig.r.cache.Drop(in.key)
			ig.r.lanes[at].group.tree.Add(in.slot, &in.Item)
		}
	}
	for at, ok := range concerned {
		if ok {
			lanes = append(lanes, ig.r.lanes[at])
		}
	}
	return lanes, cells
}

// ingest stores the tables together with the journals' rows.
func (ig *intakes) ingest(ready []*intake, lanes []*lane) error {
	journal, err := ig.r.store.NewTable()
	if err != nil {
		return err
	}
	for _, l := range lanes {
		if err = journal.Set(l.group.tree.Row()); err != nil {
			journal.Drop()
			return err
		}
	}
	tables := []*storage.Table{journal}
	for _, t := range ready {
		t.taken = true
		tables = append(tables, t.table)
	}
	return ig.r.store.Ingest(tables)
}
