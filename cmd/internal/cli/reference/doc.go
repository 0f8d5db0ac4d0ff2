// Package reference generates the manual page and the shell completions: `dynaring manual` and
// `dynaring completion`.
//
// Both are derived from the tree of commands and their flags. This package must never name a
// command or a flag of another package, so that it cannot disagree with the program.
package reference
