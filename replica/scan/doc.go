// Package scan reads ranges of a replica's rows: lists of keys for SCAN, pages of cells for merging and
// for hinted handoff, key counts for DBSIZE, listings of Merkle leaves for anti-entropy, and raw rows and fields
// for bulk transfers.
//
// Every page is bounded in bytes and in rows visited. A page shows one moment of the store; the next
// page may show a later one. A scan must never pass off a damaged cell as an absent one: it fails,
// so that another owner is asked. The package never writes.
package scan
