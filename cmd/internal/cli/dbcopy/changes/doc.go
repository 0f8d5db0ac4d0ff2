// Package changes tells which keys of a live database have changed, without being its replica.
//
// A [Watcher] subscribes at each master, and collects the names that it hears of in a bounded set.
// It uses the first of these that the server allows:
//
//   - Keyspace events, if CONFIG shows them to be on, or can turn them on.
//   - Client tracking in broadcast mode, which names a key but not its database. dynaring is always
//     watched so: its events can precede the write quorum, and can be lost unnoticed, whereas it
//     invalidates a key once a quorum read sees the write, and all keys after a lost report.
//   - Keyspace events, if a probe key shows that somebody has turned them on.
//
// [Watcher.Sync] sends PING through each subscription. The reply queues behind the messages of all
// writes that were acknowledged before, so that none of them is still on its way.
//
// Redis announces neither FLUSHALL, FLUSHDB and SWAPDB, nor what XREADGROUP, XACK and XCLAIM do to
// a consumer group; client tracking also misses XGROUP and XSETID. Sync finds these by their counts
// in INFO commandstats (silent.go), and then compares the streams with their copies (streams.go).
//
// The package must never drop a change silently: when it cannot name the keys, it says that all
// have changed, or fails.
package changes
