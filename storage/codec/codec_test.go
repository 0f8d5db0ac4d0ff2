package codec

import (
	"encoding/binary"
	"testing"

	"pgregory.net/rapid"
)

// Values survive a round trip, and truncated input yields no invented values.
func TestReader(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		text, n, i := rapid.SliceOfN(rapid.Byte(), 0, 300).Draw(t, "text"), rapid.Uint64().Draw(t, "n"), rapid.Int64().Draw(t, "i")
		b := AppendBytes(nil, text)
		b = binary.AppendVarint(binary.AppendUvarint(b, n), i)
		b = binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint16(append(b, 7), 8), n)
		read := func(b []byte) (r Reader, same bool) {
			r = Read(b)
			same = string(r.Bytes()) == string(text) && r.Uint() == n && r.Int() == i && r.Byte() == 7 && r.Uint16() == 8 && r.Uint64() == n
			return r, same
		}
		if r, same := read(b); !same || !r.Done() {
			t.Fatalf("%x is read as something else, %+v", b, r)
		}
		cut := rapid.IntRange(0, len(b)-1).Draw(t, "cut")
		if r, _ := read(b[:cut]); !r.Bad || r.Done() || r.Uint64() != 0 || r.Bytes() != nil {
			t.Fatalf("%x without its end is read as whole, %+v", b[:cut], r)
		}
	})
}

// A count beyond the remaining bytes, or a number beyond its limit, is refused.
func TestBounds(t *testing.T) {
	for name, read := range map[string]func(r *Reader){
		"count": func(r *Reader) { r.Count(2) },
		"up to": func(r *Reader) { r.UpTo(4) },
		"take":  func(r *Reader) { r.Take(-1) },
		"bytes": func(r *Reader) { r.Rest[0] = 200; r.Bytes() },
	} {
		r := Read([]byte{5, 1, 2, 3, 4, 5, 6, 7, 8})
		if read(&r); !r.Bad || r.Rest != nil {
			t.Errorf("%s: %+v", name, r)
		}
	}
	r := Read([]byte{5, 1, 2, 3, 4, 5})
	if r.Count(1) != 5 || r.Bad {
		t.Errorf("%+v", r)
	}
}
