// Package serve is `dynaring serve`: it runs one node in this process, and handles what belongs to
// the process: signals, reloading the settings, systemd notifications and the heap limit.
//
// It must never hold logic that a node needs, because the simulation runs nodes without it.
package serve
