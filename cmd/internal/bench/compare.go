package main

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"text/tabwriter"
	"time"
)

// After a measurement the servers finish their background work, so that the next system has the
// machine to itself. Servers count as idle when they use less than restShare of a core.
const (
	restStep  = 200 * time.Millisecond
	restShare = 0.2
	restLimit = 5 * time.Second
)

// compare loads the systems one after another, in rounds, and prints the tables. Round 0 warms
// the caches and is not counted.
func compare(ctx context.Context, o options) error {
	systems, stop, err := startAll(ctx, o)
	defer stop()
	if err != nil {
		return err
	}
	idle := idleShareOf(systems)
	began, r := time.Now(), results{}
	for round := range o.rounds + 1 {
		for _, l := range loads {
			for _, s := range systems {
				if err := ctx.Err(); err != nil {
					return err
				}
				sample, err := s.sample(ctx, l, time.Duration(o.seconds*float64(time.Second)))
				if err != nil {
					return fmt.Errorf("%s, %v: %w", s.name, l, err)
				}
				if round > 0 {
					r.add(s.name, l, sample)
				}
			}
		}
		fmt.Fprintf(os.Stderr, "round %d of %d done after %v\n", round, o.rounds, time.Since(began).Round(time.Second))
	}
	fmt.Printf("%s, on %s, with %s; %d rounds, %v s for each measurement:\n\n```\nbin/bench %s\n```\n\n",
		time.Now().UTC().Format(time.DateOnly), machine(), versions(o, systems), o.rounds, o.seconds, strings.Join(os.Args[1:], " "))
	r.print(os.Stdout, systems, o.markdown)
	fmt.Printf("\nAll systems at rest took %.0f%% of the machine.\n", 100*idle)
	return nil
}

// idleShareOf returns what share of the machine the systems take while there is no load.
func idleShareOf(systems []system) float64 {
	used := func() (sum time.Duration) {
		for _, s := range systems {
			sum += s.cpuTime()
		}
		return sum
	}
	time.Sleep(idleFor) // let the background work of filling finish
	before := used()
	time.Sleep(idleFor)
	return (used() - before).Seconds() / idleFor.Seconds() / float64(runtime.NumCPU())
}

// sample measures a system once.
func (s system) sample(ctx context.Context, l load, length time.Duration) (sample, error) {
	before := s.cpuTime()
	a, err := s.measure(ctx, l, length)
	if err != nil {
		return sample{}, err
	}
	if a.Failed > 0 {
		fmt.Fprintf(os.Stderr, "%s, %v: %d requests failed: %s\n", s.name, l, a.Failed, a.Error)
	}
	_ = waitForIdle(ctx, restLimit, s.cpuTime, restShare, restStep) // after restLimit, go on anyway
	return newSample(l, a, s.cpuTime()-before), nil
}

// cpuTime returns the processor time of all the system's processes.
func (s system) cpuTime() (sum time.Duration) {
	for _, p := range s.processes {
		sum += cpuTimeWithChildren(p.Process.Pid)
	}
	return sum
}

// cpuTimeWithChildren returns the processor time of a process and of those that it started.
func cpuTimeWithChildren(pid int) time.Duration {
	sum := cpuTime(pid)
	lists, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/children", pid))
	for _, list := range lists {
		children, _ := os.ReadFile(list)
		for child := range strings.FieldsSeq(string(children)) {
			if n, err := strconv.Atoi(child); err == nil {
				sum += cpuTimeWithChildren(n)
			}
		}
	}
	return sum
}

// machine describes the processor and the memory.
func machine() string {
	info, _ := os.ReadFile("/proc/cpuinfo")
	model := "processor"
	for line := range strings.Lines(string(info)) {
		if name, value, _ := strings.Cut(line, ":"); strings.TrimSpace(name) == "model name" {
			model = strings.TrimSpace(value)
			break
		}
	}
	var memory syscall.Sysinfo_t
	_ = syscall.Sysinfo(&memory)
	return fmt.Sprintf("%d cores (%s) with %.0f GB of memory", runtime.NumCPU(), model, float64(memory.Totalram)*float64(memory.Unit)/(1<<30))
}

// median returns the median; of an even number of values, the upper one.
func median(all []float64) float64 {
	if len(all) == 0 {
		return 0
	}
	sorted := slices.Sorted(slices.Values(all))
	return sorted[len(sorted)/2]
}

