// Package clustertime knows what time it is: the one that most members of a cluster agree on. A node whose own clock
// is hours off would take keys for expired that have hours to live, and would give them a wrong end.
//
// It only calculates: others ask the members for their clocks. It must never depend on a clock that was already
// corrected, or members would follow each other instead of their own clocks.
package clustertime
