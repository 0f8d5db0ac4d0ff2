// Package scriptstore is what all nodes of a cluster keep of scripts and of function libraries: their texts, by name,
// and which is the newest of each. It is pure: cmd/internal/node keeps shelves on disk, and brings those of all nodes
// into step.
//
// Each change has a stamp, which is later than those of all changes that its node has seen. The latest wins, on all
// nodes, in whatever order they hear of changes. What is deleted leaves its name and its stamp. So a node that was
// away does not bring it back.
package scriptstore
