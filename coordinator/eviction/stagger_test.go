package eviction

import (
	"testing"
	"time"
)

func TestHigherRanksBeginLater(t *testing.T) {
	t.Parallel()
	const slack = 10
	type step struct {
		after     time.Duration
		excess    int64
		tolerated int64
		due       bool
	}
	for name, c := range map[string]struct {
		rank  int64
		steps []step
	}{
		"the first begins at once":   {0, []step{{0, 0, 0, false}, {0, 1, 0, true}}},
		"nobody else evicts":         {2, []step{{0, 1, 0, false}, {rankDelay, 1, 0, false}, {rankDelay, 1, 0, true}}},
		"another has evicted":        {1, []step{{0, 1, 0, false}, {rankDelay, 0, 0, false}, {rankDelay, 1, 0, false}}},
		"the others fall behind":     {2, []step{{0, 2 * slack, 0, false}, {0, 2*slack + 1, 2, true}}},
		"what was tolerated is left": {1, []step{{0, 2 * slack, 1, true}, {0, 1, 0, false}, {rankDelay, 1, 0, true}}},
	} {
		var s stagger
		now := time.Unix(1, 0)
		for i, want := range c.steps {
			now = now.Add(want.after)
			if tolerated, due := s.check(c.rank, want.excess, slack*slackDivisor, now); tolerated != want.tolerated || due != want.due {
				t.Errorf("%s, step %d: tolerated %d, due %v", name, i, tolerated, due)
			}
		}
	}
}
