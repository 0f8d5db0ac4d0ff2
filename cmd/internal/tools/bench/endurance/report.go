package endurance

import (
	"bytes"
	"errors"
	"fmt"
	"image/color"
	"os"
	"slices"
	"time"

	"gonum.org/v1/plot"
	"gonum.org/v1/plot/plotter"
	"gonum.org/v1/plot/plotutil"
	"gonum.org/v1/plot/vg"
	"gonum.org/v1/plot/vg/draw"
	"gonum.org/v1/plot/vg/vgsvg"

	"github.com/dynaring/dynaring/cmd/internal/tools/bench/load"
	"github.com/dynaring/dynaring/cmd/internal/tools/bench/measure"
)

const mebibyte = 1 << 20

// The goals of a run.
const (
	maxGrowth      = 1.2  // of each cost, from the second tenth to the last; the first fills the caches
	diskAllowance  = 1024 // MiB beyond twice the live data, as docs/operate/sizing.md plans
	minRateShare   = 0.95
	maxFailedShare = 0.001
)

// period is what was measured in a part of a run.
type period struct {
	from, to     time.Duration
	cpu          time.Duration   // of all nodes
	times        []time.Duration // of each request
	memory, disk []float64       // samples of the node that takes most, in MiB
}

func mergePeriods(all []period) period {
	m := period{from: all[0].from}
	for _, p := range all {
		m.to, m.cpu, m.times = p.to, m.cpu+p.cpu, append(m.times, p.times...)
		m.memory, m.disk = append(m.memory, p.memory...), append(m.disk, p.disk...)
	}
	return m
}

func (p period) rate() float64 { return float64(len(p.times)) / (p.to - p.from).Seconds() }

func (p period) cpuMillis() float64 {
	return p.cpu.Seconds() * 1000 / float64(max(len(p.times), 1))
}

func (p period) p99Millis() float64 {
	return load.Times(slices.Sorted(slices.Values(p.times))).At(0.99).Seconds() * 1000
}

// cost is a figure that must not grow with age.
type cost struct {
	name, unit string
	decimals   int
	of         func(period) float64
}

var costs = []cost{
	{"CPU for a request", "ms", 2, period.cpuMillis},
	{"p99", "ms", 1, period.p99Millis},
	{"memory", "MiB", 0, func(p period) float64 { return measure.Median(p.memory) }},
	{"disk", "MiB", 0, func(p period) float64 { return measure.Median(p.disk) }},
}

// report is the outcome of a run. It has fewer than ten tenths if the run has ended early.
type report struct {
	rate                     int     // that was asked for
	live                     float64 // MiB
	points, tenths           []period
	failed, wrong, unchecked int
}

// growth returns the cost of the last tenth relative to the second.
func (r *report) growth(c cost) float64 {
	last := len(r.tenths) - 1
	return c.of(r.tenths[last]) / c.of(r.tenths[min(1, last)])
}

func (r *report) print(o measure.Options) {
	header, rates := []string{"Tenth"}, []string{"requests per second"}
	for i, p := range r.tenths {
		header, rates = append(header, fmt.Sprint(i+1)), append(rates, fmt.Sprintf("%.0f", p.rate()))
	}
	rows := [][]string{append(header, "last to second"), append(rates, "")}
	for _, c := range costs {
		row := []string{c.name + ", " + c.unit}
		for _, p := range r.tenths {
			row = append(row, fmt.Sprintf("%.*f", c.decimals, c.of(p)))
		}
		rows = append(rows, append(row, fmt.Sprintf("%.2f", r.growth(c))))
	}
	o.PrintTable(rows)
	all := mergePeriods(r.points)
	fmt.Printf("\nOf %d requests in %.1f minutes, %d failed. %d results were wrong, and %d could not be checked.\n",
		len(all.times), all.to.Minutes(), r.failed, r.wrong, r.unchecked)
	fmt.Printf("With %.0f MiB of live data, a node took at most %.0f MiB of disk and %.0f MiB of memory.\n",
		r.live, slices.Max(all.disk), slices.Max(all.memory))
}

// checkGoals returns an error for each goal that is missed.
func (r *report) checkGoals() (missed error) {
	require := func(met bool, format string, args ...any) {
		if !met {
			missed = errors.Join(missed, fmt.Errorf(format, args...))
		}
	}
	all := mergePeriods(r.points)
	require(r.wrong == 0, "%d results were wrong", r.wrong)
	require(float64(r.failed) <= maxFailedShare*float64(len(all.times)), "%d of %d requests failed", r.failed, len(all.times))
	require(all.rate() >= minRateShare*float64(r.rate), "the rate was %.0f, not %d", all.rate(), r.rate)
	for _, c := range costs {
		require(r.growth(c) <= maxGrowth, "%s grew %.2f times, and the goal is %v", c.name, r.growth(c), maxGrowth)
	}
	peak, bound := slices.Max(all.disk), 2*r.live+diskAllowance
	require(peak <= bound, "a node took %.0f MiB of disk, and the goal is %.0f", peak, bound)
	return missed
}

// saveChart draws the costs over time, one below the other.
func (r *report) saveChart(file string) error {
	var plots [][]*plot.Plot
	for _, c := range costs {
		p := plot.New()
		p.Title.Text = fmt.Sprintf("%s: the last tenth is %.2f times the second", c.name, r.growth(c))
		p.Add(c.line(r.points, color.Gray{Y: 160}, 0.7), c.line(r.tenths, plotutil.Color(2), 2))
		p.Y.Label.Text, p.Y.Min, p.Y.Max = c.unit, 0, 1.1*p.Y.Max
		plots = append(plots, []*plot.Plot{p})
	}
	plots[len(plots)-1][0].X.Label.Text = "minutes (blue: each tenth as a whole)"
	svg := vgsvg.New(18*vg.Centimeter, 20*vg.Centimeter)
	page := draw.New(svg)
	page.SetColor(color.White)
	page.Fill(page.Rectangle.Path())
	const pad = 3 * vg.Millimeter
	tiles := draw.Tiles{Rows: len(plots), Cols: 1, PadY: pad, PadTop: pad, PadBottom: pad, PadLeft: pad, PadRight: pad}
	for i, row := range plot.Align(plots, tiles, page) {
		plots[i][0].Draw(row[0])
	}
	var text bytes.Buffer
	if _, err := svg.WriteTo(&text); err != nil {
		return err
	}
	return os.WriteFile(file, text.Bytes(), 0o644)
}

// line returns the cost as a line with a step for each period.
func (c cost) line(periods []period, ink color.Color, width vg.Length) *plotter.Line {
	line := &plotter.Line{LineStyle: draw.LineStyle{Color: ink, Width: width}}
	for _, p := range periods {
		y := c.of(p)
		line.XYs = append(line.XYs, plotter.XY{X: p.from.Minutes(), Y: y}, plotter.XY{X: p.to.Minutes(), Y: y})
	}
	return line
}
