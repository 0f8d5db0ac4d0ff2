// Package backup makes a cluster back itself up, on a schedule and for BGSAVE. Package policy
// decides; this package does the I/O:
//
//	settings.go   the destination, the schedule, and how many backups to keep
//	scheduler.go  begins a backup when it is this member's turn, and records the result
//	exchange.go   the members' reports to each other
//	store.go      writes, verifies and prunes files
//	dump.go       the dump.rdb that SAVE and BGSAVE write, or leave stale
//	check.go      checks that the destination works
//	status.go     what clients and operators see
//
// It must never take a destination from a client or a peer, never remove a file that this cluster
// did not write, never prune before a newer backup of the same kind was read back, and never delete
// because a read has failed. A destination that fails must never stop the node.
package backup
