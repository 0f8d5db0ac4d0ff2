// Package cli holds what the subcommands of dynaring share: help texts, the mapping of flags to
// environment variables, and the wording of errors. Each subcommand is a package below it.
//
// It must never know a particular subcommand.
package cli
