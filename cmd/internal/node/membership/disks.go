package membership

import (
	"context"
	"encoding/binary"
	"fmt"
	"slices"
	"strings"

	"github.com/dynaring/dynaring/cmd/internal/node/status"
	"github.com/dynaring/dynaring/resp/dispatch"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/ring/mesh"
	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/storage/bytesize"
	"github.com/dynaring/dynaring/storage/codec"
)

// This file forecasts how full a change leaves each member's disk.

// Disk tells what this node's disk holds.
type Disk struct {
	KeepsFree func() uint64           // the free bytes below which it refuses writes
	SlotBytes func(slot uint16) int64 // the size of a slot's data
}

// ServeSizes answers with what the node's [Disk] tells:
//
//	[u bytes that it keeps free][u bytes of a slot]…
func (m *Manager) ServeSizes(req *peer.Request) { req.Reply(m.opt.Disk.encode()) }

func (d Disk) encode() []byte {
	b := binary.AppendUvarint(nil, d.KeepsFree())
	for slot := range uint16(ring.Slots) {
		b = binary.AppendUvarint(b, uint64(max(d.SlotBytes(slot), 0)))
	}
	return b
}

// gatherSizes returns the members' answers to ServeSizes, by name.
func (m *Manager) gatherSizes(ctx context.Context, r *ring.Ring) map[string][]byte {
	sizes := m.opt.Mesh.Ask(ctx, m.opt.Mesh.Others(r), peer.KindSizes, nil, mesh.AskTimeout)
	sizes[m.opt.Mesh.Self] = m.opt.Disk.encode()
	return sizes
}

// usage says what the slots take on the members' disks now.
type usage struct {
	slots []float64 // bytes of one replica of each slot
	disks map[string]disk
}

// disk is a member's disk, in bytes.
type disk struct {
	stored   int64 // by the member now
	foreign  int64 // of these, for slots that it does not own: it will own or drop them
	capacity int64 // what it may store before it refuses writes; 0: not known
	then     int64 // what it will store after the change
}

// measureUsage spreads what each member stores over its slots, by their sizes: one slot may hold a
// queue that is larger than all others together. A member that has not told its sizes is taken to
// have equal slots, and to keep keepsFree bytes free.
func measureUsage(present *ring.Ring, found map[string]status.Record, sizes map[string][]byte, keepsFree uint64) usage {
	u := usage{slots: make([]float64, ring.Slots), disks: map[string]disk{}}
	owners, weights := make([]float64, ring.Slots), make([]float64, ring.Slots)
	for name, s := range found {
		in := codec.Read(sizes[name])
		keeps, total := in.Uint(), 0.0
		for slot := range weights {
			weights[slot] = float64(in.Uint())
		}
		owns := func(slot int) bool { return slices.Contains(present.Lookup(uint16(slot)).Owners, name) }
		for slot := range weights {
			if in.Bad {
				keeps, weights[slot] = keepsFree, assumedSize(present.Lookup(uint16(slot)).Role(name), &s)
			}
			total += weights[slot]
		}
		foreign := 0.0
		for slot, weight := range weights {
			if bytes := float64(s.Stored) * weight / max(total, 1); owns(slot) {
				u.slots[slot] += bytes
				owners[slot]++
			} else {
				foreign += bytes
			}
		}
		d := disk{stored: int64(s.Stored), foreign: int64(foreign)}
		if s.DiskSize > 0 {
			d.capacity = max(int64(s.Stored+s.DiskFree)-int64(keeps), 1)
		}
		u.disks[name] = d
	}
	for slot := range u.slots {
		u.slots[slot] /= max(owners[slot], 1)
	}
	return u
}

// assumedSize returns the relative size of a slot at a member that has not told its sizes.
func assumedSize(role ring.Role, s *status.Record) float64 {
	switch role {
	case ring.Owner:
		return 1
	case ring.Pending:
		return float64(s.Pulled) / float64(max(s.Pending, 1))
	}
	return 0
}

// ownedBytes returns the size of the slots that each member owns in a ring.
func (u usage) ownedBytes(r *ring.Ring) map[string]int64 {
	return u.gainedBytes(nil, r)
}

// gainedBytes returns the size of the slots that each member owns after, but not before, which may be nil.
func (u usage) gainedBytes(before, after *ring.Ring) map[string]int64 {
	sums, gained := map[string]float64{}, map[string]int64{}
	for slot, bytes := range u.slots {
		for _, name := range after.Lookup(uint16(slot)).Owners {
			if before == nil || !slices.Contains(before.Lookup(uint16(slot)).Owners, name) {
				sums[name] += bytes
			}
		}
	}
	for name, sum := range sums {
		gained[name] = int64(sum)
	}
	return gained
}

// forecastDisks sets what each member will store, and which disks the change would fill. A disk counts only if
// the change gives it more than it holds, and more than it would get anyway. So a change that relieves a
// full disk, or takes another change back, is not held up by it.
func (f *forecast) forecastDisks() {
	present, now, then := f.ownedBytes(f.present), f.ownedBytes(f.now), f.ownedBytes(f.then)
	for name, bytes := range then {
		d, answered := f.disks[name]
		if d.then = bytes; answered {
			d.then = max(0, d.stored-d.foreign+bytes-present[name])
		}
		if f.disks[name] = d; d.capacity > 0 && d.then > d.capacity && bytes > max(present[name], now[name]) {
			f.full = append(f.full, name)
		}
	}
	slices.Sort(f.full)
}

// checkDisks refuses a change that would fill a disk.
func (f *forecast) checkDisks() error {
	if len(f.full) == 0 {
		return nil
	}
	d := f.disks[f.full[0]]
	return dispatch.Refusal{Err: fmt.Errorf("the disk would be full at %s: %s would store about %s, and can store %s. "+
		"First add a node, enlarge the disks or delete keys; a dead node can be replaced instead. Or use --force",
		strings.Join(f.full, ", "), f.full[0], bytesize.Format(d.then), bytesize.Format(d.capacity))}
}
