package cluster

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"strconv"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/peterbourgon/ff/v3/ffcli"

	"github.com/dynaring/dynaring/cmd/internal/cli/connect"
	"github.com/dynaring/dynaring/cmd/internal/node/status/report"
)

func (a commands) historyCommand() *ffcli.Command {
	c, node := nodeCommand("history", "[-a HOST:PORT]", "Show the membership history.")
	c.Exec = withTarget(node, func(ctx context.Context, t connect.Target) error {
		client := t.Client(adminTimeout)
		defer client.Close()
		ctx, cancel := context.WithTimeout(ctx, adminTimeout)
		defer cancel()
		reply, err := client.Do(ctx, "DCLUSTER", "HISTORY").Result()
		if err != nil {
			return t.Explain(err)
		}
		return printHistory(a.Stdout, terminalWidth(a.Stdout), reply)
	})
	return c
}

// printHistory prints the reply of DCLUSTER HISTORY for a terminal of some width. Width 0 is a pipe or
// a file, where programs rely on one line with all fields for each event.
func printHistory(w io.Writer, width int, reply any) error {
	events, err := report.ParseRecords(reply)
	if err != nil {
		return err
	}
	if width == 0 {
		formatTimes(events, "2006-01-02T15:04:05.000Z")
		return table(w, events)
	}
	formatTimes(events, time.DateTime)
	var rows strings.Builder
	tw := tabwriter.NewWriter(&rows, 0, 2, 2, ' ', 0)
	fmt.Fprintln(tw, "TIME (UTC)\tKIND\tNAME\tISSUER\tDETAIL")
	longestWord := 0
	for _, e := range events {
		detail := describeDetail(e)
		for word := range strings.FieldsSeq(detail) {
			longestWord = max(longestWord, len(word))
		}
		fmt.Fprintf(tw, "%s\t%s\t%s\t%s\t%s\n", e.Text("time"), e.Text("kind"), cmp.Or(e.Text("name"), "-"), cmp.Or(e.Text("issuer"), "-"), detail)
	}
	tw.Flush()
	margin := indent // if long names leave the details no column of their own
	if column := strings.Index(rows.String(), "DETAIL"); column+longestWord <= width {
		margin = strings.Repeat(" ", column)
	}
	for row := range strings.Lines(rows.String()) {
		fmt.Fprintln(w, wrapText(strings.TrimSpace(row), margin, width))
	}
	return nil
}

func formatTimes(events []report.Record, layout string) {
	for _, event := range events {
		for i, p := range event {
			if ms, err := strconv.ParseInt(report.Text(p.Value), 10, 64); p.Key == "time" && err == nil {
				event[i].Value = time.UnixMilli(ms).UTC().Format(layout)
			}
		}
	}
}

// describeDetail returns an event's detail for a terminal. It counts the slots of a ready event, which may have
// hundreds of ranges, and lets other lists break.
func describeDetail(e report.Record) string {
	kind, detail := e.Text("kind"), e.Text("detail")
	if kind == "replace" && detail == "by="+e.Text("name") {
		return "cancelled"
	}
	ranges, hasSlots := strings.CutPrefix(detail, "slots=")
	if kind != "ready" || !hasSlots {
		return strings.ReplaceAll(detail, ",", ", ")
	}
	slots := 0
	for r := range strings.SplitSeq(ranges, ",") {
		first, last, _ := strings.Cut(r, "-")
		lo, _ := strconv.Atoi(first)
		hi, _ := strconv.Atoi(cmp.Or(last, first))
		slots += hi - lo + 1
	}
	return "slots=" + strconv.Itoa(slots)
}
