// Command testreport runs go test with its arguments, and prints what go test prints without -v. It ends
// with the slowest tests, with what was skipped and why, and with the tests that failed. It must never
// succeed unless go test did.
package main
