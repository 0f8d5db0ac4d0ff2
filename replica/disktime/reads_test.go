package disktime

import (
	"testing"
	"time"

	"pgregory.net/rapid"
)

// TestReadTimes: the percentile is not below the true one of the latest reads, and at most
// 1% above it. Old reads do not count.
func TestReadTimes(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var r Reads
		now := rapid.Custom(func(t *rapid.T) time.Duration {
			return time.Duration(rapid.Int64Range(0, int64(time.Hour)).Draw(t, "now"))
		}).Draw(t, "begin")
		for range rapid.IntRange(0, 50).Draw(t, "old") {
			r.Add(now, time.Hour)
		}
		now += readSlices * readSlice
		if p := r.P99(now); p != 0 {
			t.Fatalf("of nothing recent: %v", p)
		}
		typical := time.Duration(rapid.Int64Range(0, int64(100*time.Second)).Draw(t, "typical"))
		n := rapid.IntRange(1, 400).Draw(t, "reads")
		slow := rapid.IntRange(0, n/100).Draw(t, "slow")
		for i := range n {
			d := typical
			if i < slow {
				d = 10 * typical
			}
			r.Add(now+time.Duration(i)*(readSlice*(readSlices-1)/400), d)
		}
		p := r.P99(now + readSlice*(readSlices-1))
		if p < typical || p > typical+typical/100+1 {
			t.Fatalf("%v for reads of %v, %d of %d slower", p, typical, slow, n)
		}
	})
}

func TestSlowReads(t *testing.T) {
	t.Parallel()
	var r Reads
	now := time.Minute
	check := func(when string, want bool) {
		if r.AreSlow(func() time.Duration { return now }) != want {
			t.Errorf("%s: slow is not %v", when, want)
		}
	}
	add := func(n int, d time.Duration) {
		for range n {
			r.Add(now, d)
		}
	}
	add(100, 30*time.Microsecond)
	add(1, time.Second)
	check("one outlier", false)
	add(5, time.Millisecond)
	check("a slow disk", true)
	now += time.Second
	check("no more reads", false)
	add(100, 30*time.Microsecond)
	check("a fast disk again", false)
}
