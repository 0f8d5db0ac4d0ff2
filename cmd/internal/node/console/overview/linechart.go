package overview

import (
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/dynaring/dynaring/cmd/internal/node/console/frame"
)

// The size of a chart's viewBox in overview.html. The browser stretches it.
const chartWidth, chartHeight = 600, 100

// lineChart is a quantity over time. Its right edge is the latest sample.
type lineChart struct {
	ID, Title       string
	Value, Unit     string // of the latest sample
	Detail          string
	Top, Span       string // the labels of the axes
	Line, Area, Dot string // SVG paths; the dot is the last value
}

func rateChart(samples []sample) lineChart {
	c := lineChart{ID: "rate", Title: "Commands", Value: "–", Unit: "per second"}
	c.Top = formatShort(c.plot(samples, 10, func(s sample) (float64, bool) { return s.Commands, true }))
	if len(samples) > 0 {
		latest := samples[len(samples)-1]
		c.Value = frame.Count(int64(math.Round(latest.Commands)))
		c.Detail = formatShort(latest.Errors) + " errors/s"
	}
	return c
}

func latencyChart(samples []sample) lineChart {
	c := lineChart{ID: "p99", Title: "Latency, p99", Value: "–", Detail: "no commands"}
	top := c.plot(samples, float64(100*time.Microsecond), func(s sample) (float64, bool) { return float64(s.P99), s.P99 > 0 })
	c.Top = frame.Duration(time.Duration(top))
	if len(samples) > 0 && samples[len(samples)-1].P99 > 0 {
		latest := samples[len(samples)-1]
		c.Value, c.Unit, _ = strings.Cut(frame.Duration(latest.P99), " ")
		c.Detail = "median " + frame.Duration(latest.P50)
	}
	return c
}

// plot draws the samples that have a value, and returns the value at the top edge, which is at least
// minTop. The line has a gap wherever nothing was measured.
func (c *lineChart) plot(samples []sample, minTop float64, valueOf func(sample) (float64, bool)) (top float64) {
	span := time.Minute
	if len(samples) > 0 {
		measured := samples[len(samples)-1].at.Sub(samples[0].at)
		span = min(measured.Truncate(time.Minute)+time.Minute, historyLength)
	}
	c.Span, top = frame.Duration(span), minTop
	for _, s := range samples {
		value, _ := valueOf(s)
		top = max(top, roundUp(1.05*value))
	}
	var run []point
	for _, s := range samples {
		value, ok := valueOf(s)
		if !ok || s.afterGap {
			c.drawRun(run)
			run = nil
		}
		if ok {
			age := samples[len(samples)-1].at.Sub(s.at)
			run = append(run, point{chartWidth * (1 - float64(age)/float64(span)), chartHeight * (1 - value/top)})
		}
	}
	c.drawRun(run)
	return top
}

type point struct{ x, y float64 }

// drawRun adds a line through points, and the area below it.
func (c *lineChart) drawRun(points []point) {
	if len(points) == 0 {
		return
	}
	var lines strings.Builder
	for _, p := range points {
		fmt.Fprintf(&lines, "L%.1f %.1f", p.x, p.y)
	}
	first, last := points[0], points[len(points)-1]
	c.Dot = fmt.Sprintf("M%.1f %.1fh0", last.x, last.y)
	c.Line += fmt.Sprintf("M%.1f %.1f%s", first.x, first.y, &lines)
	c.Area += fmt.Sprintf("M%.1f %d%sV%[2]dZ", first.x, chartHeight, &lines)
}

// roundUp returns the next value for an axis: 1, 2 or 5 times a power of ten.
func roundUp(value float64) float64 {
	if value <= 0 {
		return 0
	}
	power := math.Pow(10, math.Floor(math.Log10(value)))
	for _, factor := range []float64{1, 2, 5} {
		if value <= factor*power {
			return factor * power
		}
	}
	return 10 * power
}

// formatShort formats a number in a few characters, such as "12k" or "1.5M".
func formatShort(value float64) string {
	suffix, decimals := "", 0
	for _, next := range []string{"k", "M", "G"} {
		if value >= 999.5 {
			value, suffix = value/1000, next
		}
	}
	if value < 10 {
		decimals = 1
	}
	return strings.TrimSuffix(strconv.FormatFloat(value, 'f', decimals, 64), ".0") + suffix
}
