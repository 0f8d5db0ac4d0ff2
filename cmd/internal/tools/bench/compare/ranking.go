package compare

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/dustin/go-humanize"

	"github.com/dynaring/dynaring/cmd/internal/tools/bench/measure"
	"github.com/dynaring/dynaring/cmd/internal/tools/bench/suite"
	"github.com/dynaring/dynaring/cmd/internal/tools/bench/system"
)

// aim is how many times the processor time of Kvrocks a request should take at most.
const aim = 2

// none is in the cells of a system that lacks a request.
const none = "–"

// ranking is what Requests has measured.
type ranking struct {
	systems  []*system.System
	rows     []rankedRow
	failures []error
	began    time.Time
	shortest time.Duration // turn
}

type rankedRow struct {
	row
	request suite.Row
}

// add adds a row, and notes its failures.
func (r *ranking) add(request suite.Row, row row) {
	r.rows = append(r.rows, rankedRow{row, request})
	for i, samples := range row.samples {
		failed, example := 0, ""
		for _, s := range samples {
			failed, example = failed+s.Failed, cmp.Or(example, s.Error)
		}
		if failed > 0 {
			r.failures = append(r.failures, fmt.Errorf("%s has failed %d requests of %s: %s", r.systems[i].Name, failed, row.name, example))
		}
	}
}

// timesKvrocks returns a system's processor time for a row relative to that of Kvrocks; 0: either lacks the row.
func (r *ranking) timesKvrocks(row rankedRow, column int) float64 {
	kvrocks := slices.IndexFunc(r.systems, func(s *system.System) bool { return s.Name == system.Kvrocks().Name })
	if kvrocks < 0 || row.samples[kvrocks] == nil || row.samples[column] == nil {
		return 0
	}
	return row.ratioTo(cpu, column, kvrocks)
}

// header names the cells of a row.
func (r *ranking) header(kind string) []string {
	cells := []string{kind, "× Kvrocks"}
	for _, unit := range []string{"µs: ", "per second: "} {
		for _, s := range r.systems {
			cells, unit = append(cells, unit+s.Name), ""
		}
	}
	return cells
}

func (r *ranking) cells(row rankedRow, markdown bool) []string {
	cells := []string{row.name, none}
	if row.request.HasStandIn() {
		cells[0] += " †"
	}
	if ratio := r.timesKvrocks(row, 0); ratio > aim && markdown {
		cells[1] = fmt.Sprintf("**%.2f**", ratio)
	} else if ratio > 0 {
		cells[1] = fmt.Sprintf("%.2f", ratio)
	}
	for _, f := range []figure{cpu, rate} {
		for i, samples := range row.samples {
			cells = append(cells, formatMedian(row.median(f, i), samples != nil))
		}
	}
	return cells
}

func formatMedian(n float64, measured bool) string {
	switch {
	case !measured:
		return none
	case n < 10:
		return fmt.Sprintf("%.1f", n)
	}
	return humanize.FormatFloat("#,###.", n)
}

// summarize says how one system compares with Kvrocks; empty: no row has both.
func (r *ranking) summarize(column int) string {
	ratios := map[bool][]float64{} // of reads, and of writes
	above := 0
	for _, row := range r.rows {
		ratio := r.timesKvrocks(row, column)
		if ratio > 0 {
			ratios[row.request.ReadOnly] = append(ratios[row.request.ReadOnly], ratio)
		}
		if ratio > aim {
			above++
		}
	}
	var medians []string
	if reads := ratios[true]; reads != nil {
		medians = append(medians, fmt.Sprintf("%.2f for %d reads", measure.Median(reads), len(reads)))
	}
	if writes := ratios[false]; writes != nil {
		medians = append(medians, fmt.Sprintf("%.2f for %d writes", measure.Median(writes), len(writes)))
	}
	if medians == nil {
		return ""
	}
	return fmt.Sprintf("- **%s:** %d of %d rows take over %d times the CPU of Kvrocks. The median ratio is %s.\n",
		r.systems[column].Name, above, len(ratios[true])+len(ratios[false]), aim, strings.Join(medians, ", and "))
}

// print writes a summary, a table of the reads and one of the writes with the worst rows first, and how they were measured.
func (r *ranking) print(w io.Writer, o measure.Options) {
	for i, s := range r.systems {
		if s.Program != "" {
			fmt.Fprint(w, r.summarize(i))
		}
	}
	slices.SortStableFunc(r.rows, func(a, b rankedRow) int { return cmp.Compare(r.timesKvrocks(b, 0), r.timesKvrocks(a, 0)) })
	for _, kind := range []string{"Read", "Write"} {
		table := [][]string{r.header(kind)}
		for _, row := range r.rows {
			if row.request.ReadOnly == (kind == "Read") {
				table = append(table, r.cells(row, o.Markdown))
			}
		}
		if len(table) > 1 {
			fmt.Fprintln(w)
			measure.WriteTable(w, table, o.Markdown)
		}
	}
	fmt.Fprintf(w, "\nRounds: %d, with turns of at least %v, in %v. Failures: %d.\n%s\n",
		o.Rounds, r.shortest, time.Since(r.began).Round(time.Second), len(r.failures), describeRun(r.systems))
}
