package stats

import (
	"slices"
	"testing"
)

// TestDenialIDs: a repeated denial keeps the id and the creation time of its entry, and no id is
// used twice, even after a reset.
func TestDenialIDs(t *testing.T) {
	t.Parallel()
	var log Denials
	check := func(want ...Denial) {
		t.Helper()
		if got := log.Latest(-1); !slices.Equal(got, want) {
			t.Errorf("%+v\nwant %+v", got, want)
		}
	}
	log.Add(Denial{User: "a", At: 1}, 10)
	log.Add(Denial{User: "b", At: 2}, 10)
	log.Add(Denial{User: "a", At: 3}, 10)
	check(Denial{ID: 0, Count: 2, User: "a", CreatedAt: 1, At: 3}, Denial{ID: 1, Count: 1, User: "b", CreatedAt: 2, At: 2})
	log.Reset()
	log.Add(Denial{User: "a", At: 4}, 10)
	check(Denial{ID: 2, Count: 1, User: "a", CreatedAt: 4, At: 4})
}
