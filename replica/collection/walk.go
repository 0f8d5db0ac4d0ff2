package collection

import (
	"encoding/binary"
	"slices"

	"github.com/dynaring/dynaring/replica/cache"
	"github.com/dynaring/dynaring/storage/version"
)

// This file has the walk that loads a range of fields. For a reader it is a read-through cache of runs: to verify
// and decode a row costs many times more than to reply with its field.

// stretch selects consecutive fields: those in the rows [from, to), from the first on or back from the last.
type stretch struct {
	from, to    []byte
	back        bool
	onlyVisible bool // fields that the head hides are neither counted nor loaded
	skip        int  // fields to pass first

	expected int              // how many fields to make room for
	passed   func(row []byte) // is given the rows that are skipped without being decoded
}

// appendRunName appends the name of the stretch in the cache. No row begins with its first byte.
func (s *stretch) appendRunName(dst []byte) []byte {
	dst = append(dst, 0, byteOf(s.back), byteOf(s.onlyVisible))
	dst = binary.AppendUvarint(binary.AppendUvarint(dst, uint64(s.skip)), uint64(len(s.from)))
	return append(append(dst, s.from...), s.to...)
}

func byteOf(b bool) byte {
	if b {
		return 1
	}
	return 0
}

// fieldWalk is a walk under way.
type fieldWalk struct {
	*Loader
	stretch
	budget *loadBudget
	more   func(*version.Field) bool

	run       cache.Run // the fields so far
	cacheable bool      // run gets its Sizes
}

// walkFields loads the fields of a stretch, up to the first for which more returns false. If the Loader has runs, the
// result may be shared, and must not be changed.
func (l *Loader) walkFields(s stretch, budget *loadBudget, more func(*version.Field) bool) ([]version.Field, error) {
	w := fieldWalk{Loader: l, stretch: s, budget: budget, more: more, run: cache.Run{State: l.Head.Digest(), Complete: true}}
	if l.runs == nil || l.Knobs.NoRuns {
		err := w.readRows()
		return w.run.Fields, err
	}
	var name [192]byte
	key := l.runs.Key(s.appendRunName(name[:0]))
	if cached := l.runs.Run(key, w.run.State); cached != nil {
		if n, done, err := w.replay(cached); done {
			return cached.Fields[:n:n], err
		}
		w.continueAfter(cached)
	}
	if l.memoryOnly {
		return nil, errNotInMemory
	}
	w.cacheable = w.cacheable || l.runs.NoteWalk(key, w.run.State)
	if err := w.readRows(); err != nil {
		return nil, err
	}
	if w.cacheable && isUnchanged(l.runs, l.Row, l.Head) { // else live rows may have been newer than the head
		l.runs.FillRun(key, new(w.run))
	}
	return slices.Clip(w.run.Fields), nil
}

// isUnchanged reports whether a head that has come from the cache is still there, and no lane is writing it.
// The store has then had exactly that state all the time.
func isUnchanged(c *cache.Cache, row []byte, head version.Head) bool {
	return c.HasCurrent(c.Key(row), head.Cell())
}

// replay visits the first n fields of a run. done is false if the walk has to go on beyond the run.
func (w *fieldWalk) replay(run *cache.Run) (n int, done bool, err error) {
	for i := range run.Fields {
		size := int(run.Sizes[i])
		if err := w.budget.spend(len(w.from) + size); err != nil {
			return 0, true, err
		}
		if more, err := w.visit(&run.Fields[i], size); !more {
			return i + 1, true, err
		}
	}
	return len(run.Fields), run.Complete, nil
}

// continueAfter makes the walk extend a run that it has replayed. An incomplete run has a field.
func (w *fieldWalk) continueAfter(run *cache.Run) {
	w.run.Fields, w.run.Sizes, w.cacheable = slices.Clip(run.Fields), slices.Clip(run.Sizes), true
	last := AppendFieldRow(nil, w.Row, w.Head.RowSet(), &run.Fields[len(run.Fields)-1])
	if w.skip = 0; w.back {
		w.to = last
	} else {
		w.from = append(last, 0)
	}
}

func (w *fieldWalk) readRows() error {
	return w.budget.meter(w.walk)(w.from, w.to, w.back, w.visitRow)
}

func (w *fieldWalk) visitRow(row, value []byte, damaged error) (more bool, err error) {
	if w.skip > 0 && !w.onlyVisible {
		w.skip--
		w.passed(row)
		return true, nil
	}
	f, err := DecodeField(row, value, damaged)
	if err != nil {
		return false, err
	}
	if w.onlyVisible {
		if _, visible := w.Head.VisibleValue(&f); !visible {
			return true, nil
		}
		if w.skip > 0 {
			w.skip--
			return true, nil
		}
	}
	run := &w.run
	if run.Fields == nil {
		run.Fields = make([]version.Field, 0, w.held.room(w.expected))
	}
	if run.Fields = append(run.Fields, f); w.cacheable {
		run.Sizes = append(run.Sizes, int32(len(value)))
	}
	run.Complete, err = w.visit(&run.Fields[len(run.Fields)-1], len(value))
	return run.Complete, err
}

// visit counts a loaded field, whose row's value has the given size, and reports whether the walk goes on.
func (w *fieldWalk) visit(f *version.Field, size int) (more bool, err error) {
	if !w.held.add(size) {
		return false, w.held.err
	}
	return w.more(f), nil
}

// upTo returns the condition of a walk that loads n fields. 0 means all.
func upTo(n int) func(*version.Field) bool {
	return func(*version.Field) bool {
		n--
		return n != 0
	}
}
