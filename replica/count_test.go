package replica

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/dynaring/dynaring/replica/scan"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/storage"
)

func (g *rig) count(t testing.TB, db uint8) wire.KeyCount {
	t.Helper()
	counted, err := g.Count(t.Context(), wire.CountRequest{Ranges: []wire.SlotRange{{First: 0, Last: storage.Slots - 1}}, Now: g.now(), Others: db > 0, DB: db})
	if err != nil {
		t.Fatal(err)
	}
	for _, o := range counted[0].Others {
		counted[0].Add(o.KeyCount)
	}
	return counted[0].KeyCount
}

// TestExpiredKeysAreNoticed: in each database, a count leaves out expired keys at once if they are few, and
// otherwise after their slots' recount. If the clock is set back, they count again.
func TestExpiredKeysAreNoticed(t *testing.T) {
	for _, db := range []uint8{0, 3} {
		expiredKeysAreNoticed(t, db)
	}
}

func expiredKeysAreNoticed(t *testing.T, db uint8) {
	synctest.Test(t, func(t *testing.T) {
		const each = scan.MaxCountedRows // one slot has too many rows to be read by a count
		back := time.Duration(0)
		g := startRig(t, storage.Options{Durability: storage.Interval}, Options{Now: func() time.Time { return time.Now().Add(-back) }})
		defer g.close()
		time.Sleep(time.Second / 2) // between two rounds
		var ops []Update
		for i := range each {
			ops = append(ops, put(inSlot(1, i), "lasts"), put(inSlot(1, each+i), "expires"))
			changeOf(ops[2*i+1]).Expiry = g.now() + 100
		}
		few := put(inSlot(2, 0), "expires")
		changeOf(few).Expiry = g.now() + 100
		ops = append(ops, few)
		for i := range ops {
			ops[i].Key.DB = db
		}
		if _, err := g.update(ops...); err != nil {
			t.Fatal(err)
		}
		want := func(when string, n wire.KeyCount) {
			t.Helper()
			if got := g.count(t, db); got != n {
				t.Errorf("%s: %+v, want %+v", when, got, n)
			}
		}
		want("at first", wire.KeyCount{Live: 2*each + 1, Expiring: each + 1, TTL: 100 * (each + 1)})
		time.Sleep(100 * time.Millisecond)
		want("expired a moment ago", wire.KeyCount{Live: 2 * each, Expiring: each, TTL: 0})
		time.Sleep(time.Second)
		synctest.Wait()
		want("looked at", wire.KeyCount{Live: each, Expiring: 0, TTL: 0})
		back = time.Hour
		if n := g.count(t, db); n.Live != 2*each+1 {
			t.Errorf("the clock was set back, and there are %+v", n)
		}
		back = 0
		want("and forward again", wire.KeyCount{Live: each, Expiring: 0, TTL: 0})
	})
}
