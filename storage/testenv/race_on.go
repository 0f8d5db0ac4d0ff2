//go:build race

package testenv

// Race says whether the race detector is on. Everything then takes more time and memory, and pools drop
// some of what they are given.
const Race = true

// Slowdown is the factor by which real nodes are slower in this build.
const Slowdown = 3
