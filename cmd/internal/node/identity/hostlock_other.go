//go:build !linux

package identity

import "net"

// ListenAbstract returns no lock: this system has no abstract sockets.
func ListenAbstract(string) (net.Listener, error) { return nil, nil }

func lockHolder(string) string { return "" }
