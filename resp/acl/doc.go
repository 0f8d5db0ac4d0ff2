// Package acl is the access control model of Redis 7.0: users, the rules that change them, and the
// checks of a password and of a command.
//
// A [User] has passwords and one or more selectors. A selector allows some commands on some keys
// and channels, and a command may run if one selector allows all of it. [Users] is a table of
// users, which always has the user "default". Both are immutable, so connections read them without
// a lock, and a change that fails leaves nothing behind. A [Parser] applies rules, from ACL SETUSER
// or from the lines of a file.
//
// A selector keeps its command rules, not the set of commands that they allow. "+@read" therefore
// covers the reads that a later release adds, and a node passes on rules about commands that it
// does not know. Only parsing and describing need the node's [Catalog] of commands.
//
// The other parts of the feature are below this package:
//
//	users     stores the cluster's users, in a register that Paxos replicates (ring/paxos/register)
//	userfile  applies requirepass, and an ACL file or the user lines of a configuration
//	login     authenticates a connection, and delays failed logins
//	aclcmd    the command ACL
//
// Its hooks elsewhere are:
//
//	resp/dispatch/permission.go  checks each command
//	resp/session.go              AUTH and HELLO
//	cmd/internal/node/peers.go   learns the users from a peer, before the node serves clients
//
// The package must never keep a password, only its SHA-256 hash, and never put either into an
// error. It does no I/O, and a check does not allocate.
package acl
