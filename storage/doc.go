// Package storage keeps a node's rows on disk, in one Pebble database under one data directory:
// the node's own cells and those that it keeps for others, how far its own counters have come
// in each cell and slot, what else is kept of slots, and a few named settings.
//
// It knows rows, batches and what a crash may take away; it never looks into a cell. It
// promises, in this order:
//
//   - nothing is acknowledged that is not stored as the caller asked
//     ([Commit.Wait]), and after the first error of the disk nothing is
//     acknowledged any more;
//   - a batch is whole or absent, and a crash can only take the last of the applied batches,
//     never one out of the middle ([Store.Apply]). Whole tables that are added ([Store.Ingest])
//     are on disk with everything before them;
//   - the actor under which a node mints its dots is never one that may have
//     minted dots which the disk has forgotten ([Store.Actor],
//     [Store.NextIncarnation]).
//
// # What a crash can take
//
// From one replica, of what it has acknowledged:
//
//	always    nothing
//	one       nothing that it coordinated; of what others coordinated, about
//	          the last second (on their coordinators' disks it is safe)
//	interval  about the last second
//
// where "about the last second" is what was applied since [Store.Run] last
// synced. A crash of the process and one of the machine are alike here: the log
// is written to the file system in blocks.
//
// # When a row is damaged
//
// Each row of a cell or a hint has a checksum (checksum.go). Reading a row that does not match
// its checksum gives a [DamagedRowError], and the store goes on. Writing the row again repairs
// it.
//
// # When the disk fails
//
// While the disk is full, the store refuses new batches ([DiskFullError]) but for those that free
// space (space.go), and gives back the room of deleted rows (reclaim.go, vacuum.go). A directory on a disk without
// any room can still be read (toread.go). All this ends by itself when there is space. So does the
// wait for a file where too many are open. Any other failed write or sync, damaged
// data, or a Pebble that cannot go on, ends the store: every call answers [ErrFailed], nothing
// more is written (see guardFS for why it has to be so), and Options.OnFatal is told once, so
// that the node can say why and stop with an exit code. The next start goes on from what a
// power cut at the moment of the failure would have left, under a new incarnation.
//
// The store also ends if another program removes, replaces or unmounts the directory, or deletes
// files in it ([ErrGone]): [Store.Run] compares it with an inventory once a second.
//
// Damaged files are never used. Open answers [ErrDamaged] if it finds some, or if something is
// missing of what a clean stop has left (see seal.go). A read that finds some ends the store.
//
// # What it must never do
//
// End the process, decide what a write means, hold a lock across I/O, or start
// a goroutine outside [Store.Run] (the one that tells OnFatal excepted).
package storage
