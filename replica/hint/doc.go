// Package hint does the accounting for hinted handoff: how many hints a replica keeps, for which
// owner and in which slot. A hint is a cell that is kept for an owner that could not be reached.
//
// The hints themselves are ordinary rows, which the lanes write. An [Owner] is the account of one
// node. A lane calls [Owner.Reserve] before the store gets a hint, and [Owner.CountChange] and
// [Owner.Release] afterwards. So readers can skip the slots for which [Owner.Has] is false.
//
// Each owner's hints are bounded. Beyond the limit [Accounts.Admit] refuses them and marks the owner
// as full: anti-entropy then has to compare all of its slots. [Accounts.Save] persists these marks.
//
// The package must never count fewer hints than a reader can find, or forget a saved mark. It does
// not decide who keeps hints for whom, nor when they are handed off: see package antientropy.
package hint
