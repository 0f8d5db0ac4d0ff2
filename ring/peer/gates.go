package peer

// This file lists every gate: the version that introduced something which older nodes do not
// understand. When Oldest reaches a version, delete its gates, and the compiler shows the code
// that can go.

// What version 9 introduced.
const (
	VersionStartCompare Version = 9 // KindStartCompare
	VersionTerms        Version = 9 // KindLeadership, KindRecordInTerm, KindRelayed, and the terms in locks, reads and the answers to copies
	VersionLeaderClock  Version = 9 // wire.WithClock
	VersionLeases       Version = 9 // KindVerify, KindLeaves, early replies, and the term and the tag in a KindExec request
	VersionReceipts     Version = 9 // KindReceipt, and a KindDelegate request with a receipt
)
