package quorum

import (
	"testing"

	"pgregory.net/rapid"

	"github.com/dynaring/dynaring/replica/wire"
)

// keyset numbers keys as a map does.
func TestKeyset(t *testing.T) {
	var s keyset
	rapid.Check(t, func(t *rapid.T) {
		type id struct {
			group int32
			db    uint8
			key   string
		}
		n := rapid.IntRange(0, 60).Draw(t, "keys")
		s.reset(n)
		model := map[id]int32{}
		for range n {
			k := id{int32(rapid.IntRange(0, 2).Draw(t, "group")), rapid.Uint8Range(0, 2).Draw(t, "database"), rapid.StringMatching("[ab]{0,3}").Draw(t, "key")}
			got, isNew := s.add(k.group, wire.Key{DB: k.db, Key: []byte(k.key)})
			want, known := model[k]
			if !known {
				want = int32(len(model))
				model[k] = want
			}
			if got != want || isNew == known {
				t.Fatalf("%v is %d (%v), want %d", k, got, isNew, want)
			}
		}
	})
}
