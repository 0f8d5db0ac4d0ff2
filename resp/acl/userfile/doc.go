// Package userfile connects a node's settings with the cluster's table of users: its requirepass, and
// the users that an ACL file or the user lines of its configuration define. "File" stands for both.
//
// The file is in force on this node while the cluster's users have never been changed, and seeds
// them. After that ACL LOAD applies it, and a file or a requirepass counts only when it changes.
// The rules run inside the Paxos change. So the table and its history change at once, and of several
// nodes with the same new setting only one applies it.
//
//	source.go       reads a file
//	history.go      what the cluster remembers of files, and what a node remembers of its own
//	rule.go         whether a start applies a file, and what is left for the operator; pure
//	apply.go        follows that rule
//	loader.go       SIGHUP, ACL LOAD and ACL SAVE
//	password.go     what requirepass does to the default user; pure
//	requirepass.go  follows that rule, and serves CONFIG SET requirepass
//	member_key.go   how a password guards the peer port where there is no cluster secret
//
// Each node has its own copy of these settings, and an old one would bring back revoked passwords. So
// neither an unchanged setting nor one on a new disk may undo a change, and a node whose edited file
// is not applied must stop. No password may appear in an error, the log or a saved file.
package userfile
