// Package explain implements DEXPLAIN: it asks every replica of a key which versions it holds, and
// prints their vector clocks with the names of nodes.
//
// It must never repair or change what it finds, and never send values.
package explain
