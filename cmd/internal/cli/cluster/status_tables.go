package cluster

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/dynaring/dynaring/cmd/internal/node/status/report"
)

// maxNodes is the largest cluster whose nodes are all listed without --verbose: with more, the
// verdict would scroll off a screen of 24 lines.
const maxNodes = 16

// printOverview prints the table of nodes and the last backup. Of a large cluster it lists only
// the nodes that are not simply up.
func (p statusPrinter) printOverview(s report.Status) error {
	nodes := s.Nodes()
	mixed := slices.ContainsFunc(nodes, func(n report.Node) bool {
		return n.Version != "" && n.Version != versionOfSelf(s)
	})
	if len(nodes) > maxNodes && !p.verbose {
		nodes = slices.DeleteFunc(nodes, func(n report.Node) bool { return n.State == "up" && n.Incoming == 0 })
	}
	var rows []report.Record
	for _, n := range nodes {
		rows = append(rows, nodeRow(n, mixed && !p.verbose))
	}
	if err := p.printTable(rows); err != nil {
		return err
	}
	fmt.Fprintln(p.w)
	if unlisted := len(s.Members) - len(nodes); unlisted > 0 {
		fmt.Fprintf(p.w, "Up and not listed: %s; --verbose lists all\n", report.Plural(unlisted, "node"))
	}
	if backup := s.About.Text("backup"); backup != "" {
		p.printWrapped("Last backup: ", backup)
	}
	return nil
}

// versionOfSelf returns the release of the node that answered.
func versionOfSelf(s report.Status) string {
	for _, m := range s.Members {
		if m.Text("name") == s.About.Text("self") {
			return m.Text("version")
		}
	}
	return ""
}

// nodeRow returns a node's row in the overview. Cells are empty unless they say something, so
// that the table drops their columns.
func nodeRow(n report.Node, withVersion bool) report.Record {
	slots := strconv.FormatInt(n.Slots, 10)
	if n.Incoming > 0 {
		slots += fmt.Sprintf(" +%d", n.Incoming)
	}
	var disk, waiting, behind, version string
	if n.DiskFree >= 0 {
		disk = report.FormatBytes(n.DiskFree)
	}
	if n.HintsWaiting > 0 {
		waiting = strconv.FormatInt(n.HintsWaiting, 10)
	}
	if n.Behind > 0 {
		behind = n.Behind.String()
	}
	if withVersion {
		version = n.Version
	}
	return newRow("node", n.Name, "state", n.State, "zone", n.Zone, "address", n.Addr, "slots", slots,
		"data", n.DataUsage(), "disk free", disk, "writes waiting", waiting, "behind by", behind, "version", version)
}

// newRow returns a row from headings and cells, alternating.
func newRow(words ...string) (row report.Record) {
	for pair := range slices.Chunk(words, 2) {
		row = append(row, report.Field{Key: pair[0], Value: pair[1]})
	}
	return row
}

// printTable prints a table after an empty line; nothing if it has no rows.
func (p statusPrinter) printTable(rows []report.Record) error {
	if len(rows) == 0 {
		return nil
	}
	fmt.Fprintln(p.w)
	return table(p.w, rows)
}

// column shows a field of DCLUSTER STATUS under a heading that operators know.
type column struct {
	heading, field string
	format         func(n int64) string // for a number; nil prints it as it is
}

// cell returns the column's text for a record; "" if the value is unknown.
func (c column) cell(r report.Record) string {
	text := r.Text(c.field)
	switch {
	case text == "" || text == report.Unknown:
		return ""
	case c.format != nil:
		return c.format(r.Number(c.field))
	}
	return text
}

func formatAge(ms int64) string {
	return (time.Duration(ms) * time.Millisecond).Round(100 * time.Millisecond).String()
}

func formatTime(unixMilli int64) string {
	if unixMilli == 0 {
		return "never"
	}
	return time.UnixMilli(unixMilli).UTC().Format(time.RFC3339)
}

// clusterFacts are the first lines of the details.
var clusterFacts = []column{
	{"Cluster ID", "cluster", nil}, {"Asked", "self", nil},
	{"Replicas (N)", "n", nil}, {"Read quorum (R)", "r", nil}, {"Write quorum (W)", "w", nil},
	{"Placement", "placement", nil}, {"Partitions", "partitions", nil}, {"Tokens per node", "tokens", nil},
	{"Peer protocol", "protocol", nil}, {"Siblings per read", "versions-read", nil}, {"Eviction", "eviction", nil},
}

