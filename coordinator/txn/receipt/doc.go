// Package receipt makes a delegated request run exactly once, even if its delegate fails. It is for the commits that
// have a commit record. Those that fit into one copy carry their receipts in that, and package commitpoint settles them.
//
// The origin of a request names its holders, which are a few members other than the delegate. If the request writes, the
// delegate attaches a receipt to the commit record: the request's ID and its outcome. The delegate sends that
// record only to the holders, and stores a copy itself only after one of them has.
//
// An origin that gets no answer asks all holders:
//
//   - A holder that has stored the record completes the commit, and answers with the outcome.
//   - A holder that has not refuses the record from then on. If all holders answer so, the request can never commit, and
//     the origin runs it again.
//   - A holder that cannot tell says so, and the origin asks again.
//
// A holder keeps receipts in memory, in a [Table]. So a request names a holder's process and not only its node: after a
// restart the node refuses the record, and cannot tell. Safety rests on no clock. A wrong time can only cause a refusal.
//
// The package must never do I/O, block, or read a clock.
package receipt
