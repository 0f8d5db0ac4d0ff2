package antientropy

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/dynaring/dynaring/ring"
)

// Progress is how far a node has got with the slots of which it is a pending owner.
type Progress struct {
	Slots  int           // pending slots; 0: none
	Pulled int           // of those, received by now; they are still to be compared
	Cells  int           // received since the start
	Bytes  int64         // of those cells, as sent between the nodes
	Rate   float64       // bytes received a second, lately
	Left   time.Duration // estimated time until all are pulled; 0: not known
}

// progress keeps the counts for Progress while several ranges are pulled.
type progress struct {
	mu       sync.Mutex
	slots    int
	pulled   map[ring.Assignment]int // slots received, from the source that got furthest
	cells    int
	bytes    int64
	byteRate warmRate
	slotRate warmRate
}

// begin sets the pending ranges. Ranges that were pending before keep their progress.
func (p *progress) begin(assigned []ring.Assignment) {
	p.mu.Lock()
	defer p.mu.Unlock()
	before := p.pulled
	p.slots, p.pulled = 0, map[ring.Assignment]int{}
	for _, a := range assigned {
		p.slots += a.Range.Len()
		p.pulled[a] = before[a]
	}
}

// advanceTo records that a range has been pulled up to, but not including, the slot next.
func (p *progress) advanceTo(a ring.Assignment, next int, now time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	pulled, pending := p.pulled[a] // it is not while a site loads
	if more := next - int(a.Range.Lo) - pulled; pending && more > 0 {
		p.pulled[a] += more
		p.slotRate.add(float64(more), now)
	}
}

// countPage counts a received page.
func (p *progress) countPage(cells, bytes int, now time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.cells, p.bytes = p.cells+cells, p.bytes+int64(bytes)
	p.byteRate.add(float64(bytes), now)
}

// countPulled returns how many slots of these sorted ranges have been received. The ring may
// have changed since begin, so some of the ranges given there may no longer count.
func (p *progress) countPulled(assigned []ring.Assignment) int {
	p.mu.Lock()
	defer p.mu.Unlock()
	n, pulled := 0, slices.SortedFunc(maps.Keys(p.pulled), func(a, b ring.Assignment) int { return int(a.Range.Lo) - int(b.Range.Lo) })
	for _, a := range assigned {
		for len(pulled) > 0 && pulled[0].Range.Hi < a.Range.Lo {
			pulled = pulled[1:]
		}
		for _, b := range pulled {
			if b.Range.Lo > a.Range.Hi {
				break
			}
			if b.Since == a.Since {
				next := int(b.Range.Lo) + p.pulled[b] // still to come
				n += max(0, min(next, int(a.Range.Hi)+1)-int(max(a.Range.Lo, b.Range.Lo)))
			}
		}
	}
	return n
}

func (p *progress) snapshot(now time.Time) Progress {
	p.mu.Lock()
	defer p.mu.Unlock()
	out := Progress{Slots: p.slots, Cells: p.cells, Bytes: p.bytes, Rate: p.byteRate.value(now)}
	for _, n := range p.pulled {
		out.Pulled += n
	}
	if steps := p.slotRate.value(now); steps > 0 {
		out.Left = time.Duration(float64(p.slots-out.Pulled) / steps * float64(time.Second))
	}
	return out
}
