// Package certs loads a node's certificates, says in plain words what is wrong with them, reloads
// them when their files change, and warns before they expire. A [Reloader] does that for one
// [Source]: the [Files] for mutual TLS between nodes, or the [ClientFiles] for clients.
//
// It must never replace working certificates with files that would not work, and never use the
// authorities of one source for the other, or those of the system for either.
package certs
