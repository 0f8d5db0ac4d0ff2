// Package dispatch is the contract between the server and the packages that implement its commands
// (handlers, script, migrate, aclcmd, admin). Each lists its commands as rows of type [Command],
// from which the server builds one [Table]. A row's [Handler] is given a [Caller], and returns its
// reply as a Go value. [Backend], [Cluster], [ChangeFeed] and [UserTable] are what handlers and the
// server need from the rest of the node. Each command must pass [Caller.Authorize] first.
//
// A handler never writes to the client: it is the server that decides when a reply is sent, and a
// transaction may drop a reply and run the command again.
package dispatch
