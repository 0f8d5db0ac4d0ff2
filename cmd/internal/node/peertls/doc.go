// Package peertls holds a node's settings for TLS between nodes: its certificates, if any, and
// --peer-tls-transition. Both can change while the node runs, so a cluster turns TLS on or off node
// by node. The package also reports which peers are still connected in plain text.
//
// It must never apply settings that would cut the node off from a peer that is up, or allow plain
// text at a node with certificates unless the operator has asked for the transition.
package peertls
