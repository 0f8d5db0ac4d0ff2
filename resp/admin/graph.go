package admin

import (
	"fmt"
	"math"
	"strings"

	"github.com/dynaring/dynaring/resp/stats"
)

// summary sums up the samples of an event.
type summary struct {
	low, high, mean, deviation int64   // ms
	period                     float64 // mean seconds between two samples
}

func summarize(samples []stats.LatencySample, now int64) (s summary) {
	if len(samples) == 0 {
		return s
	}
	s.low = math.MaxInt64
	var sum, off int64
	for _, x := range samples {
		s.low, s.high, sum = min(s.low, x.Millis), max(s.high, x.Millis), sum+x.Millis
	}
	n := int64(len(samples))
	s.mean = sum / n
	for _, x := range samples {
		off += max(x.Millis-s.mean, s.mean-x.Millis)
	}
	s.deviation = off / n
	s.period = float64(max(now-samples[0].At, 1)) / float64(n)
	return s
}

// Size of LATENCY GRAPH.
const (
	graphRows  = 4
	graphWidth = 80
)

// graph draws samples as columns, the latest on the right. Below each column stands how
// long ago the sample was.
func graph(samples []stats.LatencySample, now int64) string {
	samples = samples[max(0, len(samples)-graphWidth):]
	s := summarize(samples, now)
	columns := make([]string, len(samples))
	for i, x := range samples {
		columns[i] = column(x.Millis-s.low, s.high-s.low) + ago(now-x.At)
	}
	height := 0
	for _, c := range columns {
		height = max(height, len(c))
	}
	var out strings.Builder
	for row := range height {
		for _, c := range columns {
			if row < len(c) {
				out.WriteByte(c[row])
			} else {
				out.WriteByte(' ')
			}
		}
		out.WriteByte('\n')
	}
	return out.String()
}

// column draws a value between 0 and most as graphRows characters, from top to bottom.
func column(value, most int64) string {
	const marks = "_o#" // the top of a column: low, in the middle or high within its row
	steps := int64(graphRows*len(marks) - 1)
	level := int64(0)
	if most > 0 {
		level = value * steps / most
	}
	out := []byte(strings.Repeat(" ", graphRows))
	top := graphRows - 1 - int(level)/len(marks)
	out[top] = marks[level%int64(len(marks))]
	for below := top + 1; below < graphRows; below++ {
		out[below] = '|'
	}
	return string(out)
}

// ago prints how many seconds ago something was: 5s, 12m, 3h, 2d.
func ago(seconds int64) string {
	switch {
	case seconds < 60:
		return fmt.Sprintf("%ds", max(seconds, 0))
	case seconds < 60*60:
		return fmt.Sprintf("%dm", seconds/60)
	case seconds < 24*60*60:
		return fmt.Sprintf("%dh", seconds/(60*60))
	}
	return fmt.Sprintf("%dd", seconds/(24*60*60))
}
