// Package dblock is the readers-writer lock of each database in a site. Commands hold a [Share] of the databases
// that they use, at their client's node alone, which costs no message. A flush holds a [Lock], at all members that answer.
// docs/design/flush.md has the rules.
//
//	set.go      a set of databases
//	share.go    the shared lock of one client
//	table.go    the exclusive locks that a member has granted; store.go keeps them across a restart
//	message.go  what the holder of a lock asks of the members
//	lock.go     the holder's side: acquiring, preparing and releasing
//	recover.go  takes over a lock whose lease has expired
//
// A member must never drop a prepared lock because time has passed: its flush may have committed.
package dblock
