// Package explain shows one key as each of its replicas holds it. DEXPLAIN prints the vector clocks
// with the names of nodes. DPEEK also says which versions are siblings and which replicas are
// behind, and returns one page of the value.
//
//	explain.go  the requests between nodes, and DEXPLAIN
//	holding.go  what one node holds of a key: its own copy, and hints
//	peek.go     DPEEK; compare.go compares the holdings
//	page.go     a page of a value, as one node holds it
//
// It must never repair or change what it finds, load a large collection, or send more than a page
// of a value. DEXPLAIN never shows values.
package explain
