package status

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dynaring/dynaring/antientropy/sites"
	"github.com/dynaring/dynaring/replica/damage"
	"github.com/dynaring/dynaring/replica/hint"
	"github.com/dynaring/dynaring/ring/mesh"
)

func TestUnsettled(t *testing.T) {
	members := []string{"n1", "n2", "n3"}
	rest := func() map[string]Record {
		found := map[string]Record{}
		for _, name := range members {
			s := Record{Node: name, History: 7, Peers: map[string]bool{}}
			for _, other := range members {
				s.Peers[other] = other != name
			}
			found[name] = s
		}
		return found
	}
	if got := unsettled(members, rest()); got != nil {
		t.Errorf("a cluster at rest: %q", got)
	}
	for name, c := range map[string]struct {
		change func(*Record)
		want   []string
	}{
		"hints": {func(s *Record) {
			s.Hints = []hint.Stats{{Owner: "n1", Cells: 1, Bytes: 9}, {Owner: "n3", Cells: 2, Bytes: 20, Full: true}, {Owner: "n4", Dropped: 3}}
		}, []string{"n2 keeps 1 hint for n1 (9 bytes)", "n2 keeps 2 hints for n3 (20 bytes)", "n2 has dropped hints for n3, which needs a full comparison"}},
		"other sites": {func(s *Record) {
			s.Sites = map[string]sites.Backlog{"a": {}, "b": {Reached: true, Hints: 2, HintBytes: 9}, "c": {Reached: true, Unsynced: 1}, "d": {Reached: true}}
		}, []string{"n2 does not see site a", "n2 keeps 2 hints for site b (9 bytes)", "n2 has yet to compare 1 slot with site c"}},
		"damage": {func(s *Record) { s.Damage = damage.Stats{Found: 9, Now: 2, Lost: 1} },
			[]string{"n2 has 2 damaged rows that the other replicas have not repaired yet"}},
		"strays":     {func(s *Record) { s.Strays = 3 }, []string{"n2 holds 3 keys of other nodes' slots"}},
		"a takeover": {func(s *Record) { s.Pending, s.Pulled = 64, 8 }, []string{"n2 has taken over 8 of 64 slots"}},
		"differences": {func(s *Record) { s.Unsynced, s.Lag = 1, 1500*time.Millisecond },
			[]string{"n2 is not known to be in sync: 1 slot with another replica, for up to 1.5s"}},
		"sight": {func(s *Record) { s.Peers["n3"] = false }, []string{"n2 does not see n3"}},
		"releases too far apart": {func(s *Record) {
			s.Peers["n3"], s.Incompatible = false, map[string]string{"n3": "n2 is too old"}
		}, []string{"n2 does not see n3: n2 is too old"}},
		"another secret": {func(s *Record) {
			s.Peers["n3"], s.DownReasons = false, map[string]string{"n3": mesh.PeerOtherSecret}
		}, []string{"n2 does not see n3: the two have different --cluster-secrets, or one has none"}},
		"history": {func(s *Record) { s.History = 8 }, []string{"n2 has a different ring history than n1"}},
	} {
		found := rest()
		s := found["n2"]
		c.change(&s)
		found["n2"] = s
		if got := unsettled(members, found); !slices.Equal(got, c.want) {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}
	found := rest()
	delete(found, "n3")
	if got := unsettled(members, found); !slices.Equal(got, []string{"n3 does not answer"}) {
		t.Errorf("without n3: %q", got)
	}
}

func TestUnsettledIsBounded(t *testing.T) {
	var members []string
	for i := range 3 * maxReasons {
		members = append(members, fmt.Sprintf("n%d", i))
	}
	got := unsettled(members, nil)
	if len(got) != maxReasons+1 || !strings.Contains(got[maxReasons], fmt.Sprint(2*maxReasons)) {
		t.Errorf("%d reasons, the last %q", len(got), got[len(got)-1])
	}
}
