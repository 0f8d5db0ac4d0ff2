package version

import (
	"encoding/binary"
	"fmt"
	"math"
	"slices"

	"github.com/cespare/xxhash/v2"

	"github.com/dynaring/dynaring/storage/codec"
	"github.com/dynaring/dynaring/storage/version/vclock"
)

// DecodeCell decodes a complete encoding. The cell aliases b, which must not change afterwards.
// It fails with [ErrCorrupt], and returns nil for no bytes.
func DecodeCell(b []byte) (*Cell, error) { return decodeCell(b, nil, math.MaxInt) }

// DecodeStored is DecodeCell for a key's row, which may hold an outline.
func DecodeStored(b []byte) (*Cell, error) {
	switch {
	case IsSiblingOutline(b):
		return decodeSiblingOutline(b)
	case IsOutline(b):
		return DecodeOutline(b)
	}
	return DecodeCell(b)
}

// CellBuffer saves a scan the allocation of each string's cell.
type CellBuffer struct {
	cell singleCell
	past [3]vclock.Pair // a version has usually seen the writes of no more nodes than own its key
}

// Decode is [DecodeStored]. The cell, and merges with it, are valid only until the next call.
func (buf *CellBuffer) Decode(b []byte) (*Cell, error) {
	if IsOutline(b) {
		return DecodeStored(b)
	}
	buf.cell = singleCell{}
	return decodeCell(b, buf, math.MaxInt)
}

// isCollectionFormat reports whether the first byte of an encoding is that of a cell with a collection.
func isCollectionFormat(format byte) bool {
	return format > formatCell && format <= formatExpiring && format != formatLongClock
}

// decodeCell leaves out a collection's fields beyond maxFields. Such a cell must not leave the package.
func decodeCell(b []byte, buf *CellBuffer, maxFields int) (*Cell, error) {
	if len(b) == 0 {
		return nil, nil
	}
	if len(b) < offsetMeta || b[0] < formatCell || b[0] > formatExpiring {
		return nil, fmt.Errorf("%w: %d bytes of format %d", ErrCorrupt, len(b), b[0])
	}
	length := binary.LittleEndian.Uint32(b[offsetLength:])
	if uint64(length) > uint64(len(b)-offsetMeta) {
		return nil, fmt.Errorf("%w: metadata of %d bytes in %d", ErrCorrupt, length, len(b))
	}
	meta := b[offsetMeta : offsetMeta+int(length)]
	digest := DigestOf(b)
	if xxhash.Sum64(meta) != digest {
		return nil, fmt.Errorf("%w: digest mismatch", ErrCorrupt)
	}
	collected := isCollectionFormat(b[0])
	table := actorTables.Get().(*[actorTableSize]vclock.Actor)
	defer actorTables.Put(table)
	d := decoder{Reader: codec.Read(meta), actors: table[:0], compact: b[0] != formatCell}
	d.actorTable()
	var cell *Cell
	n := d.Count(minVersionBytes)
	switch {
	case collected:
		cell, d.spare = emptyCollection(n, b)
	case buf != nil:
		cell, d.spare = &buf.cell.Cell, spare{versions: buf.cell.one[:], pairs: buf.past[:]}
	default:
		cell, d.spare = emptyString(n, b, meta)
	}
	cell.Versions, cell.enc, cell.digest = take(&d.spare.versions, n), b, digest
	for i := range cell.Versions {
		d.version(&cell.Versions[i])
		d.Check(i == 0 || cell.Versions[i-1].Dot.Compare(cell.Versions[i].Dot) < 0)
	}
	cell.Contributions = d.contributions()
	if collected {
		d.collection(cell.Collection, cell.Versions)
		cell.IsDelta = b[0] == formatDelta
	}
	d.Check(len(d.Rest) == 0 && (len(cell.Versions)+len(cell.Contributions) > 0 || collected))
	d.Rest = b[offsetMeta+int(length):]
	for i := range cell.Versions {
		cell.Versions[i].Value = d.value()
		d.Check(collected || cell.Versions[i].Kind() == String)
	}
	if collected {
		if isWhole := d.fields(cell.Collection, b[0], maxFields); !isWhole && !d.Bad {
			return cell, nil
		}
		cell.simple = cell.looksSimple()
	}
	d.Check(len(d.Rest) == 0 && (b[0] == formatCell || b[0] == cell.format()))
	if d.Bad {
		return nil, fmt.Errorf("%w: malformed metadata", ErrCorrupt)
	}
	return cell, nil
}

