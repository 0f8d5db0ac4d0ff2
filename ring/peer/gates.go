package peer

// This file lists every gate: the version that introduced something which older nodes do not
// understand. When Oldest reaches a version, delete its gates, and the compiler shows the code
// that can go.

// What version 4 introduced.
const (
	VersionBackups       Version = 4 // KindBackups
	VersionBound         Version = 4 // KindBoundSettings and KindUsage
	VersionChunks        Version = 4 // KindChunk
	VersionCopying       Version = 4 // origins that retry a write which gets txn.ErrCopying
	VersionFailure       Version = 4 // KindFailure
	VersionFieldExpiry   Version = 4 // fields that expire, and the commands for them
	VersionLargeFrames   Version = 4 // frames larger than OldMaxFrame
	VersionLargeReplies  Version = 4 // large replies of transactions
	VersionLongNames     Version = 4 // members and fields that are longer than a key
	VersionNewerCommands Version = 4 // the commands and options that Redis and Valkey have added since Redis 7.0
	VersionPartialCopies Version = 4 // the commands that copy a part of a cell
	VersionPeek          Version = 4 // KindPeek
	VersionProbes        Version = 4 // probes, and fingerprints in wait queues
	VersionReport        Version = 4 // KindReport, and the flags in the answer to KindSubscribe
	VersionShared        Version = 4 // frames of KindExec that several clients share
	VersionShortCursors  Version = 4 // short cursors
	VersionSnapshot      Version = 4 // KindSnapshot and KindExport
	VersionTakeover      Version = 4 // the messages msgLead, msgIsRunning and msgBarrier of package txn
	VersionTouch         Version = 4 // KindTouch
	VersionUpgrade       Version = 4 // moving an open link from plain text to TLS
	VersionUsers         Version = 4 // KindUsers
	VersionWorkload      Version = 4 // KindWorkload
)

// What version 5 introduced.
const (
	VersionElsewhere Version = 5 // stateElsewhere of package txn
	VersionHistory   Version = 5 // a history in the stored users
	VersionInherited Version = 5 // KindRedisVersion, and acting on announce-redis-version, which version 4 keeps but ignores
	VersionLeaves    Version = 5 // Merkle leaves in KindRead and KindExec, and bases in KindApply
	VersionNews      Version = 5 // the Sentinel's news in heartbeats
	VersionSites     Version = 5 // the events about sites, KindShip and KindSites
	VersionTurns     Version = 5 // attempts that are held back, and probes that wait for locks
)

// What version 6 introduced.
const (
	VersionDeferredWrites Version = 6 // forwarded writes that may be deferred
	VersionDependencies   Version = 6 // KindShipChecked
	VersionReplicaPort    Version = 6 // Sentinels that list replicas at their replica ports
	VersionRenewals       Version = 6 // renewals and runs in cells
)
