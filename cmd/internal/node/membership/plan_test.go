package membership

import (
	"fmt"
	"strings"
	"testing"

	"github.com/dynaring/dynaring/cmd/internal/node/status"
	"github.com/dynaring/dynaring/coordinator/command/proto"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/ring/gossip"
)

// oneOfThree is the view of n1 on a cluster whose three members own everything.
func oneOfThree(t *testing.T) *gossip.View {
	v := &gossip.View{Members: map[string]gossip.Meta{"n1": {Addr: "h:1", Version: "0.1.0", Oldest: 1, Newest: 2}}}
	events := []ring.Event{{ID: 1, Time: 1, Kind: ring.Found, Config: &ring.Config{Cluster: 7, N: 3, Placement: ring.PlacementEqual, Partitions: 4}}}
	for i := range 3 {
		events = append(events, ring.Event{
			ID: ring.EventID(i + 2), Time: events[i].Time + 1, Kind: ring.Join, Name: fmt.Sprintf("n%d", i+1), Actor: uint64(i + 1), Weight: 1,
		})
	}
	v.History, v.Ring = replay(t, events)
	return v
}

func replay(t testing.TB, events []ring.Event) (*ring.History, *ring.Ring) {
	h, err := ring.NewHistory(events...)
	if err != nil {
		t.Fatal(err)
	}
	r, err := ring.Replay(h)
	if err != nil {
		t.Fatal(err)
	}
	return h, r
}

// lines prints a map, a line for each entry.
func lines(m proto.Map) string {
	var out strings.Builder
	for i := 0; i < len(m); i += 2 {
		fmt.Fprintf(&out, "%v: %v\n", m[i], m[i+1])
	}
	return out.String()
}

func expect(t *testing.T, what, got, want string) {
	t.Helper()
	if got != strings.TrimPrefix(want, "\n") {
		t.Errorf("%s:\n%swant%s", what, got, want)
	}
}

func TestEstimate(t *testing.T) {
	v := oneOfThree(t)
	now, err := ring.Forecast(v.History, v.Ring.Site())
	if err != nil {
		t.Fatal(err)
	}
	then, err := ring.Forecast(v.History, v.Ring.Site(), ring.Event{Kind: ring.Join, Name: "n4", Actor: 4, Weight: 1, Zone: "b"})
	if err != nil {
		t.Fatal(err)
	}
	each := status.Record{Stored: 1 << 30}
	each.Rate = 64 << 20
	found := map[string]status.Record{"n1": each, "n2": each, "n3": each}
	expect(t, "a join", lines(forecastOf(now, now, then, found, nil).describe(ring.Join)), `
bytes: 1073741824
ms: 16000
estimate: 
balance-now: 1.00
zones-now: 1
balance-then: 1.33
zones-then: 2
moves: [[from n1 to n4 slots 8192 bytes 536870912] [from n2 to n4 slots 4096 bytes 268435456] [from n3 to n4 slots 4096 bytes 268435456]]
members: [[name n1 zone  weight 1 slots-now 16384 slots-then 8192 disk-now 1073741824 disk-then 536870912 disk-limit -1] [name n2 zone  weight 1 slots-now 16384 slots-then 12288 disk-now 1073741824 disk-then 805306368 disk-limit -1] [name n3 zone  weight 1 slots-now 16384 slots-then 12288 disk-now 1073741824 disk-then 805306368 disk-limit -1] [name n4 zone b weight 1 slots-now 0 slots-then 16384 disk-now -1 disk-then 1073741824 disk-limit -1]]
full: []
`)
}

func TestPlannedJoins(t *testing.T) {
	v := oneOfThree(t)
	zone := "b"
	events, err := plannedJoins(v.Ring, []gossip.Change{{Name: "n4", Zone: &zone}, {Name: "n5", Weight: 2}})
	if err != nil {
		t.Fatal(err)
	}
	then, err := ring.Forecast(v.History, v.Ring.Site(), events...)
	if err != nil {
		t.Fatal(err)
	}
	n4, _ := then.Member("n4")
	n5, _ := then.Member("n5")
	if owned := then.Owned(); n4.Zone != "b" || n5.Weight != 2 || owned["n4"] == 0 || owned["n5"] == 0 {
		t.Errorf("%+v and %+v own %v", n4, n5, owned)
	}
	for want, joins := range map[string][]gossip.Change{
		"n2 is a member already": {{Name: "n4"}, {Name: "n2"}},
		"n4 is named twice":      {{Name: "n4"}, {Name: "n5"}, {Name: "n4"}},
		"at most 100 joins":      make([]gossip.Change, maxPlannedJoins+1),
	} {
		if _, err := plannedJoins(v.Ring, joins); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}
