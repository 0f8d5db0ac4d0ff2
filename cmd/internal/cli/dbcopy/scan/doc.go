// Package scan is the method of `dynaring copy` that needs no replication: it copies all keys by
// SCAN and DUMP, and follows by copying each key anew that package changes names.
//
// It copies states, not commands, so a key that is copied twice is still right: no INCR or push
// counts twice. It subscribes before it scans, so a write is either seen by the scan or reported
// later. Whenever changes may have been missed, a reconciling pass copies all keys again, and
// removes those that the source lacks.
//
// The target is a copy of one moment only while nobody writes to the source.
//
// The package must never report the target as synced to a time before it has stored every write
// that the source had acknowledged by then.
package scan
