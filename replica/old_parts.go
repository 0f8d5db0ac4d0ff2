package replica

import (
	"slices"

	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/version"
)

// Nodes of the release before compare parts of a collection: not only fields that they name, but also all
// between two places, or what is known without any field. This file answers them. It can go when peer.Oldest
// is wire.VersionClocks, and so can wire.OldPart.

// headOf returns what is known of a collection without its fields. It has the values of its versions: the key may
// have become a string.
func headOf(cell *version.Cell) *version.Cell { return cell.StrippedTo(slices.Clone(cell.Versions)) }

// between returns the fields between two places.
func (r *Replica) between(k wire.Key, head *version.Cell, p wire.OldPart) (fields []version.Field, err error) {
	if !p.Around {
		return nil, nil
	}
	row := storage.AppendRow(nil, k.Slot, k.DB, k.Key)
	at := func(cursor uint64) []byte { return place(row, head.Rows, p.Kind, cursor) }
	ranges := [][2][]byte{{at(p.From), at(p.To + 1)}}
	if p.From > p.To { // it goes on from the beginning
		ranges = [][2][]byte{{at(p.From), at(version.LastCursor + 1)}, {at(0), at(p.To + 1)}}
	}
	for _, rows := range ranges {
		some, err := fieldsIn(r.store.Scan, rows[0], rows[1], 0)
		if err != nil {
			return nil, err
		}
		fields = append(fields, some...)
	}
	return fields, nil
}
