package peer

// This file lists every gate: the version that introduced something which older nodes do not
// understand. When Oldest reaches a version, delete its gates, and the compiler shows the code
// that can go.

// What version 8 introduced.
const (
	VersionHealth     Version = 8 // usage and readiness in KindHealth, the latter instead of KindHeartbeat, and idle connections that take turns at pings
	VersionAudit      Version = 8 // KindAudit, and the flag of a confined key in the answer to KindInspect
	VersionSizes      Version = 8 // the size change and the room on the disk in the answer to a prepare
	VersionShards     Version = 8 // replica ports in the slot table, and the broadcast of a node that stops
	VersionDelegation Version = 8 // KindDelegate
	VersionLeafLog    Version = 8 // KindLeafHistory and KindHolds
	VersionSummary    Version = 8 // summaries of the history in KindGreet, KindHistory and gossip
	VersionSnapshot   Version = 8 // snapshots in the history
	VersionFeedFilter Version = 8 // filters and reminders in KindSubscribe, and subscriptions that last without renewal
	VersionScanPrefix Version = 8 // the prefix of a KindScan
	VersionOrder      Version = 8 // the fence of a forwarded SET, and the ages of keys in the answers of a slot's leader
	VersionDirectory  Version = 8 // the subscriptions that a node advertises in KindBroadcast
)
