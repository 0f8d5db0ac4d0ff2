package regress

import (
	"testing"
	"time"
)

func TestOnlyPipelinesAcrossSlotsMayCostMore(t *testing.T) {
	t.Parallel()
	twice := turns{{{figures: [len(figures)]float64{1: 1000}}}, {{figures: [len(figures)]float64{1: 1900}}}}
	for _, c := range []struct {
		release, request string
		isWorse          bool
	}{
		{"0.14.0+devel", "SET a x; SET b x", false},
		{"0.14.0", "MULTI; INCR a; EXEC; EVAL return(1) 1 b", false},
		{"0.15.0", "SET a x; SET b x", true},
		{"0.14.0", "GET a; GET b", true},
		{"0.14.0", "MSET a x b x", true},
		{"0.14.0", "INCR n#; EXPIRE n# 600", true},
		{"0.14.0", "MULTI; INCR a; INCR b; EXEC", true},
	} {
		s := scenario{steps: []step{{clients: spread(1, c.request)}}}
		if s.grantAllowances(c.release); s.mayBeWorse([]turns{twice}) != c.isWorse {
			t.Errorf("%s beside %s may cost %v", c.request, c.release, s.steps[0].allowed)
		}
	}
}

func TestOnlyWritesWithANetworkMayWaitLonger(t *testing.T) {
	t.Parallel()
	const median = 5
	twice := turns{{{figures: [len(figures)]float64{median: 10}}}, {{figures: [len(figures)]float64{median: 20}}}}
	for _, c := range []struct {
		request   string
		roundTrip time.Duration
		isWorse   bool
	}{
		{"SET a x", roundTrip, false},
		{"SET a x", 0, true},
		{"MGET a b", roundTrip, true},
		{"PUBLISH a x", roundTrip, true},
	} {
		s := scenario{roundTrip: c.roundTrip, steps: []step{{clients: spread(1, c.request)}}}
		if s.grantAllowances("0.14.0"); s.mayBeWorse([]turns{twice}) != c.isWorse {
			t.Errorf("%s with a round trip of %v may cost %v", c.request, c.roundTrip, s.steps[0].allowed)
		}
	}
}

func TestACommitHasTheReleaseOfItsSource(t *testing.T) {
	t.Parallel()
	if got := releaseOf("a3f13ef5"); got != "0.14.0" {
		t.Errorf("the commit of 0.14.0 has the release %q", got)
	}
}
