package rdbfile

import (
	"encoding/binary"
	"math"

	"github.com/dynaring/dynaring/storage/codec"
	"github.com/dynaring/dynaring/storage/rdb"
	"github.com/dynaring/dynaring/storage/version"
)

// A key's own value is what plain reads see, so that Redis loads the file. Its siblings are in AUX fields before it.

// writeSiblings writes the siblings of the next key, which has the value v.
func (w *Writer) writeSiblings(v *rdb.Value) error {
	if v.Siblings != nil && w.ready(false) {
		kept := make([]byte, len(v.Siblings))
		for i, s := range v.Siblings {
			if s.Kept {
				kept[i] = 1
			}
		}
		for _, s := range v.Siblings.Older() {
			value := binary.LittleEndian.AppendUint64([]byte{binaryMark}, uint64(s.Expiry))
			w.appendAux(auxSibling, append(value, s.Value...))
		}
		w.appendAux(auxKept, append([]byte{binaryMark}, kept...))
	}
	for i, siblings := range v.ElementsWithSiblings() {
		if err := w.WriteFieldSiblings(v.NameAt(i), siblings.Append(nil)); err != nil {
			return err
		}
	}
	return w.err
}

// WriteFieldSiblings writes the encoded siblings of a field of the key that BeginKey starts next.
func (w *Writer) WriteFieldSiblings(name, siblings []byte) error {
	if w.ready(false) {
		w.appendAux(auxFieldSiblings, append(codec.AppendBytes([]byte{binaryMark}, name), siblings...))
	}
	return w.flushIfFull()
}

// keySiblings is what AUX fields say of the siblings of one key.
type keySiblings struct {
	older  version.Carried
	kept   []byte // nil in a file of release 0.14.0 or earlier, whose siblings all count as values of DPUT
	fields map[string]version.Carried
}

func (k *keySiblings) isEmpty() bool { return len(k.older)+len(k.kept)+len(k.fields) == 0 }

func (r *Reader) readSibling(value []byte) {
	if b := r.binaryAux(auxSibling, value, 8); b != nil {
		expiry := min(binary.LittleEndian.Uint64(b), math.MaxInt64)
		r.aux.siblings.older = append(r.aux.siblings.older, version.CarriedValue{Value: b[8:], Expiry: int64(expiry)})
	}
}

func (r *Reader) readFieldSiblings(value []byte) {
	in, k := codec.Read(r.binaryAux(auxFieldSiblings, value, 0)), &r.aux.siblings
	name, siblings := in.Bytes(), version.ReadCarried(&in)
	if !in.Done() {
		r.s.Fail(damaged("the field %s is malformed", auxFieldSiblings))
		return
	}
	if k.fields == nil {
		k.fields = map[string]version.Carried{}
	}
	k.fields[string(name)] = siblings
}

// withSiblings returns the value of the current key, or a piece of it, with its siblings.
func (r *Reader) withSiblings(v rdb.Value) rdb.Value {
	k := &r.siblings
	if v.FieldSiblings = k.fields; v.Kind != rdb.String || len(k.older)+len(k.kept) == 0 {
		return v
	}
	all := append(k.older, version.CarriedValue{Value: v.String, Expiry: r.record.Expiry})
	for i := range all {
		all[i].Kept = i >= len(k.kept) || k.kept[i] == 1
	}
	return rdb.StringOf(all)
}

// payloadWithSiblings is withSiblings for a payload. It leaves a malformed one to whoever decodes it.
func (r *Reader) payloadWithSiblings(payload []byte) []byte {
	if r.siblings.isEmpty() || payload == nil {
		return payload
	}
	v, err := rdb.Parse(payload, math.MaxInt)
	if err != nil {
		return payload
	}
	return rdb.Append(nil, r.withSiblings(v))
}
