// Package upgrade is the version gate for rolling upgrades. Neighbouring releases work together in
// one cluster. A feature that older members cannot read or enforce is refused until all members
// speak its protocol version, and after its first use no older node may join. A node with
// --compatible-with speaks only the previous version, and so keeps all gates of the cluster closed.
//
// It must never raise the format of the data directory beyond that of a member with which this
// node shares a protocol version, so that a rollback stays possible.
package upgrade
