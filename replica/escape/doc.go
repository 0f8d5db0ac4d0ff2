// Package escape tells tombstone collection which keys may have a copy at a member that does not own
// them: a hint, a stray or a commit record. Such a key has escaped, and all members have to confirm its
// tombstone. The owners alone confirm all others (invariant: no resurrection).
//
// Every copy that matters has passed between an owner and another node. So each owner adds the keys of
// such messages to its [Tracker], and forgets them only when audits of all members find no copy. A member
// that misses an audit is charged with all that it may have got, until it answers one or is removed.
// Package antientropy/tombstone watches the messages and runs the audits.
//
// A Tracker may take a key for escaped that is not. It must never err the other way: model_test.go
// checks that. It lives in memory, and is saved only at a clean stop, so after a crash all slots have escaped.
package escape
