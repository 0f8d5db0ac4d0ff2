// Package rowkey is the layout of the keys in a node's Pebble database. It builds and parses the
// keys of cells, hints, fields of large collections, Merkle leaves and commit records, and the
// ranges that hold them. Here, as in package storage, a "row" is such a key.
//
// The package is pure. It must never change the bytes of an existing kind of row: data directories
// hold them (storage/testdata/formats), and nodes exchange them as scan cursors.
package rowkey
