// Package connect is how a subcommand reaches a node: the connection flags, which are named as in
// redis-cli; redis:// and rediss:// URLs; TLS and login; and advice when any of these fails.
//
// It must never print a password, nor a malformed address, which may contain one.
package connect
