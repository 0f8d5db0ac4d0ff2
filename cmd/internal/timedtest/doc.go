// Command timedtest runs go test with its arguments, and records how long each test took, so that CI
// can name the slowest:
//
//	timedtest FILE ARGUMENT…
//
// It appends a line "seconds package test" to FILE for each test and subtest. It prints what go
// test prints without -v, and must never succeed unless go test did.
package main
