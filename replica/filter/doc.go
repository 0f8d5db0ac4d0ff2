// Package filter recognises most rows that a store does not have, without asking the store.
//
// Every write of a new key needs that on every replica, and the store would have to search each of its
// levels. Each slot has a Bloom filter (Bloom, 1970), made in the background from all rows of the slot.
//
// A row that any reader looks for by its name must be in its slot's filter if the store has it: a lane calls
// [Filters.Add] before the store has the row, and [Filters.Invalidate] where its rows turn out to be others than those that
// it has written.
package filter
