package peer

// This file lists every gate: the version that introduced something which older nodes do not
// understand. When Oldest reaches a version, delete its gates, and the compiler shows the code
// that can go.

// What version 10 introduced.
const (
	VersionSiblings        Version = 10 // version.Kept, DDUMP, and the siblings in a RESTORE and in the steps of a copy
	VersionHeldClients     Version = 10 // a leader reads in a KindWait request that a blocked client is held back
	VersionIntents         Version = 10 // version.Intent, and the internal commands that write it
	VersionMinReplicas     Version = 10 // a node enforces the cluster's min-replicas-to-write
	VersionClientOrders    Version = 10 // the broadcasts of CLIENT KILL, PAUSE and UNPAUSE
	VersionTxnTime         Version = 10 // forward.Exec.Thaws, and the "expired" events of a workspace
	VersionAdmission       Version = 10 // ring.Admitted, the last step of a new site
	VersionDatabaseLocks   Version = 10 // KindDatabaseLock, the redo record of a flush, and the time in its deletions
	VersionClusterPassword Version = 10 // requirepass in the register of users, and its history
	VersionMTUProbe        Version = 10 // flagProbe in a hello
	VersionOrdered         Version = 10 // KindOrdered, also through a relay
	VersionCauses          Version = 10 // the cause before the text of an error (coordinator/command/cause.go)
	VersionCommitPoint     Version = 10 // stamped copies, the requests in forwarded frames, KindSettle and KindProgress
)
