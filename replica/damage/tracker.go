package damage

import (
	"errors"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/rowkey"
	"github.com/dynaring/dynaring/storage/wakeup"
)

// MaxRows bounds the damaged rows that are tracked, and those that one scrub of a slot reports.
// Later scrubs find the rest.
const MaxRows = 1024

// Tracker is the set of rows that are known to be damaged. It may be used concurrently, and its
// queries take no lock while no row is damaged.
type Tracker struct {
	cellsDue chan struct{} // capacity 1
	hintsDue chan struct{} // capacity 1
	log      *slog.Logger

	found, repaired, droppedHints atomic.Uint64
	size                          atomic.Int64 // len(rows)

	mu   sync.Mutex
	rows map[string]*entry
}

// entry describes a damaged row. Damaged field rows are entered under the row of their collection.
type entry struct {
	slot  uint16 // of a cell
	hint  bool
	field bool // the damage is in field rows
	lost  bool // no other owner holds the cell
}

func (e *entry) awaitsRepair() bool { return !e.hint && !e.lost }

// Stats counts damaged rows. Now and Lost are gauges; the others count since the start.
type Stats struct {
	Found  uint64 // times that the row of a cell or hint turned out to be damaged
	Mended uint64 // damaged cells that were repaired
	Hints  uint64 // damaged hints that were dropped
	Now    int    // cells that await repair
	Lost   int    // cells that no other owner holds: they stay damaged until they are written
}

// NewTracker returns an empty tracker.
func NewTracker(log *slog.Logger) *Tracker {
	return &Tracker{cellsDue: make(chan struct{}, 1), hintsDue: make(chan struct{}, 1), rows: map[string]*entry{}, log: log}
}

// Note tracks the damaged row that err reports, if any, and logs the row once.
func (t *Tracker) Note(err error) {
	if err == nil {
		return
	}
	var damaged *storage.DamagedRowError
	if !errors.As(err, &damaged) {
		return
	}
	e, due, row := &entry{}, t.cellsDue, damaged.Row
	if cell, ok := rowkey.CellOfField(row); ok {
		e.field, row = true, cell
	}
	if e.slot, _, _, err = rowkey.ParseCell(row); err != nil {
		e.hint, due = true, t.hintsDue
	}
	t.mu.Lock()
	isNew := t.rows[string(row)] == nil && len(t.rows) < MaxRows
	if isNew {
		t.rows[string(row)] = e
		t.size.Add(1)
	}
	t.mu.Unlock()
	if !isNew {
		return
	}
	t.found.Add(1)
	t.log.Error("a row is damaged", "err", damaged)
	wakeup.Signal(due)
}

// SkipInScan notes err, which a scan has met at row, and returns what its [storage.Visit] should. A
// scan skips a damaged row only if no other owner could serve it: a hint, or a lost cell.
func (t *Tracker) SkipInScan(row []byte, err error) (more bool, _ error) {
	t.Note(err)
	if storage.IsDamagedRow(err) && (!rowkey.IsCell(row) || t.IsLost(row)) {
		return true, nil
	}
	return false, err
}

// Forget stops tracking a row that is no longer damaged.
func (t *Tracker) Forget(row string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.rows, row)
	t.size.Store(int64(len(t.rows)))
}

// ForgetSlot forgets the damaged cell rows of a slot, except those in stillDamaged.
// Entries for field rows stay.
func (t *Tracker) ForgetSlot(slot uint16, stillDamaged map[string]bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	maps.DeleteFunc(t.rows, func(row string, e *entry) bool { return !e.hint && !e.field && e.slot == slot && !stillDamaged[row] })
	t.size.Store(int64(len(t.rows)))
}

// MarkLost records that no other owner holds a damaged cell.
func (t *Tracker) MarkLost(k *wire.Key) {
	row := rowkey.AppendCell(nil, k.Slot, k.DB, k.Key)
	t.mu.Lock()
	e := t.rows[string(row)]
	isNew := e != nil && !e.lost
	if isNew {
		e.lost = true
	}
	t.mu.Unlock()
	if isNew {
		t.log.Error("no other owner holds the cell of a damaged row: its data is lost, and the next write replaces it",
			"slot", k.Slot, "database", k.DB, "key", string(k.Key))
	}
}

// Has reports whether a row is known to be damaged.
func (t *Tracker) Has(row []byte) bool {
	if t.size.Load() == 0 {
		return false
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.rows[string(row)] != nil
}

// IsLost reports whether a row is damaged and no other owner holds its cell.
func (t *Tracker) IsLost(row []byte) bool { return t.lookup(row).lost }

// InFields reports whether the collection in a row has damaged field rows.
func (t *Tracker) InFields(row []byte) bool { return t.lookup(row).field }

// lookup returns a row's entry, or the zero entry if the row is not known to be damaged.
func (t *Tracker) lookup(row []byte) (e entry) {
	if t.size.Load() == 0 {
		return e
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if known := t.rows[string(row)]; known != nil {
		e = *known
	}
	return e
}

// selectRows returns the rows whose entries match, sorted.
func (t *Tracker) selectRows(match func(*entry) bool) (rows []string) {
	if t.size.Load() == 0 {
		return nil
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	for row, e := range t.rows {
		if match(e) {
			rows = append(rows, row)
		}
	}
	slices.Sort(rows)
	return rows
}

// CellsDue has a token when new damaged cells were found.
func (t *Tracker) CellsDue() <-chan struct{} { return t.cellsDue }

// HintsDue has a token when new damaged hints were found.
func (t *Tracker) HintsDue() <-chan struct{} { return t.hintsDue }

// Keys returns the damaged cells in row order: the lost ones, or else those that await repair.
func (t *Tracker) Keys(lost bool) (keys []wire.Key) {
	for _, row := range t.selectRows(func(e *entry) bool { return !e.hint && e.lost == lost }) {
		slot, db, key, err := rowkey.ParseCell([]byte(row))
		if err == nil {
			keys = append(keys, wire.Key{Slot: slot, DB: db, Key: key})
		}
	}
	return keys
}

// HintRows returns the rows of damaged hints.
func (t *Tracker) HintRows() []string { return t.selectRows(func(e *entry) bool { return e.hint }) }

// InSlot reports whether a cell of the slot awaits repair.
func (t *Tracker) InSlot(slot uint16) bool {
	return len(t.selectRows(func(e *entry) bool { return e.awaitsRepair() && e.slot == slot })) > 0
}

// HasSlot reports whether a cell of the slot is damaged, even if it is lost.
func (t *Tracker) HasSlot(slot uint16) bool {
	return len(t.selectRows(func(e *entry) bool { return !e.hint && e.slot == slot })) > 0
}

// CountFound counts damaged rows that were deleted without being tracked.
func (t *Tracker) CountFound(rows int) { t.found.Add(uint64(rows)) }

// CountRepaired counts repaired cells.
func (t *Tracker) CountRepaired(cells int) { t.repaired.Add(uint64(cells)) }

// CountDroppedHints counts damaged hints that were deleted.
func (t *Tracker) CountDroppedHints(hints int) { t.droppedHints.Add(uint64(hints)) }

// Stats returns the counts.
func (t *Tracker) Stats() Stats {
	return Stats{
		Found: t.found.Load(), Mended: t.repaired.Load(), Hints: t.droppedHints.Load(),
		Now: len(t.selectRows((*entry).awaitsRepair)), Lost: len(t.selectRows(func(e *entry) bool { return e.lost })),
	}
}
