//go:build !linux

package identity

import "net"

// hold returns nothing: this system has no names that go with the process that has them.
func ListenAbstract(string) (net.Listener, error) { return nil, nil }

func lockHolder(string) string { return "" }
