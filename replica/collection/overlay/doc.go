// Package overlay keeps uncommitted changes to sorted rows, and shows them merged with the stored rows underneath.
//
// A lane's batch and a transaction both read their own writes through an overlay. So the cost of a read must not
// grow with the number of changes before it:
//
//   - The changes are a sorted list, cut into blocks. To add or find a change is a binary search.
//   - A walk that passes a run of deleted rows records the range as empty, and later walks skip the range. Otherwise
//     a loop that pops the last row again and again would pass all earlier deletions each time.
//   - Each block counts how many rows it adds. With the ranks of the stored rows, these counts give the rank of a
//     row in the merged view, and the row at a rank.
//
// The stored rows must not change while an overlay is in use. The package does no I/O of its own, and knows nothing of
// what rows mean.
package overlay
