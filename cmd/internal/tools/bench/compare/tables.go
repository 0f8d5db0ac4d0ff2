package compare

import (
	"fmt"
	"io"
	"math"
	"os"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/dustin/go-humanize"

	"github.com/dynaring/dynaring/cmd/internal/tools/bench/load"
	"github.com/dynaring/dynaring/cmd/internal/tools/bench/measure"
	"github.com/dynaring/dynaring/cmd/internal/tools/bench/process"
	"github.com/dynaring/dynaring/cmd/internal/tools/bench/system"
)

// sample is what one turn shows.
type sample struct {
	load load.Load
	load.Result
	servers time.Duration // processor time of the system, with what it did after the turn
	others  time.Duration // processor time of the other systems during the turn
	io      process.IO    // of the system, with what it did after the turn
	counts  system.Counts // likewise
}

// figure is a number that is read from each sample.
type figure struct {
	title    string
	decimals int
	of       func(sample) float64
}

var (
	rate        = figure{"Requests per second", 0, func(s sample) float64 { return s.Rate(s.load) }}
	cpu         = perRequest("Processor time of all nodes for a request, in µs", func(s sample) float64 { return s.servers.Seconds() * 1e6 })
	read        = perRequest("Read from files and sockets by all nodes for a request, in KB", func(s sample) float64 { return float64(s.io.Read) / 1e3 })
	diskRead    = perRequest("Read from the disk by all nodes for a request, in KB", func(s sample) float64 { return float64(s.io.DiskRead) / 1e3 })
	written     = perRequest("Written to files by all nodes for a request, in KB", func(s sample) float64 { return float64(s.io.Written) / 1e3 })
	syncs       = perRequest("Syncs of all nodes' logs for 1,000 requests", func(s sample) float64 { return s.counts.Syncs * 1e3 })
	writes      = perRequest("Writes of all nodes to their peers' sockets for 1,000 requests", func(s sample) float64 { return s.counts.Writes * 1e3 })
	wakeups     = perRequest("Wakeups of all nodes' threads for 1,000 requests", func(s sample) float64 { return s.counts.Wakeups * 1e3 })
	allocations = perRequest("Allocations of all nodes for a request", func(s sample) float64 { return s.counts.Allocations })
	p50         = latency("Median latency", 0.5, 3)
	p99         = latency("p99", 0.99, 2)
	p999        = latency("p99.9", 0.999, 1)
	longest     = latency("Longest latency", 1, 1)
)

// perRequest is a turn's total, divided by the requests that succeeded.
func perRequest(title string, total func(sample) float64) figure {
	return figure{title, 1, func(s sample) float64 { return total(s) / float64(max(s.Sent(s.load)-s.Failed, 1)) }}
}

// latency is a quantile of the time from sending a pipeline until its last reply.
func latency(title string, quantile float64, decimals int) figure {
	return figure{title + ", in ms", decimals, func(s sample) float64 { return s.Times.At(quantile).Seconds() * 1e3 }}
}

// row has the samples of a trial, by system and round.
type row struct {
	name    string
	samples [][]sample
}

// median returns a system's median of a figure.
func (r row) median(f figure, system int) float64 {
	var all []float64
	for _, s := range r.samples[system] {
		all = append(all, f.of(s))
	}
	return measure.Median(all)
}

// ratio returns the median of a system's figure relative to the first system's in the same round.
func (r row) ratio(f figure, system int) float64 { return r.ratioTo(f, system, 0) }

// ratioTo is like ratio, with another system than the first.
func (r row) ratioTo(f figure, system, base int) float64 {
	var all []float64
	for round, s := range r.samples[system] {
		all = append(all, f.of(s)/f.of(r.samples[base][round]))
	}
	return measure.Median(all)
}

func (r row) cells(f figure) []string {
	cells := []string{r.name}
	for i := range r.samples {
		cell := humanize.FormatFloat("#,###."+strings.Repeat("#", f.decimals), r.median(f, i))
		if i > 0 && r.median(f, 0) >= math.Pow10(-f.decimals)/2 { // no ratio to what is printed as 0
			cell += fmt.Sprintf(" (%.2f)", r.ratio(f, i))
		}
		cells = append(cells, cell)
	}
	return cells
}

