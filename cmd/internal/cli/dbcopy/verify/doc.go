// Package verify compares the two ends of a copy: the types, values and expiries of all keys, in
// both directions, and the function libraries. Values are compared by loader.Digest, so their
// encodings do not matter, and a large one is read in pages.
//
// Clients may write meanwhile. A key that differs is therefore only a suspect, which is compared
// again: [Comparison.CompareAll] reads everything, and [Comparison.Recheck] only the suspects.
//
// The package must never write, and never count a key as equal that it has not seen equal.
package verify
