// Package users keeps the cluster's table of users (resp/acl) in a replicated register, and gives
// the RESP server this node's copy of it. Beside the table, the register holds the history of the
// files and passwords that were applied to it, which only package userfile reads.
//
// An empty register means that the users have never been changed. Until they are, a node goes by
// its initial table.
//
// A node must never serve the cluster's data under users that it has not learnt from the cluster
// (invariant: revocations last).
package users
