// Package inventory detects that another program has deleted, replaced or unmounted files of an open
// data directory. No write reports that: an open file that was unlinked, or hidden by a mount,
// still accepts writes and syncs, and loses them all when the process ends.
//
// It must never change a file, add to the cost of a write, or report a loss that is not certain.
package inventory
