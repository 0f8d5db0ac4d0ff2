// Package codec decodes untrusted bytes from a disk or another node. All encodings of dynaring
// consist of the same few parts: varints, little-endian numbers of a fixed width, and
// length-prefixed bytes. The values of counters are decimals, as in Redis.
//
// It must never panic, or allocate more than the input has bytes for, whatever the input is.
package codec
