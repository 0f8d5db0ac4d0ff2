package ring

import (
	"errors"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"

	"pgregory.net/rapid"
)

// A Replayer's incremental result equals a full replay, for any sequence of histories, whether
// or not each extends the one before.
func TestReplayerIsReplay(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		events := drawEvents(t)
		if rapid.Bool().Draw(t, "sensible") {
			l := newLife(Config{
				Cluster: testCluster, N: 3, Placement: rapid.SampledFrom(Placements).Draw(t, "placement"), Partitions: 16, Tokens: 4, Layout: LayoutEven,
			}, rapid.Uint64().Draw(t, "seed"))
			l.hashRandomHistory(4, 20)
			events = l.events
		}
		rnd := rand.New(rand.NewPCG(rapid.Uint64().Draw(t, "order"), 1))
		late := rapid.SampledFrom([]int{1, 2, 50}).Draw(t, "late") // how much events overtake each other
		for i := range events {
			k := i + rnd.IntN(min(late, len(events)-i))
			events[i], events[k] = events[k], events[i]
		}
		var replayer Replayer
		var h *History
		for len(events) > 0 {
			n := 1 + rnd.IntN(min(3, len(events)))
			if rnd.IntN(10) == 0 {
				n = len(events)
			}
			given := h
			var err error
			if h, err = h.With(events[:n]...); err != nil {
				t.Fatal(err)
			}
			events = events[n:]
			for _, g := range []*History{h, given, h, h}[rnd.IntN(4):] {
				sameRing(t, &replayer, g)
			}
		}
	})
}

func sameRing(t *rapid.T, replayer *Replayer, h *History) {
	got, gotErr := replayer.Replay(h)
	want, wantErr := Replay(h)
	if !reflect.DeepEqual(got, want) || !errors.Is(gotErr, wantErr) && gotErr.Error() != wantErr.Error() {
		t.Fatalf("after %d events: %v, %v, and a replay gives %v, %v", h.Len(), got, gotErr, want, wantErr)
	}
	if len(replayer.checkpoints) > 4 || !slices.IsSortedFunc(replayer.checkpoints, func(a, b checkpoint) int { return a.events - b.events }) {
		t.Fatalf("it keeps %d states, for %d events", len(replayer.checkpoints), h.Len())
	}
}
