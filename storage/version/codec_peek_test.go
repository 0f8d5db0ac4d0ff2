package version

import (
	"fmt"
	"testing"

	"pgregory.net/rapid"

	"github.com/dynaring/dynaring/storage/version/hlc"
)

// What a peek finds alive is alive, and of that kind, after any writes and merges.
func TestPeekAgreesWithTheWholeCell(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var replicas [2]*Cell
		now := int64(1_000_000)
		for range rapid.IntRange(1, 30).Draw(t, "steps") {
			now += rapid.Int64Range(1, 4_000).Draw(t, "pause")
			at := rapid.IntRange(0, 1).Draw(t, "replica")
			if rapid.IntRange(0, 3).Draw(t, "merge") == 0 {
				replicas[at] = merge(replicas[at], replicas[1-at])
			} else if delta := drawWrite(t, replicas[at], Mint{Actor: actorOf(at), Time: hlc.TimestampAt(now), Now: now}); delta.Cell() != nil {
				replicas[at] = merge(replicas[at], delta.Cell())
			}
			c := replicas[at]
			for later := now; later < now+30_000; later += 2_500 {
				kind, ok := PeekLiveCollection(c.Bytes(), later)
				if s, exists := c.Winner(later); ok && (!exists || c.End() <= later || s.Version.Kind() != kind) {
					t.Fatalf("at %d, a peek finds a live %v in %v", later, kind, c)
				}
			}
		}
	})
}

func TestPeekFindsOrdinaryCollections(t *testing.T) {
	const now = 1_000_000
	for _, expiry := range []int64{0, now + 1000} {
		e := Edit{Expires: expiry != 0, Expiry: expiry}
		for i := range 50 {
			e.Changes = append(e.Changes, FieldChange{Name: fmt.Append(nil, i), Value: []byte("v")})
		}
		stored := editedBy(t, nil, 1, now, e).Bytes()
		if kind, ok := PeekLiveCollection(stored, now); !ok || kind != Hash {
			t.Errorf("with the expiry %d: %v, %v", expiry, kind, ok)
		}
		if _, ok := PeekLiveCollection(stored, now+1000); ok != (expiry == 0) {
			t.Errorf("after the expiry %d: %v", expiry, ok)
		}
	}
}
