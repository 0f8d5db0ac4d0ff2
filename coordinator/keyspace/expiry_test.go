package keyspace

import (
	"fmt"
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/storage/version"
)

// Each key that expires is reported once and on time, whatever was stored in between and
// however many keys there are.
func TestExpiryIndex(t *testing.T) {
	t.Parallel()
	const apart = 20_000 // ms
	rapid.Check(t, func(t *rapid.T) {
		var e expiryIndex
		e.enable(true)
		e.limit = rapid.IntRange(2, 20).Draw(t, "most")
		stored := map[string]int64{}
		key := func(name string) *wire.Key { return &wire.Key{Slot: 7, DB: 3, Key: []byte(name)} }
		now := int64(1_000_000)
		tell := func() {
			keys, scan := e.takeExpired(now)
			if scan {
				for name, at := range stored {
					if at > now {
						e.record(key(name), at, now)
					}
				}
			}
			for _, c := range keys {
				k := c.Key
				if at := stored[string(k.Key)]; at > now || at == 0 || c.To != uint64(at) || k.Slot != 7 || k.DB != 3 {
					t.Fatalf("%+v is told at %d, and ends at %d", k, now, at)
				}
				delete(stored, string(k.Key))
			}
		}
		tell()
		t.Repeat(map[string]func(*rapid.T){
			"store": func(t *rapid.T) {
				n := rapid.Int64Range(0, 40).Draw(t, "key")
				block := 41*(now/apart/41+rapid.Int64Range(1, 3).Draw(t, "ttl")) + n // few keys expire at about the same time
				name, at := fmt.Sprint(n), block*apart
				if rapid.IntRange(0, 3).Draw(t, "kind") == 0 {
					at = version.Forever
				}
				stored[name] = at
				e.record(key(name), at, now)
			},
			"delete": func(t *rapid.T) {
				name := fmt.Sprint(rapid.IntRange(0, 40).Draw(t, "key"))
				delete(stored, name)
				e.record(key(name), 0, now)
			},
			"wait": func(t *rapid.T) { now += rapid.Int64Range(1, 3000).Draw(t, "ms"); tell() },
		})
		for range 41 * 4 * apart / 10_000 { // the rest, however late
			now += rescanMargin.Milliseconds()
			tell()
			tell()
		}
		for name, at := range stored {
			if at != version.Forever && e.byKey[name] == 0 && at <= now {
				t.Fatalf("nobody was told that %s has ended at %d", name, at)
			}
		}
	})
}

// A key that has expired long before it reaches this node is not reported: the other owners
// have done that.
func TestOldExpiriesAreNotReported(t *testing.T) {
	t.Parallel()
	const now = 1_000_000
	var e expiryIndex
	e.enable(true)
	for name, at := range map[string]int64{"long over": now - 5000, "just over": now - 100, "ends soon": now + 100} {
		e.record(&wire.Key{Key: []byte(name)}, at, now)
	}
	e.record(&wire.Key{Key: []byte("known, and over by a repair")}, now+100, now)
	e.record(&wire.Key{Key: []byte("known, and over by a repair")}, now-5000, now)
	keys, _ := e.takeExpired(now + 200)
	var told []string
	for _, k := range keys {
		told = append(told, string(k.Key.Key))
	}
	if want := []string{"just over", "ends soon"}; !slices.Equal(told, want) {
		t.Errorf("%q are told, not %q", told, want)
	}
}
