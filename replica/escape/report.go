package escape

import (
	"encoding/binary"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/dynaring/dynaring/replica/pin"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/storage/codec"
)

// Report is a member's answer to an audit.
//
//	n, n × slot, n, n × key 8, n, n × (actor 8, ms)
type Report struct {
	Slots []uint16  // that it does not own, and of which it has hints or strays
	Keys  []pin.Key // that it has pinned
	// Idle says for how long no cell can have passed between it and other members. It may leave any out.
	Idle map[uint64]time.Duration
}

// Encode returns the report as a message.
func (r Report) Encode() []byte {
	b := binary.AppendUvarint(nil, uint64(len(r.Slots)))
	for _, slot := range r.Slots {
		b = binary.AppendUvarint(b, uint64(slot))
	}
	b = binary.AppendUvarint(b, uint64(len(r.Keys)))
	for _, k := range r.Keys {
		b = binary.LittleEndian.AppendUint64(b, uint64(k))
	}
	b = binary.AppendUvarint(b, uint64(len(r.Idle)))
	for _, actor := range slices.Sorted(maps.Keys(r.Idle)) {
		b = binary.AppendUvarint(binary.LittleEndian.AppendUint64(b, actor), uint64(r.Idle[actor].Milliseconds()))
	}
	return b
}

// DecodeReport undoes [Report.Encode].
func DecodeReport(body []byte) (Report, error) {
	d, r := codec.Read(body), Report{Idle: map[uint64]time.Duration{}}
	for range d.Count(1) {
		r.Slots = append(r.Slots, uint16(d.Uint()))
	}
	for range d.Count(8) {
		r.Keys = append(r.Keys, pin.Key(d.Uint64()))
	}
	for range d.Count(8 + 1) {
		actor := d.Uint64()
		r.Idle[actor] = time.Duration(d.Uint()) * time.Millisecond
	}
	if d.Bad || len(d.Rest) > 0 {
		return Report{}, fmt.Errorf("%w: the report of an audit", wire.ErrMalformed)
	}
	return r, nil
}
