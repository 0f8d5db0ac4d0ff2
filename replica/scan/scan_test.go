package scan

import (
	"bytes"
	"testing"

	"github.com/dynaring/dynaring/storage/rowkey"
	"github.com/dynaring/dynaring/storage/version"
	"github.com/dynaring/dynaring/storage/version/vclock"
)

// A scan reuses the memory of a row's value, so a hint that keeps its counter fields needs a copy.
func TestHintWithCountersIsCopied(t *testing.T) {
	t.Parallel()
	edit := version.Edit{Kind: version.Hash, Changes: []version.FieldChange{{Name: []byte("f"), Add: true, By: 1}}}
	hint, _, _, _ := (*version.Cell)(nil).Edit(version.Mint{Actor: vclock.Actor{ID: 1}, Time: 1}, edit)
	value := bytes.Clone(hint.Bytes())
	kc, err := DecodeRow(rowkey.AppendHint(nil, "n2", 0, 0, []byte("k")), value, nil, true, 0)
	if clear(value); err != nil || !bytes.Equal(kc.Cell.Bytes(), hint.Bytes()) {
		t.Errorf("got %x, %v, want %x", kc.Cell.Bytes(), err, hint.Bytes())
	}
}
