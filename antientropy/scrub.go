package antientropy

import (
	"cmp"
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/dynaring/dynaring/antientropy/pace"
	"github.com/dynaring/dynaring/replica"
	"github.com/dynaring/dynaring/replica/merkle"
	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/wakeup"
)

// The speed of the scrubber.
const (
	// scrubCells is about how many cells it checks a second.
	scrubCells = 2000
	// scrubFastest is the pause after a slot of few cells.
	scrubFastest = 250 * time.Millisecond
	// scrubSlowest is the pause after a slot of many cells. So a full pass takes about a day at
	// most, however many cells there are.
	scrubSlowest = 24 * time.Hour / storage.Slots
	// scrubRow is about what checking one cell costs the disk, in bytes.
	scrubRow = 256
)

// Scrubbable is a replica that can verify its own rows. *replica.Replica implements it.
type Scrubbable interface {
	Scrub(ctx context.Context, slot uint16) (replica.ScrubResult, error)
	Slot(slot uint16) merkle.SlotState
}

// ScrubStatus counts what the scrubber has found since the node started.
type ScrubStatus struct {
	Slots       uint64 // checked
	LeavesWrong uint64 // Merkle leaves that did not match the cells
	RowsDamaged uint64 // unreadable rows, counted on every pass
	Last        time.Time
}

// Scrubber slowly cycles through all slots, and verifies their rows and Merkle leaves. A slot
// with an error is compared with its other owners at once.
type Scrubber struct {
	replica Scrubbable
	limiter pace.Limiter
	mark    func(slot uint16)
	log     *slog.Logger

	mu     sync.Mutex
	status ScrubStatus
}

// NewScrubber returns a scrubber that does nothing before Run.
func NewScrubber(r Scrubbable, pace pace.Limiter, mark func(slot uint16), log *slog.Logger) *Scrubber {
	return &Scrubber{replica: r, limiter: pace, mark: mark, log: cmp.Or(log, slog.New(slog.DiscardHandler))}
}

// Status returns what was found so far.
func (s *Scrubber) Status() ScrubStatus {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.status
}

// Run scrubs until ctx ends.
func (s *Scrubber) Run(ctx context.Context) error {
	// Each start begins at another slot. Otherwise a node that restarts often would never reach
	// the last slots.
	first := time.Now().Unix()
	for at := first; ctx.Err() == nil; at++ {
		slot := uint16(at % storage.Slots)
		cells := int(s.replica.Slot(slot).Cells)
		if s.limiter.Wait(ctx, scrubRow*cells) != nil {
			return nil
		}
		s.scrubSlot(ctx, slot)
		pause := time.Duration(cells) * time.Second / scrubCells
		if wakeup.Sleep(ctx, min(max(pause, scrubFastest), scrubSlowest)) != nil {
			return nil
		}
	}
	return nil
}

func (s *Scrubber) scrubSlot(ctx context.Context, slot uint16) {
	found, err := s.replica.Scrub(ctx, slot)
	if err != nil {
		if ctx.Err() == nil {
			s.log.Warn("scrub: cannot verify a slot", "slot", slot, "err", err)
		}
		return
	}
	s.count(found)
	if found.LeavesWrong == 0 && found.RowsDamaged == 0 {
		return
	}
	if found.LeavesWrong > 0 { // damaged rows are logged by the replica, once
		s.log.Error("scrub: the Merkle leaves of a slot did not match its cells, and were rebuilt",
			"slot", slot, "hashes", found.LeavesWrong, "cells", found.Cells)
	}
	s.mark(slot)
}

func (s *Scrubber) count(found replica.ScrubResult) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.status.Slots++
	s.status.LeavesWrong += uint64(found.LeavesWrong)
	s.status.RowsDamaged += uint64(found.RowsDamaged)
	s.status.Last = time.Now()
}