// loads are what is measured, in the order of the tables.
var loads = []load{{"SET", 1}, {"GET", 1}, {"INCR", 1}, {"SET", 16}, {"GET", 16}, {"INCR", 16}}

// sample is what one measurement shows.
type sample struct {
	rate           float64 // successful requests per second
	p50, p99, p999 float64 // latency of a pipeline, in milliseconds
	servers        float64 // CPU time of all servers per request, in microseconds
	clients        float64 // percentage of the machine that the clients took
	failed         int     // requests
}

func newSample(l load, a loadResult, servers time.Duration) sample {
	slices.Sort(a.Times)
	milliseconds := func(q float64) float64 { return a.Times.at(q).Seconds() * 1000 }
	done := len(a.Times)*l.pipeline - a.Failed
	return sample{
		rate:    float64(done) / a.Took.Seconds(),
		p50:     milliseconds(0.5),
		p99:     milliseconds(0.99),
		p999:    milliseconds(0.999),
		servers: servers.Seconds() * 1e6 / float64(max(done, 1)),
		clients: 100 * a.Used.Seconds() / a.Took.Seconds() / float64(runtime.NumCPU()),
		failed:  a.Failed,
	}
}

// results holds one sample per round for every system and load.
type results map[string]map[load][]sample

func (r results) add(system string, l load, s sample) {
	if r[system] == nil {
		r[system] = map[load][]sample{}
	}
	r[system][l] = append(r[system][l], s)
}

// ratio is the median over the rounds of a system's rate to that of the reference.
func (r results) ratio(system string, l load) float64 {
	var ratios []float64
	for round, s := range r[system][l] {
		ratios = append(ratios, s.rate/r[referenceName][l][round].rate)
	}
	return median(ratios)
}

// columns are the medians in each table.
var columns = []struct {
	title, format string
	of            func(sample) float64
}{
	{"requests/s", "%.0f", func(s sample) float64 { return s.rate }},
	{"p50", "%.2f ms", func(s sample) float64 { return s.p50 }},
	{"p99", "%.2f ms", func(s sample) float64 { return s.p99 }},
	{"p99.9", "%.2f ms", func(s sample) float64 { return s.p999 }},
	{"server CPU", "%.1f µs", func(s sample) float64 { return s.servers }},
	{"load CPU", "%.0f%%", func(s sample) float64 { return s.clients }},
}

// row is a system's line in the table of a load.
func (r results) row(system string, l load) []string {
	row := []string{system}
	for _, c := range columns {
		var all []float64
		for _, s := range r[system][l] {
			all = append(all, c.of(s))
		}
		row = append(row, fmt.Sprintf(c.format, median(all)))
	}
	return slices.Insert(row, 2, fmt.Sprintf("%.2f", r.ratio(system, l)))
}

func (r results) print(w io.Writer, systems []system, markdown bool) {
	header := []string{""}
	for _, c := range columns {
		header = append(header, c.title)
	}
	header = slices.Insert(header, 2, "ratio")
	for _, l := range loads {
		rows := [][]string{header}
		for _, s := range systems {
			rows = append(rows, r.row(s.name, l))
		}
		fmt.Fprintf(w, "### %v\n\n", l)
		printTable(w, rows, markdown)
		fmt.Fprintln(w)
	}
	fmt.Fprintf(w, "Requests that failed: %s.\n", r.failures(systems))
}

// failures says which systems have refused requests.
func (r results) failures(systems []system) string {
	var list []string
	for _, s := range systems {
		failed := 0
		for _, samples := range r[s.name] {
			for _, one := range samples {
				failed += one.failed
			}
		}
		if failed > 0 {
			list = append(list, fmt.Sprintf("%d of %s", failed, s.name))
		}
	}
	if list == nil {
		return "none"
	}
	return strings.Join(list, ", ")
}

func printTable(w io.Writer, rows [][]string, markdown bool) {
	if !markdown {
		t := tabwriter.NewWriter(w, 0, 4, 2, ' ', 0)
		for _, row := range rows {
			fmt.Fprintln(t, strings.Join(row, "\t"))
		}
		t.Flush()
		return
	}
	for i, row := range rows {
		fmt.Fprintf(w, "| %s |\n", strings.Join(row, " | "))
		if i == 0 {
			fmt.Fprintln(w, "|"+strings.Repeat(" --- |", len(row)))
		}
	}
}
