// Package fork is `dynaring fork`, which turns copied data directories into a cluster of their own.
// It must never change a directory before it has checked that all of them exist.
package fork
