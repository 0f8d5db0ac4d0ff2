package metrics

import (
	"cmp"
	"math"
	"strconv"

	"github.com/dynaring/dynaring/cmd/internal/node/status"
)

// value is a number that appears both in INFO and as a metric.
type value struct {
	name  string // dynaring_NAME in INFO, and as a metric
	n     float64
	total bool   // a counter: the metric's name ends in _total
	help  string // for the metric
	other string // the metric's name, if it differs
}

// metric returns the metric's name, without dynaring_.
func (v *value) metric() string {
	name := cmp.Or(v.other, v.name)
	if v.total {
		name += "_total"
	}
	return name
}

// text returns the value as INFO shows it.
func (v *value) text() string { return strconv.FormatFloat(math.Round(v.n*100)/100, 'f', -1, 64) }

// values returns the values of the store, of transactions, of background work, and of leadership.
func (m *Collector) values(s *status.Record) []value {
	cells, mortal := m.Status.Replica.Cells()
	disk, work := m.Status.Store.Metrics(), m.Status.Coordinator.Stats()
	users, _ := m.Status.Users.Users()
	backups := m.Status.Backups.Status()
	_, failures := backups.LastFailure()
	now := func(name string, v float64, help string) value { return value{name: name, n: v, help: help} }
	total := func(name string, v uint64, help string) value {
		return value{name: name, n: float64(v), total: true, help: help}
	}
	return []value{
		now("cells", float64(cells), "Cells that this node holds as its own, tombstones included."),
		now("mortal_cells", float64(mortal), "Cells that are tombstones or have an expiry."),
		now("disk_bytes", float64(disk.DiskBytes), "What the data directory takes on disk, logs included."),
		now("disk_free_bytes", float64(disk.FreeBytes), "What is free on its file system, the node's reserve included."),
		total("store_read_rows", disk.RowsRead, "Rows that were looked up or scanned in the store, past the cache of keys."),
		total("store_read_bytes", disk.BytesRead, "The size of the rows that were read from the store."),
		now("data_bytes", float64(s.Data), "Keys and values on this node, as max-data counts them."),
		now("max_data_bytes", float64(s.MaxData), "The setting max-data; 0: no bound."),
		now("bound_problem", oneIf(s.Bound != ""), "Whether this node cannot hold max-data: cluster status says why."),
		{name: "backpressure_seconds", total: true, n: m.Status.Bound.Monitor.Delayed().Seconds(),
			help: "Time for which clients' writes have waited because of max-data."},
		total("transactions", work.TxnCommits, "Committed scripts, cross-slot transactions, and blocking pops at other slot leaders."),
		total("transaction_runs", work.TxnAttempts, "Attempts of these transactions, retries included."),
		total("panics", m.Panics.Count(), "Panics in clients' commands that were contained. Each is a bug: the log has its stack."),
		total("memory_refusals", uint64(m.RESPStats().MemoryRefusals), "Commands of this node's clients that were refused for needing more than --request-memory."),
		now("users", float64(users.Len()), "Users in force on this node."),
		now("users_version", float64(s.UsersVersion), "Changes to the cluster's users that this node knows."),
		now("backup_age_seconds", backups.Age().Seconds(), "Age of the last backup that the cluster made of itself; -1: there is none."),
		now("backup_failures", float64(failures), "Attempts that have failed since that backup."),
		now("backup_problems", float64(len(backups.Problems())), "Findings of cluster status about backups, such as one that has failed or lost most keys."),
		now("takeover_slots", float64(s.Pending-s.Pulled), "Slots that this node is taking over, and whose data it does not hold yet."),
		now("unstepped", float64(s.Unsynced), "Pairs of a slot and another replica not known to be in sync since its last change."),
		now("strays", float64(s.Strays), "Cells in slots of other nodes."),
		now("stalled_jobs", float64(len(s.Stalls)), "Background jobs that have made no progress for a minute: cluster status says why."),
		now("background_share", s.BackgroundShare, "Share of its maximum rate that background work is granted now."),
		total("exchange_slots", s.Exchange.Compared, "Slots compared with other replicas."),
		total("exchange_differing", s.Exchange.Differed, "Slots found to differ."),
		total("exchange_sent", s.Exchange.Sent, "Keys that other replicas lacked."),
		total("exchange_received", s.Exchange.Received, "Cells that this node lacked."),
		total("exchange_bytes", s.Exchange.Bytes, "Bytes moved for comparing and repairing, both ways."),
		total("scrub_slots", s.Scrub.Slots, "Slots checked."),
		total("scrub_hashes_wrong", s.Scrub.LeavesWrong, "Merkle leaves that did not match their keys."),
		total("scrub_rows_damaged", s.Scrub.RowsDamaged, "Rows that could not be read, as often as the scrub met them."),
		{name: "damaged_found", other: "damaged_rows", total: true, n: float64(s.Damage.Found),
			help: "Rows of keys and hints that were found to be corrupt."},
		total("damaged_mended", s.Damage.Mended, "Damaged rows replaced by what the other replicas hold, or by what was in memory."),
		total("damaged_hints", s.Damage.Hints, "Damaged hints given up: the nodes that they were for run a full comparison."),
		{name: "damaged_now", other: "damaged_rows", n: float64(s.Damage.Now), help: "Damaged rows that wait to be replaced."},
		now("damaged_lost", float64(s.Damage.Lost), "Damaged keys that no other replica holds."),
		total("strays_returned", s.ReturnedStrays.Cells, "Keys given back to the nodes that own their slots."),
		total("collected", s.Tombstones.Collected, "Tombstones and expired keys collected."),
		total("collection_refused", s.Tombstones.Refused, "Tombstones whose collection a member refused."),
		now("collection_waiting", float64(s.Tombstones.Waiting), "Tombstones that every member has confirmed once."),
		total("leader_takeovers", work.Failovers, "How often this node has set out to lead slots in place of an absent node."),
		total("revoked_terms", work.RevokedEpochs, "How often this node has had the members revoke another leader's epoch."),
		total("unordered_commands", work.Unordered, "Reads and writes that ran without their slot leader's order, once for each key."),
		now("relayed_links", float64(len(s.Links.Relays)), "Peers to which this node sends commands through another member."),
		total("joined_pipelines", work.JoinedPipelines, "Pipelines of this node's clients that ran as one transaction, and so took locks."),
		total("locked_reads", work.LockedReads, "Reads of several slots by this node's clients that took locks to see one moment."),
		total("delegated_scripts", work.Delegated, "Scripts, or pipelines of scripts, of this node's clients that ran at the leader of a hot slot."),
	}
}
