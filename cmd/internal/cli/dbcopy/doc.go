// Package dbcopy is `dynaring copy`: it checks the two ends, chooses between PSYNC and SCAN, and
// tells how the copy has ended.
//
// It must never copy a database onto itself, follow into a target that has other data, or exit
// with 0 unless the target had all keys.
package dbcopy
