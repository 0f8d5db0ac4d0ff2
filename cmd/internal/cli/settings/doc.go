// Package settings reads a node's configuration from flags, the environment and a file (TOML or
// redis.conf), in that order of precedence, and writes changes back for CONFIG REWRITE.
//
// It must never ignore a line of a file silently: each line takes effect, is refused, or is harmless
// and named in the log.
package settings
