package peer

// This file lists every gate: the version that introduced something which older nodes do not
// understand. When Oldest reaches a version, delete its gates, and the compiler shows the code
// that can go.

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

// What version 7 introduced.
const (
	VersionSteps  Version = 7 // range removals in steps, and copies in pages
	VersionDrains Version = 7 // transactions that drain or pass a full disk, in KindExec, KindTxn, KindApply and KindCommitRecord
	VersionRewind Version = 7 // the event Stay, a Set that rewinds, and KindStay
	VersionSizes  Version = 7 // KindSizes

	VersionExpiryTimes Version = 7 // the times of "expired" events in KindReport

	VersionWorkspace Version = 7 // minters, validation and shipped scripts in KindTxn
	VersionEjection  Version = 7 // KindHealth
)
