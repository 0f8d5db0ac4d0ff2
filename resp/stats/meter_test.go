package stats

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

func TestDoublings(t *testing.T) {
	t.Parallel()
	var m Meter
	for i := range 1000 {
		m.Record(1, 0, time.Duration(i+1)*time.Microsecond, true)
	}
	m.Record(1, 0, time.Hour, true)
	var text strings.Builder
	Doublings(m.Usage().Latency.Snapshot(), func(micros, n int64) { fmt.Fprint(&text, micros, ":", n, " ") })
	if want := "1:1 2:2 4:4 8:8 16:16 33:33 66:66 132:132 264:264 528:528 1056:1000 1002438:1001 "; text.String() != want {
		t.Errorf("%s, want %s", &text, want)
	}
}
