package antientropy

import (
	"fmt"
	"testing"

	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/storage/version"
)

func TestLateWritesKeepTheExpiriesOfFields(t *testing.T) {
	t.Parallel()
	mint := version.Mint{Actor: version.Actor{ID: 1}, Time: version.TimestampAt(1000), Now: 1000}
	cell, _, _, err := (*version.Cell)(nil).Edit(mint, version.Edit{Kind: version.Hash, Changes: []version.FieldChange{
		{Name: []byte("f"), Value: []byte("v"), Expiry: 9000},
	}})
	if err != nil {
		t.Fatal(err)
	}
	got := fmt.Sprint(replayCommands(wire.KeyedCell{Key: wire.Key{Key: []byte("k")}, Cell: cell}, 0, 1000))
	if want := "[[HSET k f v] [HPEXPIREAT k 9000 FIELDS 1 f]]"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
