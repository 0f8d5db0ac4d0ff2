// Package serve is `dynaring serve`: it runs one node in this process, and handles what belongs to
// the process: signals, reloading the settings, systemd notifications, the heap limit, and the files of
// the Redis whose place the node takes.
//
// It must never hold logic that a node needs, because the simulation runs nodes without it.
package serve
