package cluster

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/dynaring/dynaring/cmd/internal/node/status/report"
)

// wideCell is the cell width from which a column is moved to the end, so that it does not push
// the other columns out of sight.
const wideCell = 48

// table prints each record as a row. The columns are in the order of the record that has
// the most, but wide ones come last. Columns without any value are left out.
func table(w io.Writer, rows []report.Record) error {
	byLength := slices.Clone(rows)
	slices.SortStableFunc(byLength, func(a, b report.Record) int { return len(b) - len(a) })
	var columns []string
	for _, row := range byLength {
		for _, p := range row {
			filled := func(row report.Record) bool { return row.Text(p.Key) != "" }
			if !slices.Contains(columns, p.Key) && slices.ContainsFunc(rows, filled) {
				columns = append(columns, p.Key)
			}
		}
	}
	wide := func(column string) int {
		if slices.ContainsFunc(rows, func(row report.Record) bool { return len(row.Text(column)) >= wideCell }) {
			return 1
		}
		return 0
	}
	slices.SortStableFunc(columns, func(a, b string) int { return wide(a) - wide(b) })
	tw := tabwriter.NewWriter(w, 0, 2, 2, ' ', 0)
	fmt.Fprintln(tw, strings.ToUpper(strings.Join(columns, "\t")))
	for _, row := range rows {
		cells := make([]string, len(columns))
		for i, column := range columns {
			if cells[i] = row.Text(column); cells[i] == "" {
				cells[i] = "-"
			}
		}
		fmt.Fprintln(tw, strings.Join(cells, "\t"))
	}
	return tw.Flush()
}
