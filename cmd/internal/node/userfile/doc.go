// Package userfile connects the users that a node's files define, in an ACL file or as user lines
// of its configuration, with the cluster's table of users.
//
// The cluster wins. The file is in force on this node while the cluster's users have never been
// changed, and seeds them once. After that only an operator applies it: ACL LOAD replaces all
// users, and SIGHUP applies the lines that have changed since the node last read them. SIGHUP needs
// no login, so it is also the way back in after a lock-out.
//
// A start, or a SIGHUP with an unchanged line, must never bring back a deleted user or a revoked
// right. No password may appear in an error, the log or a saved file.
package userfile
