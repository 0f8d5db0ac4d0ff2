package version

import (
	"bytes"
	"runtime"
	"testing"
	"weak"

	"github.com/dynaring/dynaring/storage/version/vclock"
)

// The cache counts only the size of what it keeps, so a cell that is derived from a long string must not retain that string.
func TestRenewalDoesNotRetainTheOldValue(t *testing.T) {
	m := Mint{Actor: vclock.Actor{ID: 1}, Time: 1}
	var written *Cell
	for range 2 { // the second version has a causal past
		var err error
		if written, _, _, err = written.Put(m, Write{Value: make([]byte, 1<<20)}); err != nil {
			t.Fatal(err)
		}
	}
	encoding := bytes.Clone(written.Bytes())
	old := weak.Make(&encoding[0])
	decoded, err := DecodeCell(encoding)
	if err != nil {
		t.Fatal(err)
	}
	renewed, _, _, err := decoded.Renew(m, 1000, true)
	if err != nil {
		t.Fatal(err)
	}
	if runtime.GC(); old.Value() != nil {
		t.Error("the old encoding is still reachable")
	}
	runtime.KeepAlive(renewed)
}
