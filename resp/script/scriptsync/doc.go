// Package scriptsync persists the script store (Lua scripts and function libraries) and replicates
// it to all nodes. The pure package resp/script/scriptstore merges items, last writer wins.
//
// The node that makes a change pushes it to all members at once. Nodes also pull from each other:
// when they connect, so that a node that was away is current before it serves clients, and
// periodically, in case a push was lost.
//
// An item must never be visible before it is on disk.
package scriptsync
