// Package console is the web console on a node's HTTP port. It finds out who asks (package access),
// has a page load its data through commands that run as that user, and renders it (package frame).
// Each other subpackage holds pages, which console.go lists.
//
// The console must never change the cluster, show a user what the same user could not read with
// commands, or make a browser load anything from elsewhere.
package console
