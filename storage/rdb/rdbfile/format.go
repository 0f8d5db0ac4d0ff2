package rdbfile

import (
	"errors"
	"strconv"
	"strings"
	"time"
)

// RDB versions.
const (
	versionChecksum = 5  // the first with a checksum
	versionRedis    = 15 // the newest that is read: Redis 8.10
	versionValkey   = 80 // the first of Valkey's own: 9.0 and 9.1
	versionValkey92 = 81 // the newest of Valkey that is read

	magicSize = 9 // the server's name and the version
)

// The RDB versions that are written.
const (
	VersionRedis70 = 10 // Valkey loads it too; field expiries are in AUX fields, which only dynaring reads
	VersionRedis74 = 12 // Valkey refuses it
)

// CheckVersion fails unless a Writer can write an RDB version.
func CheckVersion(version int) error {
	if version != VersionRedis70 && version != VersionRedis74 {
		return errors.New("use 10 (for Redis 7.0 and Valkey too), or 12 (Redis 7.4 and later load the expiries of hash fields)")
	}
	return nil
}

// Opcodes. Any other byte in their place is the type of a value.
const (
	opHashTemplate  = 242 // of Redis
	opCommand       = 242 // of Valkey: a write that happened while the snapshot was sent to a replica
	opKeyMetadata   = 243 // of Redis: what modules have attached to the next key
	opSlotImport    = 243 // of Valkey: a slot migration in progress
	opSlotInfo      = 244
	opFunction      = 245
	opFunctionRC    = 246 // of the release candidates of Redis 7.0
	opModuleAux     = 247
	opIdle          = 248
	opFrequency     = 249
	opAux           = 250
	opResizeDB      = 251
	opExpiry        = 252
	opExpirySeconds = 253
	opSelectDB      = 254
	opEOF           = 255
)

// AUX fields of Redis and Valkey.
const (
	auxRedisVersion  = "redis-ver"
	auxValkeyVersion = "valkey-ver"
	auxBits          = "redis-bits"
	auxCreated       = "ctime"        // Unix seconds
	auxPreamble      = "aof-preamble" // 1: commands follow the checksum
)

// auxMemberExpiry is an AUX field of KeyDB. It follows a key, once for each of its members that expires.
const auxMemberExpiry = "keydb-subexpire-when"

// AUX fields of dynaring. Redis logs their names at its debug level. redis-check-rdb prints their
// values up to the first zero byte, so those with users' data begin with one (binaryMark).
const (
	// In the header:
	auxCluster  = "dynaring-cluster"
	auxTime     = "dynaring-time"           // Unix ms
	auxEstimate = "dynaring-estimated-keys" // for progress
	auxPromise  = "dynaring-promise"        // JSON; again in the trailer if it was weakened

	// Anywhere:
	auxUsers = "dynaring-users" // binaryMark, and the encoding of package acl

	// The siblings of the next key (siblings.go), after a binaryMark:
	auxSibling       = "dynaring-sibling"        // an older value of a string: expiry 8, value
	auxKept          = "dynaring-kept"           // for each of these, and for the key's own: 1 if DPUT wrote it, or 0
	auxFieldSiblings = "dynaring-field-siblings" // a field's name with its length, and a version.Carried

	// The rdb.Annex of the next key: binaryMark, and a part of it.
	auxFieldExpiries = "dynaring-field-expiries"
	auxIdempotence   = "dynaring-idempotence"

	auxKeepAlive = "dynaring-keepalive" // empty, between any two keys

	// In the trailer:
	auxKeys = "dynaring-keys" // the exact number

	binaryMark = 0
)

// Header is what the AUX fields at the start of a file say.
type Header struct {
	Cluster string // empty unless the file is a backup of dynaring
	Time    time.Time
	Keys    int64 // an estimate; 0 if unknown
	Promise Promise

	Version int // a Writer writes VersionRedis70, unless this is VersionRedis74

	// A Writer ignores these.
	Server string            // as "Redis 7.0.15"; empty before Redis 3.2
	Aux    map[string]string // the short fields of other servers, as repl-stream-db
}

// Promise is the consistency that a backup guarantees.
type Promise struct {
	Moment  bool     `json:"moment"`            // it is a snapshot of one moment
	Missing []string `json:"missing,omitempty"` // the members that were not read
	Reason  string   `json:"reason,omitempty"`  // why it is not of one moment
	Site    string   `json:"site,omitempty"`    // the one of several sites for whose writes the promise holds
	Lacks   []string `json:"lacks,omitempty"`   // all ranges of slots that had no read quorum, as in "0-63"
}

// IsPartial reports whether the backup lacks slots. Its header says so already.
func (p Promise) IsPartial() bool { return len(p.Lacks) > 0 }

// LackingSlots lists the slots that the backup lacks, safely for a terminal.
func (p Promise) LackingSlots() string {
	return strings.Trim(strconv.Quote(strings.Join(p.Lacks, ", ")), `"`)
}

// Key is what a file says about a key besides its value.
type Key struct {
	DB     int
	Name   []byte
	Expiry int64 // Unix ms; 0: none
}
