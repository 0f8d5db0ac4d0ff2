// Package certs loads the certificates for mutual TLS between nodes, reloads them when their files
// change, and warns before they expire.
//
// It must never replace working certificates with files that other nodes would refuse.
package certs
