package histogram

import (
	"math"
	"testing"
	"time"

	"pgregory.net/rapid"
)

// A bucket is less than 1% wide and ends where the next begins.
func TestBuckets(t *testing.T) {
	t.Parallel()
	for i := range numBuckets - 1 {
		top, next := bucketTop(i), bucketTop(i+1)
		if bucketOf(top) != max(i, 1) || bucketOf(top+1) != i+1 || next-top > max(1, top/100) {
			t.Fatalf("bucket %d ends at %d, which is in %d, and the next at %d", i, top, bucketOf(top), next)
		}
	}
	if bucketOf(-1) != 1 || bucketOf(math.MaxInt64) != numBuckets-1 || RoundUp(time.Hour) != Max {
		t.Error("durations out of range are not in the first and the last bucket")
	}
}

func TestPercentiles(t *testing.T) {
	t.Parallel()
	var h Histogram
	for i := range 1000 {
		h.Add(time.Duration(i+1)*time.Microsecond, 1)
	}
	h.Add(time.Hour, 1)
	for p, want := range map[float64]time.Duration{0: 1000, 50: 500_000, 99: 991_000, 100: Max} {
		if got := h.Snapshot().Percentile(p); got < want || got > want+want/100 {
			t.Errorf("%v%%: %v, want %v", p, got, want)
		}
	}
	if h.Reset(); h.Snapshot().Percentile(99) != 0 {
		t.Error("Reset has left durations")
	}
}

// The total is exact, and the sum and the counts up to any bound are nearly so.
func TestSnapshotMatchesDurations(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		duration := rapid.Int64Range(1, int64(Max))
		bound := time.Duration(duration.Draw(t, "bound"))
		var h Histogram
		var total, within int64
		var sum float64
		for _, ns := range rapid.SliceOf(duration).Draw(t, "durations") {
			d, n := time.Duration(ns), rapid.Int64Range(1, 100).Draw(t, "n")
			h.Add(d, n)
			total, sum = total+n, sum+float64(n)*d.Seconds()
			if d <= RoundUp(bound) {
				within += n
			}
		}
		s := h.Snapshot()
		if s.Total() != total || s.AtMost(bound) != within || math.Abs(s.Seconds()-sum) > 0.004*sum {
			t.Fatalf("total %d, %d within the bound, %g s; want %d, %d, %g", s.Total(), s.AtMost(bound), s.Seconds(), total, within, sum)
		}
	})
}

func BenchmarkAdd(b *testing.B) {
	var h Histogram
	b.RunParallel(func(pb *testing.PB) {
		for d := time.Duration(0); pb.Next(); d += 7919 {
			h.Add(100*time.Microsecond+d%(400*time.Microsecond), 1)
		}
	})
}
