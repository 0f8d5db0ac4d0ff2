package outlier

import (
	"testing"
	"testing/synctest"
	"time"
)

// A node is ejected once half of its rounds are late, so clearly more than that must be.
func TestThrottledProcessEndsMostRoundsLate(t *testing.T) {
	t.Parallel()
	const period, turn, rounds = 100 * time.Millisecond, 5 * time.Millisecond, 10000
	late := 0
	for range rounds {
		if phase := roundLength() % period; phase > turn && period-phase >= lateTimer {
			late++
		}
	}
	if late < rounds*2/3 {
		t.Errorf("%d of %d rounds end late", late, rounds)
	}
}

// A node that uses one core is saturated only while its container has no more.
func TestSaturationFollowsTheQuota(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var quota float64
		began := time.Now()
		o := selfObserver{ended: began, Options: Options{
			CPUTime:    func() time.Duration { return time.Since(began) },
			Cores:      func() float64 { return quota },
			SlowestIO:  func() (time.Duration, string) { return 0, "" },
			WriteError: func() error { return nil },
		}}
		for _, quota = range []float64{4, 1, 4} {
			if own, err := o.observe(t.Context()); err != nil || own.saturated != (quota == 1) {
				t.Errorf("with %v cores: saturated %v, error %v", quota, own.saturated, err)
			}
		}
	})
}

// A node whose timer is late waits for a processor. Whether it is starved depends on how much of one it gets.
func TestLateTimers(t *testing.T) {
	for _, c := range []struct {
		late               time.Duration
		cores              float64
		starved, contended bool
	}{
		{0, 0.3, false, false},
		{contendedTimer, 0.3, false, true},
		{lateTimer, 0.3, false, true},
		{contendedTimer, 0.05, false, false},
		{lateTimer, 0.05, true, false},
	} {
		o, own := selfObserver{Cores: func() float64 { return 2 }, late: c.late}, selfCheck{}
		if o.judgeCPU(&own, c.cores); own.starved != c.starved || own.contended != c.contended {
			t.Errorf("%v late with %v cores: %+v", c.late, c.cores, own)
		}
	}
}
