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

func TestRecentReads(t *testing.T) {
	t.Parallel()
	var r Reads
	if r.AreRecent(0) {
		t.Error("before the first read")
	}
	r.Add(time.Minute, time.Millisecond)
	if !r.AreRecent(time.Minute+readSlice/2) || r.AreRecent(time.Minute+readSlice) {
		t.Errorf("a read is not recent for %v", readSlice)
	}
}
