package clustertime

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"pgregory.net/rapid"
)

// cluster is a set of members whose local clocks have given offsets from the true time.
type cluster struct {
	ahead  []time.Duration
	clocks []*Clock
}

func newCluster(ahead []time.Duration) *cluster {
	c := &cluster{ahead: ahead}
	for i := range ahead {
		c.clocks = append(c.clocks, New(func() time.Time { return time.Now().Add(c.ahead[i]) }))
	}
	return c
}

// compare has the i-th member sample all other clocks, with the given network delay, and
// correct its own.
func (c *cluster) compare(i int, travel time.Duration) Verdict {
	var members []string
	for j, other := range c.clocks {
		if i == j {
			continue
		}
		asked, name := c.clocks[i].Monotonic(), fmt.Sprint("n", j)
		time.Sleep(travel / 2)
		theirs := other.Own()
		time.Sleep(travel / 2)
		c.clocks[i].Observe(name, theirs, nil, asked)
		members = append(members, name)
	}
	return c.clocks[i].Compare(members, len(c.clocks))
}

// off is how far the i-th member's time is ahead of the true one.
func (c *cluster) off(i int) time.Duration { return time.Until(c.clocks[i].Now()) }

func inBubble(t *testing.T, test func(t *rapid.T)) {
	synctest.Test(t, func(t *testing.T) { rapid.Check(struct{ rapid.TB }{t}, test) })
}

// If more than half of the members have the right time, all have it, and each knows by how much its own clock is off.
func TestMajorityCorrectsTheRest(t *testing.T) {
	inBubble(t, func(t *rapid.T) {
		right := rapid.IntRange(1, 4).Draw(t, "right")
		wrong := rapid.IntRange(0, right-1).Draw(t, "wrong")
		var ahead []time.Duration
		for range wrong {
			ahead = append(ahead, time.Duration(rapid.IntRange(-1000, 1000).Draw(t, "minutes"))*time.Minute)
		}
		for range right {
			ahead = append(ahead, time.Duration(rapid.IntRange(-50, 50).Draw(t, "ms"))*time.Millisecond)
		}
		c := newCluster(ahead)
		for i, own := range ahead {
			travel := time.Duration(rapid.IntRange(0, 200).Draw(t, "travel")) * time.Millisecond
			v := c.compare(i, travel)
			if off := c.off(i); off.Abs() > 100*time.Millisecond || (v.Offset-own).Abs() > 100*time.Millisecond || v.Spread != 0 {
				t.Fatalf("member %d of %v is off by %v, and says %+v", i, ahead, off, v)
			}
		}
	})
}

// A single node, or a cluster in which no majority agrees on the time, corrects no clock. Every
// member knows that this is so.
func TestNoMajorityNoCorrection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, ahead := range [][]time.Duration{{time.Hour}, {0, time.Hour}, {0, 0, time.Hour, time.Hour}} {
			c := newCluster(ahead)
			apart := ahead[len(ahead)-1] - ahead[0]
			for i, own := range ahead {
				if v := c.compare(i, 0); c.off(i) != own || v != (Verdict{Spread: apart}) {
					t.Errorf("member %d of %v is off by %v, and says %+v", i, ahead, c.off(i), v)
				}
			}
		}
	})
}

// A step of a clock has no effect without a majority. A member that no longer
// answers still counts.
func TestClockIsStepped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster([]time.Duration{2 * time.Hour, 0, 0})
		is := func(what string, off time.Duration, set bool) {
			t.Helper()
			if c.off(0) != off || c.clocks[0].WasSet() != set {
				t.Errorf("%s: the time is off by %v, was set: %v", what, c.off(0), c.clocks[0].WasSet())
			}
		}
		c.compare(0, 0)
		is("compared", 0, false)
		time.Sleep(24 * time.Hour)
		c.clocks[0].Compare([]string{"n1", "n2"}, 3)
		is("a day later", 0, false)
		c.ahead[0] = 0
		is("it was put right", 0, true)
		c.ahead[0] = time.Hour
		is("it was put wrong", 0, true)
		c.clocks[0].Compare([]string{"n1", "n2"}, 3)
		is("compared again", 0, false)
		c.clocks[0].Compare([]string{"n1"}, 2)
		is("one has left", 0, false)
		c.clocks[0].Compare(nil, 1)
		is("it is alone", time.Hour, false)
	})
}

// A node that starts while another one is down gets that node's clock from the members that
// have sampled it.
func TestIndirectSamples(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster([]time.Duration{0, 0, time.Hour})
		c.compare(0, 0)
		time.Sleep(time.Hour)
		late, members := c.clocks[2], []string{"n0", "n1"}
		late.Observe("n0", c.clocks[0].Own(), c.clocks[0].Known(), late.Monotonic())
		if v := late.Compare(members, 3); v.Offset != time.Hour || c.off(2) != 0 || len(late.Known()) != 1 {
			t.Errorf("it is off by %v, says %+v, and tells of %v", c.off(2), v, late.Known())
		}
		late.Observe("n1", c.clocks[2].Own(), nil, late.Monotonic())
		late.Observe("n0", c.clocks[0].Own(), c.clocks[0].Known(), late.Monotonic())
		if v := late.Compare(members, 3); v.Offset != 0 || c.off(2) != time.Hour {
			t.Errorf("what n1 itself says does not count: %+v", v)
		}
	})
}

