// Package login decides who a client is. AUTH, HELLO, client certificates, the Sentinel port and
// HTTP all log in through one [Authenticator], which counts and logs failures, and rate-limits
// them (throttle.go). It adds the node's requirepass to the cluster's users until they have it.
//
// A [Login] outlives changes to the users: [Table.Renew] tells what has become of it. Package acl
// decides what its user may do.
//
// The package never logs a password, never tells a client why its login has failed, and never
// delays a client for the failures of another address.
package login
