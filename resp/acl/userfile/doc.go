// Package userfile connects the users that a node's files define, in an ACL file or as user lines
// of its configuration, with the cluster's table of users. "File" stands for both.
//
// The file is in force on this node while the cluster's users have never been changed, and seeds
// them. After that ACL LOAD applies it, and so does a start, by the rule in rule.go.
// The rule runs inside the Paxos change. So the table and the history of files change at once, and of
// several nodes with the same new file only one applies it.
//
//	source.go   reads a file
//	history.go  what the cluster remembers of files, and what a node remembers of its own
//	rule.go     whether a start applies a file, and what is left for the operator; pure
//	apply.go    follows that rule
//	loader.go   SIGHUP, ACL LOAD and ACL SAVE
//
// Each node has its own copy of the file, and an old one would bring back deleted users. So a start
// must never apply a file twice, or undo a command; and a changed file that is not applied must
// never go unreported. No password may appear in an error, the log or a saved file.
package userfile
