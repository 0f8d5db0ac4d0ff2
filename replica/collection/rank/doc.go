// Package rank is a sparse, in-memory rank index (an order-statistics index) for large lists and
// sorted sets. With it, finding the millionth element takes no walk past all elements before it.
//
// The index is built as a side effect of reads. A reader that has to walk far records a mark, a
// position with its rank, every [Index.MarkSpacing] elements. Marks divide the collection into blocks, and
// each later write adjusts the count of one block. Nothing is stored: the first walk after a start
// is a long one.
//
// For sorted sets, the index also caches the positions of hot blocks (cached.go). So a leaderboard
// is read from memory, however often its scores change.
//
// The index must never give a stale answer: every query and every change names the state of the
// collection by its digest. The package does no I/O, and sees positions only as ordered bytes.
package rank
