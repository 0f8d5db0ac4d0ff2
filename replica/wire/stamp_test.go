package wire

import (
	"bytes"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/storage/fulldisk"
	"github.com/dynaring/dynaring/storage/version"
	"github.com/dynaring/dynaring/storage/version/vclock"
)

// drawCopy returns a plain request with one cell, of any form that may have a stamp.
func drawCopy(t *rapid.T) (kind uint8, plain []byte) {
	cell, _, _, err := (*version.Cell)(nil).Put(version.Mint{Actor: vclock.Actor{ID: 1}, Time: 1}, version.Write{Value: []byte("v")})
	if err != nil {
		t.Fatal(err)
	}
	purpose := fulldisk.Purpose(rapid.IntRange(0, len(purposeCodes)).Draw(t, "purpose"))
	plain = AppendApplyFor(nil, []KeyedCell{{Key: Key{Slot: 7, Key: []byte("k")}, Cell: cell}}, purpose)
	if rapid.Bool().Draw(t, "hint") {
		return peer.KindHint, AppendHinted(nil, "n2", rapid.Bool().Draw(t, "must"), plain)
	}
	return peer.KindApply, plain
}

func drawStamp(t *rapid.T) (stamp, encoded []byte) {
	stamp = rapid.SliceOfN(rapid.Byte(), 1, 300).Draw(t, "stamp")
	return stamp, AppendStamp([]byte("before"), func(dst []byte) []byte { return append(dst, stamp...) })[len("before"):]
}

func TestStampIsCutFromItsRequest(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		kind, plain := drawCopy(t)
		if stamp, rest := CutStamp(plain); stamp != nil || !bytes.Equal(rest, plain) {
			t.Fatalf("the plain request %x has the stamp %x", plain, stamp)
		}
		stamp, encoded := drawStamp(t)
		request := append(encoded, plain...)
		if got, rest := CutStamp(request); !bytes.Equal(got, stamp) || !bytes.Equal(rest, plain) {
			t.Fatalf("%x is cut into %x and %x", request, got, rest)
		}
		if keys := slices.Collect(KeysOf(kind, request)); len(keys) != 1 || string(keys[0].Key) != "k" {
			t.Fatalf("its keys are %v", keys)
		}
	})
}

// A replica must not store a copy that has passed by its admission, or whose stamp is cut short.
func TestNoDecoderAcceptsAStamp(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		_, plain := drawCopy(t)
		_, encoded := drawStamp(t)
		short := encoded[:rapid.IntRange(0, len(encoded)-1).Draw(t, "length")]
		if stamp, rest := CutStamp(short); stamp != nil || !bytes.Equal(rest, short) {
			t.Fatalf("%x is cut into %x and %x", short, stamp, rest)
		}
		for _, request := range [][]byte{short, append(encoded, plain...)} {
			_, asApply := DecodeApply(request)
			if _, _, _, asHint := DecodeHint(request); asApply == nil || asHint == nil {
				t.Fatalf("%x is accepted: %v, %v", request, asApply, asHint)
			}
		}
	})
}
