// Package aclcmd implements the subcommands of ACL: those that change the cluster's users, show
// them, and show what they were denied. Package acl has the rules. ACL LOAD and ACL SAVE (file.go)
// leave the node's files to package userfile.
//
// A change waits for a majority of the members. Like every command without keys, it runs after the
// commit if it is queued in a MULTI: once, however often the transaction is retried, and with no
// slot locked.
//
// The package shows the users as they hold on this node, and changes them as the cluster has them.
// The two differ by a requirepass that the cluster has yet to take, as during an upgrade.
package aclcmd
