// Package strict says which keys are strict: those that begin with one of the cluster's strict-prefixes,
// in any database.
//
//	prefixes.go  the setting, as an immutable value
//	keys.go      the value in force on one node
//
// Package clusterconfig replicates the setting. Without prefixes, asking about a key must cost no more
// than an atomic load.
package strict
