// Package knobs holds the sizes at which a node changes how it stores, reads and transfers cells, and a
// switch for each fast path. The simulation shrinks the sizes, so that its small keys take the paths of
// large ones, and turns the fast paths off.
//
// They must never become settings, and never include a margin of safety.
package knobs
