// Package script runs Lua scripts and functions: EVAL, EVALSHA, FCALL, SCRIPT and FUNCTION. The
// language is in package lua; this package binds it to commands and transactions.
//
// A script is one transaction. Its commands see its own writes, and all writes commit together when
// it ends. After a conflict the script runs again, so an effect that cannot be rolled back, such as
// PUBLISH, never leaves the node before the commit.
// The calls run over this node's replica, or the script runs at its slot's leader (ship.go). Short scripts share a
// commit (transact.go). The leader of a hot slot also commits them (delegate.go).
//
// Package scriptstore holds the scripts and function libraries of the cluster, and package scriptsync
// stores and replicates them. Package untagged finds the queues that lack a hash tag. The hooks elsewhere are resp/scripts.go, which gathers the scripts of a
// pipeline, and resp/transaction.go, which runs their commands.
package script
