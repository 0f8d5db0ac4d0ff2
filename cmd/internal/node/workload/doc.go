// Package workload reports what clients do to the cluster, or to this site of it: the replies of DCLUSTER TRAFFIC,
// HOTKEYS, BIGKEYS and SLOWLOG, and the frequencies of OBJECT FREQ. It asks all members for their
// own measurements, and merges the answers.
//
//	survey.go   asking the members, and answering them
//	traffic.go  counts and latencies of commands, and the rates between two readings
//	keys.go     hot keys and the largest keys
//	slowlog.go  slow commands
//
// It must never show a user a key that the user may not read, and a member that does not answer
// must never make a report fail: the reply names it. The package measures nothing itself.
package workload
