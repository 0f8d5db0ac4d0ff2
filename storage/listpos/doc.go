// Package listpos names the places of a list's elements. It is pure.
//
// The order of places, as bytes, is the order of the elements. Whoever pushes to an end needs to know only that
// end, and there is always room between two neighbours. So nodes that cannot reach each other may all write to a
// list: afterwards it has the same order everywhere.
//
//	place   block 8, maker 8, and where there was no room between two others: block, maker, …
//
// The block of an element that was pushed to the right end is the time of the push above the middle, and to the left
// end below it. The maker is who pushed: so no two have the same place.
package listpos
