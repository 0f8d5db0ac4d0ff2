package changefeed

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dynaring/dynaring/replica/wire"
)

// A subscriber drops the expiries that another leader has announced.
func TestExpiriesOfRivalLeaders(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		net, stop := start("a", "b", "subscriber")
		defer stop()
		n := net.nodes["subscriber"]
		n.set(func() { n.wants.Events = 1 })
		n.Subscribe()
		now := time.Now().UnixMilli()
		events := []struct {
			from, name string
			slot       uint16
			at         int64
		}{
			{"a", "first", 1, 10}, {"a", "at the same time", 1, 10}, {"a", "found late", 1, 5},
			{"b", "duplicate", 1, 10}, {"b", "of another slot", 2, 10}, {"b", "after a failover", 1, 20},
			{"a", "duplicate", 1, 20}, {"b", "duplicate", 1, 5},
			{"a", "by a wrong time", 1, 3600_000}, {"b", "by the right time", 1, 30},
		}
		var all []string
		for _, e := range events {
			net.nodes[e.from].Report(&wire.ChangeBatch{Events: []wire.Event{{Class: 1, Name: e.name, Key: wire.Key{Slot: e.slot}, At: now + e.at}}})
			time.Sleep(10 * time.Millisecond)
			all = append(all, e.name)
		}
		distinct := slices.DeleteFunc(all, func(name string) bool { return name == "duplicate" })
		n.set(func() {
			if !slices.Equal(n.heard, distinct) {
				t.Errorf("it has heard %q", n.heard)
			}
		})
	})
}
