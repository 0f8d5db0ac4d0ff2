// Package hint keeps the accounts of a replica's hints: the cells that it keeps for other nodes.
//
// The hints themselves are rows like any other, and written by the lanes. An [Owner] is the account of one node
// that hints are kept for. A lane calls [Owner.Reserve] before the store gets a hint, and [Owner.CountChange] and
// [Owner.Release] after that. So a reader need not look for hints in slots where the owner [Owner.Has] none.
//
// The hints for one owner are bounded. Beyond the bound [Accounts.Admit] refuses them, and the owner is marked
// full: it has to be compared in full. The marks are stored by [Accounts.Save] (marks.go).
//
// The package must never count fewer hints than a reader can find, or forget a mark that was stored. It does not
// decide who keeps hints for whom, nor when they are delivered.
package hint
