// Package ringchart computes the picture of the ring, as the coordinates and paths of an SVG.
//
// A full turn is all hash slots. Each concentric track is one replica: the outer one the slot
// leader, the others the rest of the preference list, and the innermost the pending owner of slots
// that move. So a line from the centre crosses the owners of one slot.
//
// The slots are sorted by their owners rather than by number. In numeric order, neighbouring
// partitions have unrelated owners, and the picture would be noise that no label can explain.
// Sorted, each node has one sector, next to the other nodes of its zone.
//
// The package is pure. The size of its result must never grow with the number of partitions.
package ringchart
