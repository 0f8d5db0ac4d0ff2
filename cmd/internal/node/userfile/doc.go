// Package userfile connects the users that a node's files define, in an ACL file or as user lines
// of its configuration, with the cluster's table of users.
//
// The cluster wins. The file is in force on this node while the cluster's users have never been
// changed, and seeds them once. After that only ACL LOAD applies it.
//
// A start or a SIGHUP must never change users that have been seeded or changed: each node has its
// own copy of the file, and an old one would bring back deleted users. No password may appear in an
// error, the log or a saved file.
package userfile
