package driver

import (
	"slices"
	"sync/atomic"

	"github.com/dynaring/dynaring/ring"
)

// gate knows which slots this node leads, and counts the commands under way on each. Commands use it concurrently, and
// take no lock. Only the holder of Node.mu opens and closes slots.
type gate struct {
	// slots has one word for each slot. From the lowest bit: the commands under way, the flags, and when the slot was
	// last opened or closed.
	slots    [ring.Slots]atomic.Uint64
	updated  [ring.Slots]atomic.Uint64 // the latest revision in which an update has begun
	closedAt atomic.Int64              // the slots that were opened up to this time are closed
	last     int64                     // the latest result of nextTime
}

const (
	activeBits = 19
	activeMask = 1<<activeBits - 1
	isOpen     = 1 << activeBits
	committed  = isOpen << 1 // as in [leadership.Drained]
	timeShift  = activeBits + 2
)

func timeOf(word uint64) int64 { return int64(word >> timeShift) }

// nextTime returns a time in Unix ms that is at least now, and later than any before.
func (g *gate) nextTime(now int64) int64 {
	g.last = max(g.last+1, now)
	return g.last
}

func (g *gate) admits(word uint64) bool { return word&isOpen != 0 && timeOf(word) > g.closedAt.Load() }

func (g *gate) leads(slot uint16) bool { return g.admits(g.slots[slot].Load()) }

// enter begins a command if the slot is open.
func (g *gate) enter(slot uint16) bool {
	for {
		word := g.slots[slot].Load()
		if !g.admits(word) {
			return false
		}
		if !g.slots[slot].CompareAndSwap(word, word+1) {
			continue
		}
		if g.admits(word) { // closeAll changes no word, and its caller may have found the slot idle since the first check
			return true
		}
		g.exit([]uint16{slot})
	}
}

// enterAnyway begins a command on slots that may be closed. Contenders wait for it all the same.
func (g *gate) enterAnyway(slots []uint16) {
	for _, slot := range slots {
		g.slots[slot].Add(1)
	}
}

func (g *gate) exit(slots []uint16) {
	for _, slot := range slots {
		g.slots[slot].Add(^uint64(0))
	}
}

func (g *gate) isIdle(slots ...uint16) bool {
	return !slices.ContainsFunc(slots, func(slot uint16) bool { return g.slots[slot].Load()&activeMask != 0 })
}

func (g *gate) open(slots []uint16, now int64) {
	at := g.nextTime(now)
	for _, slot := range slots {
		if !g.leads(slot) {
			g.set(slot, at, isOpen)
		}
	}
}

func (g *gate) close(slots []uint16, now int64) {
	at := g.nextTime(now)
	for _, slot := range slots {
		if g.slots[slot].Load()&isOpen != 0 {
			g.set(slot, at, 0)
		}
	}
}

func (g *gate) closeAll(now int64) { g.closedAt.Store(g.nextTime(now)) }

func (g *gate) set(slot uint16, at int64, open uint64) {
	for {
		word := g.slots[slot].Load()
		if g.slots[slot].CompareAndSwap(word, uint64(at)<<timeShift|open|word&(committed|activeMask)) {
			return
		}
	}
}

func (g *gate) markCommitted(slots []uint16) {
	for _, slot := range slots {
		g.slots[slot].Or(committed)
	}
}

// takeCommitted reports whether one of some slots is marked, and removes the marks.
func (g *gate) takeCommitted(slots []uint16) (some bool) {
	for _, slot := range slots {
		word := g.slots[slot].And(^uint64(committed))
		some = some || word&committed != 0
	}
	return some
}

func (g *gate) markUpdated(slots []uint16, revision uint64) {
	for _, slot := range slots {
		for was := g.updated[slot].Load(); was < revision; was = g.updated[slot].Load() {
			g.updated[slot].CompareAndSwap(was, revision)
		}
	}
}
