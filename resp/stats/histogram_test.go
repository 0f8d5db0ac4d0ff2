package stats

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// A histogram's bucket is less than 1% wide and ends where the next begins.
func TestHistogramBuckets(t *testing.T) {
	for i := range bucket(histogramMax) {
		top := bucketTop(i)
		if bucket(time.Duration(top)) != max(i, 1) || top < int64(histogramMax) && bucket(time.Duration(top+1)) != i+1 {
			t.Fatalf("bucket %d ends at %d, which is in %d, and the next in %d", i, top, bucket(time.Duration(top)), bucket(time.Duration(top+1)))
		}
	}
	h := new(Histogram)
	for i := range 1000 {
		h[bucket(time.Duration(i+1)*time.Microsecond)].Add(1)
	}
	h[bucket(time.Hour)].Add(1)
	for p, want := range map[float64]int64{0: 1000, 50: 500_000, 99: 991_000, 100: int64(histogramMax)} {
		if got := h.At(p); got < want || float64(got) > 1.01*float64(want) {
			t.Errorf("%v%%: %d ns, want %d", p, got, want)
		}
	}
	var text string
	h.Doublings(func(micros, n int64) { text += fmt.Sprint(micros, ":", n, " ") })
	if want := "1:1 2:2 4:4 8:8 16:16 33:33 66:66 132:132 264:264 528:528 1056:1000 "; !strings.HasPrefix(text, want) || !strings.HasSuffix(text, ":1001 ") {
		t.Errorf("%s, want %s", text, want)
	}
}