func (d *decoder) version(v *Version) {
	v.Dot = vclock.Dot{Actor: d.actor(), Counter: d.counter()}
	v.Time = d.time()
	v.Flags = Flags(d.Byte())
	expiry := d.Uint()
	v.Expiry = int64(expiry)
	if v.Flags&hasRenewed != 0 {
		v.Flags, v.Renewed = v.Flags&^hasRenewed, d.time()
		d.Check(v.Renewed != 0)
	}
	if v.Flags&hasRule != 0 {
		v.Flags, v.Rule = v.Flags&^hasRule, Rule(d.Byte())
		d.Check(v.Rule != LastWriter && v.Rule < knownRules)
	}
	lacksValue := v.Renewed != 0 && (v.Flags == Tombstone|bareRenewal || v.Flags == Tombstone|freed)
	d.Check(lacksValue || v.Flags&^(Tombstone|kindMask<<kindShift) == 0)
	d.Check(v.Dot.Counter > 0 && v.Kind() < knownKinds && expiry <= math.MaxInt64)
	v.Past = d.past()
	v.Seen = d.seen()
}

func (d *decoder) contributions() []Contribution {
	contributions := take(&d.spare.contributions, d.Count(minContributionBytes))
	for i := range contributions {
		t := Contribution{Actor: d.actor(), Count: d.counter(), Sum: d.Int()}
		d.base(&t)
		d.Check(i == 0 || contributions[i-1].Actor.Compare(t.Actor) < 0)
		contributions[i] = t
	}
	return contributions
}

func (d *decoder) base(t *Contribution) {
	at, n := d.Uint(), uint64(len(d.actors))
	renewed := at >= 2*(n+1)
	if renewed {
		at -= 2 * (n + 1)
	}
	later := at > n // From follows
	if later {
		at -= n + 1
	}
	if at > n {
		d.Check(false)
		return
	}
	if at > 0 {
		t.Base = vclock.Dot{Actor: d.actors[at-1], Counter: d.counter()}
		d.Check(t.Base.Counter > 0)
	}
	if later {
		t.From = d.counter()
		d.Check(t.From > 0 && t.From < t.Count)
	}
	if renewed {
		t.Expiry, t.Renewed = d.expiry(), d.time()
		d.Check(t.Renewed != 0)
	}
}

// DecodeOutline decodes the OutlineBytes of a string that is not empty. The outline aliases b.
// It fails with [ErrCorrupt].
func DecodeOutline(b []byte) (*Cell, error) {
	if !IsOutline(b) {
		return nil, fmt.Errorf("%w: not an outline", ErrCorrupt)
	}
	end := offsetMeta + int(binary.LittleEndian.Uint32(b[offsetLength:]))
	prefix, _ := binary.Uvarint(b[end:]) // of the value: its length plus 1
	c, err := DecodeCell(slices.Concat(b[:end], []byte{1}))
	// DecodeCell refuses an outline of siblings, and one value for any other number of versions.
	if err != nil || prefix > math.MaxUint32 || len(c.Contributions) > 0 {
		return nil, fmt.Errorf("%w: not the outline of a string", ErrCorrupt)
	}
	c.enc, c.Versions[0].Value, c.Versions[0].length = b, nil, uint32(prefix-1)
	return c, nil
}

// decodeSiblingOutline decodes the metadata as those of a cell without values, and adds what the outline has of these.
// [IsSiblingOutline] has recognized b.
func decodeSiblingOutline(b []byte) (*Cell, error) {
	end := offsetMeta + int(binary.LittleEndian.Uint32(b[offsetLength:]))
	d, n := decoder{Reader: codec.Read(b[end:])}, 0
	for ; len(d.Rest) > 0; n++ {
		d.valueOrLength()
	}
	bare := slices.Concat(b[:end], make([]byte, n))
	bare[0] &^= omitsValues
	c, err := DecodeCell(bare)
	if err == nil && !d.Bad && n > 1 {
		c.enc, d.Rest = b, b[end:]
		for i := range c.Versions {
			c.Versions[i].Value, c.Versions[i].length = d.valueOrLength()
		}
		if c.OmittedBytes() > 0 {
			return c, nil
		}
	}
	return nil, fmt.Errorf("%w: not an outline of siblings", ErrCorrupt)
}

// valueOrLength reads a value in an outline of siblings, or its length if it is omitted.
func (d *decoder) valueOrLength() ([]byte, uint32) {
	if prefix, _ := binary.Uvarint(d.Rest); prefix > maxInlineBytes+1 {
		d.Check(d.Uint() <= math.MaxUint32)
		return nil, uint32(prefix - 1)
	}
	return d.value(), 0
}