// results are what a comparison has measured.
type results struct {
	systems []*system.System
	rows    []row
	memory  []string // of each system in the end
}

func (r *results) printTables(w io.Writer, o measure.Options, figures []figure) {
	header := []string{""}
	for _, s := range r.systems {
		header = append(header, s.Name)
	}
	for _, f := range figures {
		table := [][]string{header}
		for _, row := range r.rows {
			table = append(table, row.cells(f))
		}
		fmt.Fprintf(w, "%s (relative to %s):\n\n", f.title, r.systems[0].Name)
		measure.WriteTable(w, table, o.Markdown)
		fmt.Fprintln(w)
	}
}

// print writes the tables, and how they were measured.
func (r *results) print(w io.Writer, o measure.Options, figures []figure) {
	r.printTables(w, o, figures)
	target := "one node"
	if o.Spread {
		target = "all nodes that take writes"
	}
	fmt.Fprintf(w, "Rounds: %d, with turns of %v. Connections: %d, to %s. Failed requests: %s.\n",
		o.Rounds, o.Turn, o.Clients, target, r.describeFailures())
	clients, others := r.sharesOfMachine()
	fmt.Fprintf(w, "During turns the load generator took %.0f%% of the machine, and systems at rest %.0f%%.\n", clients, others)
	fmt.Fprintf(w, "Resident memory of the largest node, in the end and at its peak: %s.\n", strings.Join(r.memory, "; "))
	fmt.Fprintln(w, describeRun(r.systems))
}

// describeMemory names a running system's memory.
func describeMemory(s *system.System) (string, error) {
	now, err := s.Nodes.Largest(process.Memory)
	if err != nil {
		return "", err
	}
	peak, err := s.Nodes.Largest(process.PeakMemory)
	return fmt.Sprintf("%s %d and %d MiB", s.Name, now, peak), err
}

const noFailures = "none"

// describeFailures says which systems have refused requests.
func (r *results) describeFailures() string {
	var list []string
	for i, s := range r.systems {
		failed := 0
		for _, row := range r.rows {
			for _, one := range row.samples[i] {
				failed += one.Failed
			}
		}
		if failed > 0 {
			list = append(list, fmt.Sprintf("%d of %s", failed, s.Name))
		}
	}
	if list == nil {
		return noFailures
	}
	return strings.Join(list, "; ")
}

// sharesOfMachine returns the percentages of the machine that the system under load did not get.
func (r *results) sharesOfMachine() (clients, others float64) {
	var available float64
	for _, row := range r.rows {
		for _, s := range slices.Concat(row.samples...) {
			clients, others = clients+s.Used.Seconds(), others+s.others.Seconds()
			available += s.Took.Seconds() * float64(runtime.NumCPU())
		}
	}
	return 100 * clients / available, 100 * others / available
}

// describeRun names the date, the machine, the programs and the command.
func describeRun(systems []*system.System) string {
	var versions []string
	for _, s := range systems {
		if !slices.Contains(versions, s.Version) {
			versions = append(versions, s.Version)
		}
	}
	return fmt.Sprintf("%s, on %s, with %s: `%s`", time.Now().UTC().Format(time.DateOnly),
		describeMachine(), strings.Join(versions, ", "), strings.Join(os.Args, " "))
}

// describeMachine names the processor and the memory.
func describeMachine() string {
	info, _ := os.ReadFile("/proc/cpuinfo")
	model := "processor"
	for line := range strings.Lines(string(info)) {
		if name, value, _ := strings.Cut(line, ":"); strings.TrimSpace(name) == "model name" {
			model = strings.TrimSpace(value)
			break
		}
	}
	machine := fmt.Sprintf("%d cores (%s)", runtime.NumCPU(), model)
	info, _ = os.ReadFile("/proc/meminfo")
	var kiB float64
	if _, err := fmt.Sscanf(string(info), "MemTotal: %f", &kiB); err != nil {
		return machine
	}
	return fmt.Sprintf("%s with %.0f GB of memory", machine, kiB/(1<<20))
}
