package ring

import (
	"fmt"
	"testing"

	"pgregory.net/rapid"

	"github.com/dynaring/dynaring/storage/version/hlc"
)

// The first ring has nothing to hand over, and its owners are in as many zones as possible.
func TestFirstMembersOwnTheFirstRing(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		c := Config{Cluster: 1, N: 3, Placement: rapid.SampledFrom(Placements).Draw(t, "placement"), Partitions: 32, Tokens: 16, Layout: LayoutEven}
		var members []Member
		zones := map[string]bool{}
		for i := range rapid.IntRange(1, 7).Draw(t, "members") {
			zone := rapid.SampledFrom([]string{"a", "b", "c"}).Draw(t, "zone")
			members, zones[zone] = append(members, Member{Name: fmt.Sprint("n", i), Actor: uint64(i + 1), Weight: 1, Zone: zone}), true
		}
		events := append([]Event{{Kind: Found, Config: &c}}, FirstMembers(members)...)
		for i := range events {
			events[i].ID, events[i].Time = EventID(i+1), hlc.Timestamp(i+1)
		}
		h, err := NewHistory(events...)
		if err != nil {
			t.Fatal(err)
		}
		r, err := Replay(h)
		if err != nil {
			t.Fatal(err)
		}
		for _, want := range members {
			if got, _ := r.Member(want.Name); got.Actor != want.Actor || got.Zone != want.Zone {
				t.Fatalf("%+v has become %+v", want, got)
			}
		}
		for _, s := range r.Ranges() {
			used := map[string]bool{}
			for _, name := range s.Preference.Owners {
				m, _ := r.Member(name)
				used[m.Zone] = true
			}
			if s.Preference.Changing() || len(s.Preference.Owners) != min(c.N, len(members)) || len(used) != len(zones) {
				t.Fatalf("the slots %v have %+v", s.Range, s.Preference)
			}
		}
	})
}
