// Package storagetest corrupts rows of a data directory without updating their checksums, as
// faulty memory or a faulty disk does. It is for tests, and never part of a node.
package storagetest
