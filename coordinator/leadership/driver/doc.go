// Package driver runs a [leadership.Machine] in a node: it turns what happens into events, and carries out the actions.
//
//	node.go         steps the machine
//	lead.go         what commands call: Lead for updates, and Order for reads and blind writes
//	usual_slots.go  claims many slots at once
//	lease.go        asks for promises, and keeps those of this node
//	verify.go       asks whether an epoch is revoked
//	gate.go         lets them into the slots that this node leads, without a lock
//	call.go         sends and serves the messages
//	watch.go        follows the ring and the failure detector
//	newcomer.go     keeps a node that has just joined out of commits, until the members know it
//
// The package has all timers of leadership. No timer may decide who leads, and only --lease-reads rests on one.
package driver
