// Package hotkeys finds the keys that a node's clients use most, and estimates their rates.
//
// Uses of keys are sampled at random. The share adapts to the load, so that a node takes about a
// thousand samples a second at most, and an idle node samples every use. A sample adds the
// inverse of that share to its key's counter, which decays exponentially. The counters are in a
// set-associative table, where a new key replaces the coldest of its set.
//
// The table's memory must never depend on the number or the length of keys, and a use that is
// not sampled must never cost a lock or a write to shared memory. The package reads no clock: all
// times are arguments, in Unix ms.
package hotkeys
