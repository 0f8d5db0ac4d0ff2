// Package zset is the order of a sorted set: scores, members, ranges of members, and the positions by
// which a large set's order rows sort. It knows nothing of cells. There, a member is a field whose value
// is its score.
//
// Positions are stored, so they must never change, and must sort bytewise as their members do.
package zset
