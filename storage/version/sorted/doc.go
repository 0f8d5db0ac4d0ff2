// Package sorted has set operations on sorted slices. Immutable cells share these slices, so an
// operation must never modify its arguments, and may return one of them to save an allocation.
package sorted
