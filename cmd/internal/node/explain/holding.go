package explain

import (
	"errors"
	"slices"

	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/storage/version"
	"github.com/dynaring/dynaring/storage/version/vclock"
)

// previewBytes is how much of each version's value DPEEK shows.
const previewBytes = 128

// holding is a node's reply about its copies of a key, or of one field. The field names are part
// of the peer protocol.
type holding struct {
	Own   []byte // encodes the node's own cell, without values
	Held  []byte // encodes that cell merged with the node's hints, without values
	Hints int    // the number of owners for which it keeps hints

	HintsFor []string  `json:",omitempty"` // these owners
	Size     int       `json:",omitempty"` // of the own cell with its values, in bytes
	Previews []preview `json:",omitempty"` // of the live versions of a string
}

// preview is the beginning of one version's value.
type preview struct {
	Dot   vclock.Dot
	Value prefix
}

// cells decodes Own and Held.
func (h *holding) cells() (own, held *version.Cell, err error) {
	own, ownErr := version.DecodeCell(h.Own)
	held, heldErr := version.DecodeCell(h.Held)
	return own, held, errors.Join(ownErr, heldErr)
}

// localHolding returns what this node holds of a key, or of the field that the query names.
func (e *Explainer) localHolding(q wire.Query, withPreviews bool) (holding, error) {
	if len(q.Names) > 0 {
		return e.localFieldHolding(q.Key, q.Names[0])
	}
	own, err := e.replica.GetProjection(q.Key, version.Projection{Head: true, Bytes: version.NoBytes})
	if err != nil {
		return holding{}, err
	}
	h, copies := holding{Size: own.Size()}, []*version.Cell{own}
	summary := own.Summarize()
	held := summary
	for _, hint := range e.replica.HintsOf(q.Key) {
		h.HintsFor, copies = append(h.HintsFor, hint.Owner), append(copies, hint.Cell)
		held = held.Merge(hint.Cell.Summarize())
	}
	h.Own, h.Held, h.Hints = summary.Bytes(), held.Bytes(), len(h.HintsFor)
	if withPreviews {
		h.Previews = previewsOf(copies, e.now().UnixMilli())
	}
	return h, nil
}

// localFieldHolding returns what this node holds of one field of a collection.
func (e *Explainer) localFieldHolding(key wire.Key, field []byte) (holding, error) {
	own, err := e.replica.GetProjection(key, version.Projection{Names: [][]byte{field}})
	held, hints := own, e.replica.PendingHints(key)
	if err == nil && hints > 0 {
		held, err = e.replica.GetWithHints(key)
	}
	if err != nil {
		return holding{}, err
	}
	return holding{Own: own.FieldVersions(field).Bytes(), Held: held.FieldVersions(field).Bytes(), Hints: hints}, nil
}

// previewsOf returns a preview of each live version of a string in some copies of its key.
func previewsOf(copies []*version.Cell, now int64) (previews []preview) {
	for _, cell := range copies {
		for _, s := range cell.Siblings(now) {
			p := preview{s.Version.Dot, prefixOf(s.Value, previewBytes)}
			if excerpt, ok := cell.AsExcerpt(); ok {
				_, p.Value.Length = excerpt.Extent()
			}
			known := slices.ContainsFunc(previews, func(q preview) bool { return q.Dot == p.Dot })
			if !known && s.Version.Kind() == version.String {
				previews = append(previews, p)
			}
		}
	}
	return previews
}
