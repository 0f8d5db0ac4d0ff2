// Package spec describes commands. Every row of a command table embeds a [Spec]: the command's
// arity, flags, key positions and argument grammar, a summary, and its cost. [Spec.Compile] checks
// a Spec and expands it to an [Info], from which arity checks, routing by key, COMMAND, ACL CAT,
// every HELP and docs/reference/commands.md are derived.
//
// For a command that Redis has, the facts are those of Redis, because clients route and validate by
// them; a test compares them with a redis-server. Summaries and costs are our own.
//
// The package never runs a command, and imports nothing else of the project.
package spec