// memberTables are the details of the members, in tables narrow enough for a terminal.
var memberTables = [][]column{
	{{"version", "version", nil}, {"protocols", "protocol", nil}, {"weight", "weight", nil},
		{"incarnation", "actor", nil}, {"peer tls", "peer-tls", nil}, {"replaced by", "heir", nil}},
	{{"clients", "addr", nil}, {"cluster view", "cluster-addr", nil}, {"sentinel", "sentinel-addr", nil}},
	{{"tls clients", "tls-addr", nil}, {"tls cluster view", "tls-cluster-addr", nil},
		{"tls sentinel", "tls-sentinel-addr", nil}},
	{{"peers", "peer-addr", nil}, {"gossip", "gossip-addr", nil}, {"http", "http-addr", nil}},
	{{"repair lag", "lag", formatAge}, {"slots to compare", "unstepped", nil},
		{"last full repair", "last-full", formatTime}, {"keys to move", "strays", nil}},
	{{"disk used", "disk-bytes", report.FormatBytes}, {"lost keys", "lost", nil},
		{"tombstones purged", "collected", nil}, {"purge blocked", "held-up", nil}},
}

// hintColumns describe the hints that one member holds for another.
var hintColumns = []column{
	{"holds hints for", "owner", nil}, {"writes", "cells", nil}, {"size", "bytes", report.FormatBytes},
	{"oldest", "age", formatAge}, {"delivered/s", "rate", nil},
}

// printDetails prints what --verbose adds to the overview.
func (p statusPrinter) printDetails(s report.Status) error {
	fmt.Fprintln(p.w)
	facts := tabwriter.NewWriter(p.w, 0, 2, 2, ' ', 0)
	for _, c := range clusterFacts {
		if cell := c.cell(s.About); cell != "" {
			fmt.Fprintf(facts, "%s:\t%s\n", c.heading, cell)
		}
	}
	if err := facts.Flush(); err != nil {
		return err
	}
	var tables [][]report.Record
	for _, columns := range memberTables {
		tables = append(tables, memberRows(s, columns))
	}
	for _, rows := range append(tables, reachabilityRows(s), hintRows(s)) {
		if err := p.printTable(rows); err != nil {
			return err
		}
	}
	return nil
}

// detailRow returns the member m's name and the columns of r, and whether any of them has a value.
func detailRow(m, r report.Record, columns []column) (row report.Record, filled bool) {
	row = newRow("node", m.Text("name"))
	for _, c := range columns {
		cell := c.cell(r)
		row, filled = append(row, report.Field{Key: c.heading, Value: cell}), filled || cell != ""
	}
	return row, filled
}

// memberRows returns a row for each member that has a value in one of the columns.
func memberRows(s report.Status, columns []column) (rows []report.Record) {
	for _, m := range s.Members {
		if row, filled := detailRow(m, m, columns); filled {
			rows = append(rows, row)
		}
	}
	return rows
}

// hintRows returns the hints that each member holds for each owner.
func hintRows(s report.Status) (rows []report.Record) {
	for _, m := range s.Members {
		for _, held := range report.HintsHeld(m) {
			row, _ := detailRow(m, held, hintColumns)
			rows = append(rows, row)
		}
	}
	return rows
}

// reachabilityRows returns, for each member and state, the members that see it in that state. A
// matrix would grow too wide with the cluster.
func reachabilityRows(s report.Status) (rows []report.Record) {
	for _, m := range s.Members {
		observers := map[string][]string{}
		for _, o := range report.Observations(m) {
			observers[o.Describe()] = append(observers[o.Describe()], o.By)
		}
		for _, state := range slices.Sorted(maps.Keys(observers)) {
			rows = append(rows, newRow("node", m.Text("name"), "seen as", state, "by", listNames(observers[state])))
		}
	}
	return rows
}

// maxNames is how many names fit in a cell.
const maxNames = 5

// listNames joins names, and only counts those beyond maxNames.
func listNames(names []string) string {
	if len(names) <= maxNames {
		return strings.Join(names, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(names[:maxNames], ", "), len(names)-maxNames)
}
