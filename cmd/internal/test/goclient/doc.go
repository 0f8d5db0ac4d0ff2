// Package goclient holds only tests: of the client package siblings with each kind of go-redis
// client, and of its shopping cart in Go and Python, against real processes.
//
// It is a module of its own, because neither the server's module nor the client's may require the
// other. It must never import the node's code.
package goclient
