package tombstone

import (
	"testing"
	"time"

	"github.com/dynaring/dynaring/replica/merkle"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/version"
	"github.com/dynaring/dynaring/storage/version/celltest"
	"github.com/dynaring/dynaring/storage/version/hlc"
	"github.com/dynaring/dynaring/storage/version/vclock"
)

const scanPatience = 30 * time.Second

func TestSlotsAreScannedWhenCellsMayHaveDied(t *testing.T) {
	const s = time.Second
	for name, c := range map[string]struct {
		l    scanTimes
		slot merkle.SlotState
		now  time.Duration
		want bool
	}{
		"never looked at":                {scanTimes{}, merkle.SlotState{Collectable: 1}, 9 * s, true},
		"nothing in it can die":          {scanTimes{}, merkle.SlotState{Cells: 9}, 9 * s, false},
		"changed just now":               {scanTimes{last: s}, merkle.SlotState{Collectable: 1, Changed: 9*s - scanQuiet/2}, 9 * s, false},
		"changed, and quiet since":       {scanTimes{last: s}, merkle.SlotState{Collectable: 1, Changed: 9*s - scanQuiet}, 9 * s, true},
		"never quiet, for long":          {scanTimes{last: s}, merkle.SlotState{Collectable: 1, Changed: scanPatience + s}, scanPatience + s, true},
		"not changed":                    {scanTimes{last: 5 * s}, merkle.SlotState{Collectable: 1, Changed: 4 * s}, 9 * s, false},
		"something in it expires now":    {scanTimes{last: 5 * s, next: 9 * s}, merkle.SlotState{Collectable: 1, Changed: 4 * s}, 9 * s, true},
		"something in it expires later":  {scanTimes{last: 5 * s, next: 10 * s}, merkle.SlotState{Collectable: 1, Changed: 4 * s}, 9 * s, false},
		"looked at as it changed":        {scanTimes{last: 5 * s}, merkle.SlotState{Collectable: 1, Changed: 5 * s}, 9 * s, true},
		"not changed since the start":    {scanTimes{last: 5 * s}, merkle.SlotState{Collectable: 1}, 9 * s, false},
		"gone since something was to be": {scanTimes{last: 5 * s, next: 6 * s}, merkle.SlotState{}, 9 * s, false},
	} {
		if got := c.l.due(c.slot, c.now, scheduleFor(storage.Budget{}, scanPatience)); got != c.want {
			t.Errorf("%s: due %v", name, got)
		}
	}
}

// A large cache, in which all slots always change, is not read again and again, unless it needs the space.
func TestScansFollowTheBudget(t *testing.T) {
	t.Parallel()
	const s, limit = time.Second, 100 * sweepRate
	for name, c := range map[string]struct {
		tables int64
		after  time.Duration
		want   bool
	}{
		"before the rest is over":         {limit, 99 * s, false},
		"after the rest":                  {limit, 100 * s, true},
		"far below the limit":             {sweepRate, scanPatience, true},
		"tight":                           {2 * limit, SafetyDelay, true},
		"tight, but scanned a moment ago": {2 * limit, s, false},
	} {
		last, now := scanTimes{last: s}, s+c.after
		when := scheduleFor(storage.Budget{DataLimit: limit, TableBytes: c.tables}, scanPatience)
		if got := last.due(merkle.SlotState{Collectable: 1, Changed: now}, now, when); got != c.want {
			t.Errorf("%s: due %v", name, got)
		}
	}
}

// Slots whose candidates are refused again and again are searched less and less often.
func TestRefusedSlotsBackOff(t *testing.T) {
	var f scanner
	cells := []candidate{{Key: wire.Key{Slot: 7}}, {Key: wire.Key{Slot: 7}}, {Key: wire.Key{Slot: 8}}}
	var last time.Duration
	for range 10 {
		f.retryLater(cells, 0)
		if f.slots[7].next != f.slots[8].next || f.slots[7].next < last || f.slots[7].next > MaxRescanDelay {
			t.Fatalf("slots 7 and 8 are looked at after %v and %v, before after %v", f.slots[7].next, f.slots[8].next, last)
		}
		last = f.slots[7].next
		f.slots[7].next, f.slots[8].next = 0, 0
	}
	if last != MaxRescanDelay {
		t.Errorf("in the end after %v, want %v", last, MaxRescanDelay)
	}
}

func TestWhenCellsDie(t *testing.T) {
	clock, floor := hlc.NewClock(nil), uint64(0)
	write := func(w version.Write) *version.Cell { // concurrent with all earlier writes
		mint := version.Mint{Actor: vclock.Actor{ID: 101}, Floor: floor, Time: clock.Now(), Now: clock.WallMillis(), ClockMax: 10}
		cell, _, dot, err := (*version.Cell)(nil).Put(mint, w)
		if err != nil {
			t.Fatal(err)
		}
		floor = dot.Counter
		return cell
	}
	expires := func(at int64) version.Write { return version.Write{Value: []byte("v"), Expiry: at} }
	one := write(expires(5000))
	two := celltest.Merge(one, write(expires(7000)))
	for name, c := range map[string]struct {
		cell *version.Cell
		want int64
	}{
		"one expiry":         {one, 5000},
		"the later of two":   {two, 7000},
		"beside a tombstone": {celltest.Merge(one, write(version.Write{Tombstone: true})), 5000},
		"beside what stays":  {celltest.Merge(one, write(version.Write{Value: []byte("v")})), version.Forever},
		"tombstones alone":   {write(version.Write{Tombstone: true}), version.LongAgo},
		"nothing":            {nil, version.Forever},
	} {
		if got := c.cell.WholeDeadFrom(); got != c.want {
			t.Errorf("%s: dies at %d, want %d", name, got, c.want)
		}
	}
}
