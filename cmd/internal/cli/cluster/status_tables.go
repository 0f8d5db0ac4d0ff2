package cluster

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/dynaring/dynaring/cmd/internal/node/status/report"
	"github.com/dynaring/dynaring/storage/bytesize"
)

// maxNodes is the largest cluster whose nodes are all listed without --verbose: with more, the
// verdict would scroll off a screen of 24 lines.
const maxNodes = 16

// printOverview prints the tables of sites and nodes, and the last backup. Of a large cluster it lists only
// the nodes that are not simply up.
func (p statusPrinter) printOverview(s report.Status) error {
	nodes := s.Nodes()
	self, _ := s.Member(s.Self)
	mixed := slices.ContainsFunc(nodes, func(n report.Node) bool { return n.Version != "" && n.Version != self.Version })
	if len(nodes) > maxNodes && !p.verbose {
		nodes = slices.DeleteFunc(nodes, func(n report.Node) bool { return n.State == "up" && n.Incoming == 0 })
	}
	var rows []report.Record
	for _, n := range nodes {
		rows = append(rows, nodeRow(n, mixed && !p.verbose))
	}
	if err := errors.Join(p.printTable(siteRows(s)), p.printTable(rows)); err != nil {
		return err
	}
	fmt.Fprintln(p.w)
	if unlisted := len(s.Members) - len(nodes); unlisted > 0 {
		fmt.Fprintf(p.w, "Up and not listed: %s; --verbose lists all\n", report.Plural(unlisted, "node"))
	}
	if s.Backup != "" {
		p.printWrapped("Last backup: ", s.Backup)
	}
	return nil
}

// siteRows returns the table of sites; none if the cluster has no sites.
func siteRows(s report.Status) (rows []report.Record) {
	for _, site := range s.SiteRows() {
		if site.Own {
			site.Name += " (this)"
		}
		rows = append(rows, newRow("site", site.Name, "state", site.State, "nodes up", site.NodesUp,
			"round trip", site.RoundTrip, "lag", site.Lag, "writes waiting", site.Hints, "home of", site.Homes))
	}
	return rows
}

// nodeRow returns a node's row in the overview. Cells are empty unless they say something, so
// that the table drops their columns.
func nodeRow(n report.Node, withVersion bool) report.Record {
	slots := strconv.FormatInt(n.Slots, 10)
	if n.Incoming > 0 {
		slots += fmt.Sprintf(" +%d", n.Incoming)
	}
	var waiting, behind, version string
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
		"data", n.DataUsage(), "disk free", ifKnown(n.DiskFree, bytesize.Format), "writes waiting", waiting, "behind by", behind, "version", version)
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

// ifKnown formats a number; "" if the member did not report it.
func ifKnown[T int64 | time.Duration](n T, format func(T) string) string {
	if n < 0 {
		return ""
	}
	return format(n)
}

func formatCount(n int64) string { return strconv.FormatInt(n, 10) }

func formatAge(age time.Duration) string { return age.Round(100 * time.Millisecond).String() }

func formatTime(unixMilli int64) string {
	if unixMilli == 0 {
		return "never"
	}
	return time.UnixMilli(unixMilli).UTC().Format(time.RFC3339)
}

// clusterFacts returns the first lines of the details.
func clusterFacts(s report.Status) report.Record {
	var tokens string
	if s.Tokens > 0 {
		tokens = strconv.Itoa(s.Tokens)
	}
	return newRow("Cluster ID", s.Cluster, "Asked", s.Self,
		"Replicas (N)", strconv.Itoa(s.N), "Read quorum (R)", strconv.Itoa(s.R), "Write quorum (W)", strconv.Itoa(s.W),
		"Placement", s.Placement, "Partitions", strconv.Itoa(s.Partitions), "Tokens per node", tokens,
		"Peer protocol", strconv.Itoa(s.Protocol), "Siblings per read", s.VersionsRead, "Eviction", s.Eviction, "Strict prefixes", s.StrictPrefixes)
}

// memberDetails returns a member's row in each of several tables, which are narrow enough for a
// terminal.
func memberDetails(m report.Member) []report.Record {
	var peerTLS string
	if m.PeerTLS {
		peerTLS = "yes"
	}
	return []report.Record{
		newRow("version", m.Version, "protocols", m.Protocols, "weight", strconv.Itoa(m.Weight),
			"directory id", m.Actor, "peer tls", peerTLS, "replaced by", m.Successor),
		newRow("clients", m.Addr, "cluster view", m.ClusterAddr, "sentinel", m.SentinelAddr, "replica", m.ReplicaAddr),
		newRow("tls clients", m.TLSAddr, "tls cluster view", m.TLSClusterAddr, "tls sentinel", m.TLSSentinelAddr, "tls replica", m.TLSReplicaAddr),
		newRow("peers", m.PeerAddr, "gossip", m.GossipAddr, "http", m.HTTPAddr),
		newRow("repair lag", ifKnown(m.Lag, formatAge), "slots to compare", ifKnown(m.Unsynced, formatCount),
			"last full repair", ifKnown(m.LastFull, formatTime), "keys to move", ifKnown(m.Strays, formatCount)),
		newRow("disk used", ifKnown(m.DiskBytes, bytesize.Format), "lost keys", ifKnown(m.Lost, formatCount),
			"tombstones purged", ifKnown(m.Collected, formatCount), "purge blocked", m.HeldUp),
	}
}

// printDetails prints what --verbose adds to the overview.
func (p statusPrinter) printDetails(s report.Status) error {
	fmt.Fprintln(p.w)
	facts := tabwriter.NewWriter(p.w, 0, 2, 2, ' ', 0)
	for _, fact := range clusterFacts(s) {
		if hasValue(fact) {
			fmt.Fprintf(facts, "%s:\t%s\n", fact.Key, fact.Value)
		}
	}
	if err := facts.Flush(); err != nil {
		return err
	}
	for _, rows := range append(memberTables(s), reachabilityRows(s), hintRows(s)) {
		if err := p.printTable(rows); err != nil {
			return err
		}
	}
	return nil
}

func hasValue(cell report.Field) bool { return cell.Value != "" }

// memberTables returns the tables of memberDetails, without the rows that have no value.
func memberTables(s report.Status) [][]report.Record {
	tables := make([][]report.Record, len(memberDetails(report.Member{})))
	for _, m := range s.Members {
		for i, row := range memberDetails(m) {
			if slices.ContainsFunc(row, hasValue) {
				tables[i] = append(tables[i], append(newRow("node", m.Name), row...))
			}
		}
	}
	return tables
}

// hintRows returns the hints that each member holds for each owner.
func hintRows(s report.Status) (rows []report.Record) {
	for _, m := range s.Members {
		for _, h := range m.HintsFor {
			rows = append(rows, newRow("node", m.Name, "holds hints for", h.Owner, "writes", formatCount(h.Cells),
				"size", bytesize.Format(h.Bytes), "oldest", formatAge(h.Age), "delivered/s", fmt.Sprintf("%.1f", h.Rate)))
		}
	}
	return rows
}

// reachabilityRows returns, for each member and state, the members that see it in that state. A
// matrix would grow too wide with the cluster.
func reachabilityRows(s report.Status) (rows []report.Record) {
	for _, m := range s.Members {
		observers := map[string][]string{}
		for _, o := range m.SeenBy {
			observers[o.Describe()] = append(observers[o.Describe()], o.By)
		}
		for _, state := range slices.Sorted(maps.Keys(observers)) {
			rows = append(rows, newRow("node", m.Name, "seen as", state, "by", listNames(observers[state])))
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
