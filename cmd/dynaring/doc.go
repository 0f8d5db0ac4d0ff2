// Command dynaring is Amazon's Dynamo (SOSP 2007) as a server that any Redis client can talk to.
//
// This package only dispatches to the subcommands, which are the packages below cmd/internal/cli.
// It must never hold logic of its own.
package main
