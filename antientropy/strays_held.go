package antientropy

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/dynaring/dynaring/replica/merkle"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/ring/gossip"
	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/storage/rowkey"
)

// This file spares the strays of slots that have moved away from being returned key by key. A Merkle leaf is held if
// every owner has had its hash, and has synced since. Only the cells of the other leaves are sent. A slot that has
// nothing but held leaves is then dropped whole.

// findHeld asks the owners of some ranges which leaves they hold, unless s.held has their answers. It returns the
// ranges whose owners have all answered, or need not be asked.
func (s *Strays) findHeld(ctx context.Context, ranges []ring.Segment) (_ []ring.Segment, failed error) {
	if !s.isBulk(ranges) {
		clear(s.held)
		return ranges, nil
	}
	asks := map[string][]merkle.Leaves{}
	for _, st := range ranges {
		for slot := st.Range.Lo; slot <= st.Range.Hi; slot++ {
			if _, asked := s.held[slot]; asked || s.store.Damage().HasSlot(slot) { // no leaf shows a damaged row
				continue
			}
			l := merkle.Leaves{Slot: slot, Hash: s.store.Leaves(slot)}
			l.Set = merkle.DifferingLeaves(&l.Hash, new(leaves))
			if s.held[slot] = l; l.Set == 0 { // an empty slot joins the range deletions of its neighbours
				continue
			}
			for _, owner := range st.Preference.Owners {
				asks[owner] = append(asks[owner], l)
			}
		}
	}
	for _, owner := range slices.Sorted(maps.Keys(asks)) {
		if err := s.job.Record(owner, s.askHolds(ctx, owner, asks[owner])); err != nil {
			for _, l := range asks[owner] {
				delete(s.held, l.Slot)
			}
			failed = err
			ranges = slices.DeleteFunc(ranges, func(st ring.Segment) bool { return slices.Contains(st.Preference.Owners, owner) })
		}
	}
	return ranges, failed
}

// isBulk reports whether ranges have enough strays to be worth the new incarnation that dropping slots may cost.
func (s *Strays) isBulk(ranges []ring.Segment) bool {
	bytes := int64(0)
	for _, st := range ranges {
		for slot := st.Range.Lo; slot <= st.Range.Hi; slot++ {
			bytes += max(s.store.SlotBytes(slot), merkle.KeyOverhead*int64(s.store.Slot(slot).Cells))
		}
	}
	return bytes >= int64(s.store.Knobs.TableBytes)
}

// askHolds takes the leaves that an owner does not confirm out of s.held.
func (s *Strays) askHolds(ctx context.Context, owner string, slots []merkle.Leaves) error {
	for some := range slices.Chunk(slots, wire.MaxHoldsSlots) {
		body, err := callNode(ctx, s.peers, owner, peer.KindHolds, wire.AppendHolds(nil, some))
		if err != nil {
			return err
		}
		sets, err := wire.DecodeHeld(body, len(some))
		if err != nil {
			return err
		}
		for i := range some {
			if l, ok := s.held[some[i].Slot]; ok {
				l.Set &= sets[i]
				s.held[l.Slot] = l
			}
		}
	}
	return nil
}

// unheldLeaves returns the set of a slot's leaves whose cells have to be returned key by key.
func (s *Strays) unheldLeaves(slot uint16) uint16 {
	if l, ok := s.held[slot]; ok {
		return s.store.UnheldLeaves(l)
	}
	return allLeaves
}

func (s *Strays) isHeld(kc wire.KeyedCell) bool {
	k := kc.Key
	return s.unheldLeaves(k.Slot)&(1<<merkle.LeafOf(rowkey.AppendCell(nil, k.Slot, k.DB, k.Key))) == 0
}

// unheldRanges returns the parts of a range that have cells in leaves that are not held.
func (s *Strays) unheldRanges(slots ring.Range) (parts []ring.Range) {
	extends := false
	for slot := slots.Lo; slot <= slots.Hi; slot++ {
		switch {
		case s.store.Slot(slot).Cells == 0:
		case s.unheldLeaves(slot) == 0:
			extends = false
		case extends:
			parts[len(parts)-1].Hi = slot
		default:
			parts, extends = append(parts, ring.Range{Lo: slot, Hi: slot}), true
		}
	}
	return parts
}

// dropHeld drops the slots of some ranges that have only held leaves, where the owners know the ring of v.
func (s *Strays) dropHeld(ctx context.Context, v *gossip.View, ranges []ring.Segment) (failed error) {
	if len(s.held) == 0 {
		return nil
	}
	var held []merkle.Leaves
	agrees := map[string]bool{}
	disagrees := func(owner string) bool {
		if _, asked := agrees[owner]; !asked {
			agrees[owner] = s.ownersAgreeOnRing(ctx, v, []string{owner})
		}
		return !agrees[owner]
	}
	for _, st := range ranges {
		if slices.ContainsFunc(st.Preference.Owners, disagrees) {
			failed = errRingChanged
			continue
		}
		for slot := st.Range.Lo; slot <= st.Range.Hi; slot++ {
			if l, ok := s.held[slot]; ok {
				held = append(held, l)
				delete(s.held, slot)
			}
		}
	}
	dropped, err := s.store.DropSlots(ctx, held, func() bool { return s.views.View().History == v.History })
	s.countReturned(dropped.Cells, dropped.Bytes)
	return s.job.Record("whole slots", cmp.Or(err, failed))
}
