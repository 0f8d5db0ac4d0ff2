// Package scriptstore is the replicated store of scripts and function libraries: a
// last-writer-wins map (a CRDT) from names to texts. It does no I/O:
// resp/script/scriptsync keeps the stores on disk, and synchronizes those of all nodes.
//
// Each change has a stamp that is later than all stamps its node has seen. The latest stamp
// wins, in whatever order a node receives the changes. A deletion leaves a tombstone, so a node
// that was down does not resurrect the item.
package scriptstore
