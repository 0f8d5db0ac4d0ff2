// Package damage tracks the rows of a replica that are corrupt on disk: their checksum does not
// match, or they hold no valid cell.
//
// A damaged row must never be treated as an absent one, because a write could then mint a dot a
// second time, or replace versions that it has not seen. So reads and writes of the row fail, and
// other owners serve them, until the row is repaired from those owners. The one exception is a lost
// cell, which no other owner holds: a write replaces it.
//
// The package only keeps the list. Package replica repairs the rows.
package damage