// A clock that is a little wrong is corrected without running backwards.
func TestNeverBackwards(t *testing.T) {
	inBubble(t, func(t *rapid.T) {
		c := newCluster([]time.Duration{0, 0, 0})
		last, drift := c.clocks[0].Now(), time.Duration(rapid.IntRange(-100, 100).Draw(t, "drift, ms a minute"))*time.Millisecond
		for range 200 {
			c.compare(0, 0)
			for range 60 {
				time.Sleep(time.Second)
				c.ahead[0] += drift / 60
				if now := c.clocks[0].Now(); now.Before(last) || c.off(0).Abs() > Slack+Slack/2 {
					t.Fatalf("%v after %v; it is off by %v", now, last, c.off(0))
				} else {
					last = now
				}
			}
		}
	})
}

// However a minority's clocks step, nodes restart and samples are lost, a confirmed time is never ahead,
// and a time that was confirmed as right stays right.
func TestMinorityNeverMovesTheTime(t *testing.T) {
	inBubble(t, func(t *rapid.T) {
		n := rapid.IntRange(3, 7).Draw(t, "members")
		c, wasRight := newCluster(make([]time.Duration, n)), make([]bool, n)
		var names []string
		for i := range n {
			names = append(names, fmt.Sprint("n", i))
		}
		for range 100 {
			i, j := rapid.IntRange(0, n-1).Draw(t, "member"), rapid.IntRange(0, n-1).Draw(t, "peer")
			switch clock, mayBeWrong := c.clocks[i], i < (n-1)/2; {
			case i == j:
				c.clocks[i], wasRight[i] = New(clock.own), !mayBeWrong
			case mayBeWrong && rapid.Bool().Draw(t, "steps"):
				c.ahead[i] = time.Duration(rapid.IntRange(-2, 2).Draw(t, "hours")) * time.Hour
			default:
				clock.Observe(names[j], c.clocks[j].Own(), c.clocks[j].Known(), clock.Monotonic())
				clock.Compare(slices.Concat(names[:i], names[i+1:]), n)
			}
			confirmed := c.clocks[i].IsConfirmed()
			if off := c.off(i); confirmed && off > 0 || wasRight[i] && off != 0 {
				t.Fatalf("member %d of %v is off by %v", i, c.ahead, off)
			}
			wasRight[i] = wasRight[i] || confirmed && c.off(i) == 0
		}
	})
}

// Two clocks that are wrong one after the other make no majority.
func TestOldSampleMovesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster([]time.Duration{0, 0, time.Hour})
		c.compare(0, 0)
		time.Sleep(freshFor)
		c.ahead[0] = time.Hour
		if v := c.clocks[0].Compare([]string{"n1", "n2"}, 3); c.off(0) != 0 || !v.NeedsSamples {
			t.Errorf("with an old sample it is off by %v, and says %+v", c.off(0), v)
		}
		if v := c.compare(0, 0); c.off(0) != time.Hour || v.NeedsSamples {
			t.Errorf("with fresh samples it is off by %v, and says %+v", c.off(0), v)
		}
	})
}

// Go subtracts times by their monotonic readings, which a step of the own clock does not move, but the
// correction of that step would. This test needs real time: virtual time has no such readings.
func TestNowHasNoMonotonicReading(t *testing.T) {
	t.Parallel()
	if now := New(time.Now).Now(); now != now.Round(0) {
		t.Errorf("cluster time is %v", now)
	}
}

// A clock catches up with the fastest member within Slack, but not with a wrong one, and slews back afterwards.
func TestCatchUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := New(time.Now)
		c.Observe("fast", time.Now().Add(time.Second), nil, c.Monotonic())
		c.Observe("wrong", time.Now().Add(time.Hour), nil, c.Monotonic())
		for _, step := range []struct{ after, reached, want time.Duration }{
			{0, -time.Second, 0}, {0, time.Second / 2, time.Second / 2}, {0, time.Hour, time.Second},
			{5 * time.Second, 0, time.Second / 2}, {time.Minute, 0, 0},
		} {
			time.Sleep(step.after)
			if c.CatchUp(time.Now().Add(step.reached)); time.Until(c.Now()) != step.want {
				t.Errorf("%+v: the clock is %v ahead", step, time.Until(c.Now()))
			}
		}
	})
}

// The confirmed time is the latest that a majority has reached, even if no majority agrees on the time.
func TestConfirmedTime(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		hours := rapid.SliceOfN(rapid.IntRange(-3, 3), 1, 5).Draw(t, "hours")
		rapid.SyncTest(t, func(t *rapid.T) {
			var ahead []time.Duration
			for _, h := range hours {
				ahead = append(ahead, time.Duration(h)*time.Hour)
			}
			c := newCluster(ahead)
			if got := c.clocks[0].Confirmed(); got.UnixMilli() > 0 {
				t.Fatalf("%v is confirmed before any comparison", got)
			}
			c.compare(0, 0)
			reached := time.Now().Add(slices.Sorted(slices.Values(ahead))[(len(ahead)-1)/2])
			if got := c.clocks[0].Confirmed(); got.Sub(reached).Abs() >= Slack {
				t.Fatalf("%v is confirmed, and a majority has reached %v", got, reached)
			}
		})
	})
}
