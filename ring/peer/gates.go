package peer

// This file lists every gate: the version that introduced something which older nodes do not
// understand. When Oldest reaches a version, delete its gates, and the compiler shows the code
// that can go.

// What version 11 introduced.
const (
	VersionConditionalWrites Version = 11 // IFCONTEXT, KEEPTTL and an empty CONTEXT in DPUT and DDEL
	VersionStrictKeys        Version = 11 // the setting strict-prefixes, KindStrictBarrier, and all that enforces strict keys
	VersionSlices            Version = 11 // the internal command dynaring.slice
	VersionKeyLists          Version = 11 // KindKeys
	VersionShippedScans      Version = 11 // a shipped script may read the keyspace, because its coordinator checks for that
	VersionPagedBitmaps      Version = 11 // cells of the kind version.Bitmap, and the internal command dynaring.string
)
