// Package knobs holds the sizes at which a replica changes how it stores and transfers a cell. The
// simulation shrinks them, so that its small keys take the paths of large ones.
//
// They must never become settings, and never include a margin of safety.
package knobs
