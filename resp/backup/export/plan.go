package export

import (
	"encoding/binary"
	"fmt"
	"log/slog"
	"slices"

	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/coordinator/snapshot"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/storage/rdb/rdbfile"
)

// plan decides which members are read, and keeps track of what the export can promise.
type plan struct {
	snapshot *snapshot.Snapshot
	log      *slog.Logger
	members  []*member // those that hold the snapshot, this node first
	// missing are the members that had something which the export could not read.
	missing []snapshot.Absence
	// lacking are the slots of a partial backup that have no read quorum. They are in the header, so no more may follow.
	lacking []ring.Range
}

func (p *plan) lacks(slot uint16) bool {
	return slices.ContainsFunc(p.lacking, func(r ring.Range) bool { return r.Lo <= slot && slot <= r.Hi })
}

// slotStart returns the first position of a slot's cells or hints.
func slotStart(slot int) []byte { return binary.BigEndian.AppendUint16(nil, uint16(slot)) }

// slotOf returns the slot of the position of a cell or hint.
func slotOf(position []byte) uint16 { return binary.BigEndian.Uint16(position) }

// assignSlots returns the slots to read from each member, from a slot on: of all members with
// the same cells in a slot, one.
func (p *plan) assignSlots(first uint16) map[*member][]span {
	spans := map[*member][]span{}
	var hashes []uint64
	for slot := first; slot < ring.Slots; slot++ {
		hashes = hashes[:0]
		owners := p.snapshot.Ring.Lookup(slot).Owners
		for _, m := range p.members {
			// An owner's slot may look empty because its rows are damaged: they are in no hash.
			if m.lost || slices.Contains(hashes, m.hashes[slot]) || m.hashes[slot] == 0 && !slices.Contains(owners, m.name) {
				continue
			}
			hashes = append(hashes, m.hashes[slot])
			spans[m] = appendSlot(spans[m], int(slot))
		}
	}
	return spans
}

// appendSlot appends a slot to spans of lower slots.
func appendSlot(spans []span, slot int) []span {
	if last := len(spans) - 1; last >= 0 && int(slotOf(spans[last].to)) == slot {
		binary.BigEndian.PutUint16(spans[last].to, uint16(slot+1))
		return spans
	}
	return append(spans, span{slotStart(slot), slotStart(slot + 1)})
}

// estimateKeys returns about how many keys the cluster has.
func (p *plan) estimateKeys() (keys int64) {
	for slot := range ring.Slots {
		most := uint32(0)
		for _, m := range p.members {
			if !m.lost {
				most = max(most, m.keys[slot])
			}
		}
		keys += int64(most)
	}
	return keys
}

// isReplaceable reports whether m's cells in a slot can be had from a member that is neither
// lost nor unreadable.
func (p *plan) isReplaceable(m *member, slot uint16, unreadable []*member) bool {
	if m.inventory == nil {
		return false
	}
	if m.hashes[slot] == 0 && m.lost {
		return true
	}
	return slices.ContainsFunc(p.members, func(twin *member) bool {
		return !twin.lost && !slices.Contains(unreadable, twin) && twin.hashes[slot] == m.hashes[slot]
	})
}

// absentFrom returns the members whose cells in a slot cannot be had, if some are unreadable
// besides the lost ones.
func (p *plan) absentFrom(slot uint16, unreadable []*member) (names []string) {
	for _, m := range p.members {
		if (m.lost || slices.Contains(unreadable, m)) && !p.isReplaceable(m, slot, unreadable) {
			names = append(names, m.name)
		}
	}
	return names
}

const reasonLost = "it could not be reached during the backup"

// noteLoss gives up on a member. The caller has to check the quorums.
func (p *plan) noteLoss(e *lostError) {
	p.log.Warn("a backup goes on without a member, if the other replicas suffice", "member", e.member.name, "err", e.cause)
	m := e.member
	if m.lost = true; m.inventory == nil || len(m.hintOwners) > 0 {
		p.noteMissing(m.name, reasonLost)
	}
}

// checkQuorums fails if the lost members have cost a slot from first on its read quorum. A
// lost member weakens the promise only if no other has the same cells.
func (p *plan) checkQuorums(first uint16) error {
	var short []ring.Range
	for slot := first; slot < ring.Slots; slot++ {
		absent := p.absentFrom(slot, nil)
		for _, name := range absent {
			p.noteMissing(name, reasonLost)
		}
		switch last := len(short) - 1; {
		case p.snapshot.HasQuorum(slot, absent), p.lacks(slot):
		case last >= 0 && short[last].Hi+1 == slot:
			short[last].Hi = slot
		default:
			short = append(short, ring.Range{Lo: slot, Hi: slot})
		}
	}
	if len(short) > 0 {
		return &snapshot.NoQuorumError{Slots: short, Missing: p.missing}
	}
	return nil
}

// noteMissing weakens the promise: the export lacks something that a member had.
func (p *plan) noteMissing(name, reason string) {
	if !slices.ContainsFunc(p.missing, func(a snapshot.Absence) bool { return a.Member == name }) {
		p.missing = append(p.missing, snapshot.Absence{Member: name, Reason: reason})
	}
}

// promise returns what the export can promise so far.
func (p *plan) promise() rdbfile.Promise {
	read := *p.snapshot
	read.Missing = p.missing
	promise := rdbfile.Promise{Moment: read.Consistent(), Reason: read.Promise()}
	for _, r := range p.lacking {
		promise.Lacks = append(promise.Lacks, r.String())
	}
	if promise.IsPartial() {
		promise.Reason = fmt.Sprintf("keys may be missing or outdated in %s. For any other slots, %s", route.DescribeSlots(p.lacking), promise.Reason)
	}
	if read.Ring.HasOtherSites() {
		promise.Site = read.Ring.Site()
		promise.Reason += fmt.Sprintf(". That holds only for the writes of site %s: it may lack those of other sites, or have their transactions in part", promise.Site)
	}
	for _, a := range p.missing {
		promise.Missing = append(promise.Missing, a.Member)
	}
	return promise
}
