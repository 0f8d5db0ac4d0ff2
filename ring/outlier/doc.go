// Package outlier is the members' health checks, and outlier detection. It ejects a node that fails in part, so that
// the others lead its slots.
//
// One message carries all that a node says of itself: whether it is ejected, can store, and is ready for clients, and how
// near it is to max-data. A node has a fixed budget of these.
//
// Ordinary requests are the evidence about its neighbours, and health checks fill the gaps.
// A neighbour whose answers are late, while those of the others are quick, is told so. Each node then judges only
// itself, so all agree on the verdict: it is ejected if most neighbours accuse it, if it cannot connect out, or if it
// lacks its disk or its CPU. It returns after a probation without trouble, so a node that flaps stays out.
//
// The same checks show a node that answers in time, but far more slowly than the others. It stays in service, and is the last
// choice as a leader.
//
// Nobody is ejected unless the rest of the site is well. So overload, which slows all nodes, is still waited for. So is a
// node that its own work saturates.
//
//	verdict.go   the rules, without I/O
//	schedule.go  who is checked when, without I/O
//	self.go      what a node sees of its own disk and CPU
//	message.go   the health check
//	detector.go  the rounds
//
// The package must never wait for the disk, change who owns a slot, or keep a request from being sent.
package outlier
