// Package operations has the console's pages about what the cluster has done: its slow commands,
// its backups, and the history of its members. Each shows the reply of one DCLUSTER subcommand.
//
// It must never keep a reply for another user: slow commands hold keys and values.
package operations
