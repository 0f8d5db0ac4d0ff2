// Package outlier is outlier detection. It ejects a node that fails in part, so that the others treat it as they
// would treat a dead one.
//
// The members of a site send each other a health check in every round. A member whose answers are late, while those of
// the others are quick, is told so. Each node then judges only itself, so all agree on the verdict: it is ejected if most
// members accuse it, if it cannot connect out, or if it lacks its disk or its CPU. An ejected node gives up its slots, and returns
// after a probation without trouble, so a node that flaps stays out.
//
// Nobody is ejected unless the rest of the site is well. So overload, which slows all nodes, is still waited for. So is a
// node that its own work saturates.
//
//	verdict.go   the rules, without I/O
//	self.go      what a node sees of its own disk and CPU
//	message.go   the health check
//	detector.go  the rounds
//
// The package must never wait for the disk, change who owns a slot, or keep a request from being sent.
package outlier
