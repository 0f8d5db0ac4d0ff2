package report

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Status is a node's answer to DCLUSTER STATUS. The reply has the tagged fields, in this order:
// see codec.go.
type Status struct {
	Cluster        string   `reply:"cluster"` // its ID
	Self           string   `reply:"self"`    // the node that was asked
	N              int      `reply:"n"`
	R              int      `reply:"r"`
	W              int      `reply:"w"`
	Placement      string   `reply:"placement"`
	Partitions     int      `reply:"partitions"`
	Tokens         int      `reply:"tokens,omitzero"`   // of a node of weight 1, if the placement has any
	Eviction       string   `reply:"eviction,omitzero"` // if there is a max-data
	StrictPrefixes string   `reply:"strict-prefixes,omitzero"`
	Protocol       int      `reply:"protocol"` // the highest that all members speak
	VersionsRead   string   `reply:"versions-read"`
	Incompatible   []string `reply:"apart"` // messages about members that cannot work together
	Members        []Member `reply:"members"`
	Backup         string   `reply:"backup"`
	BackupProblems []string `reply:"backup-problems"`
	Sites          []Site   `reply:"sites,omitzero"`  // Members are only those of the own site
	Stalls         []Stall  `reply:"stalls,omitzero"` // in all sites

	// These cover all sites too.
	Newcomers  []Newcomer   `reply:"newcomers,omitzero"`
	BlockedUDP []BlockedUDP `reply:"blocked-udp,omitzero"`
	NoPassword []string     `reply:"no-password,omitzero"` // the members that ask for none, if others do
	Siblings   []Siblings   `reply:"siblings,omitzero"`

	// Unscannable counts and names the slots of the own site that have fewer than R owners up.
	Unscannable string `reply:"unscannable,omitzero"`

	// Upgrade says which members of all sites hold an upgrade, and how to finish it. That is no problem, and so no finding.
	Upgrade string `reply:"upgrade,omitzero"`

	CutLinks   []CutLink   `reply:"cut-links,omitzero"`           // in the own site, sorted
	BlackHoles []BlackHole `reply:"drops-large-packets,omitzero"` // in any site, sorted
	Slow       []string    `reply:"slow,omitzero"`                // the members of the own site that lead no slot for being slow

	// Untagged describes the keys of each hot script that keeps calling other nodes, in all sites.
	Untagged []string `reply:"untagged,omitzero"`

	MissingSafeguards []MissingSafeguard `reply:"missing-safeguards,omitzero"`
	OldDumps          []string           `reply:"old-dumps,omitzero"` // each as "FILE at MEMBER", in all sites

	// Connection holds the flags by which a suggested command reaches the cluster, each after a
	// space, as in " -a 10.0.0.1:6379". The caller sets it.
	Connection string

	// Unasked is a [Status.NewerMember] that the caller could not ask in this node's place.
	Unasked string
}

// Member is a member in [Status]. The fields tagged "own" come from the member itself. Their
// numbers are negative if it did not answer, or if the node that was asked is too old to know them.
type Member struct {
	Name            string `reply:"name"`
	State           string `reply:"state"` // "up" or "down", as the node that was asked sees it
	Actor           string `reply:"actor"`
	Zone            string `reply:"zone"`
	Weight          int    `reply:"weight"`
	Slots           int64  `reply:"slots"`
	Incoming        int64  `reply:"coming"` // slots of which it is a pending owner
	Leaving         bool   `reply:"leaving"`
	Successor       string `reply:"heir"`
	Addr            string `reply:"addr"`
	ClusterAddr     string `reply:"cluster-addr"`
	PeerAddr        string `reply:"peer-addr"`
	GossipAddr      string `reply:"gossip-addr"`
	HTTPAddr        string `reply:"http-addr"`
	TLSAddr         string `reply:"tls-addr"`
	TLSClusterAddr  string `reply:"tls-cluster-addr"`
	SentinelAddr    string `reply:"sentinel-addr"`
	TLSSentinelAddr string `reply:"tls-sentinel-addr"`
	Version         string `reply:"version"`
	Protocols       string `reply:"protocol"` // as in "3-5"

	Hints         int64         `reply:"hints,own"`
	HintBytes     int64         `reply:"hint-bytes,own"`
	OldestHint    time.Duration `reply:"oldest-hint,own"`
	Strays        int64         `reply:"strays,own"`      // cells that it holds although other nodes own their slots
	StrayRate     int64         `reply:"stray-rate,own"`  // strays returned to their owners per second
	Unsynced      int64         `reply:"unstepped,own"`   // pairs of a changed slot and a co-owner that are not known to be in sync
	Lag           time.Duration `reply:"lag,own"`         // age of the oldest such pair
	LastFull      int64         `reply:"last-full,own"`   // last full exchange with every co-owner, Unix ms; 0: never
	Collected     int64         `reply:"collected,own"`   // tombstones
	Lost          int64         `reply:"lost,own"`        // damaged cells that no other owner holds
	Pulled        int64         `reply:"pulled,own"`      // of the incoming slots
	PullRate      int64         `reply:"pull-rate,own"`   // bytes a second
	PullLeft      time.Duration `reply:"pull-left,own"`   // at that rate; 0: not known
	HeldUp        string        `reply:"held-up,own"`     // why tombstones cannot be collected
	Certificate   string        `reply:"certificate,own"` // warning of expiry
	Clock         string        `reply:"clock,own"`       // warning of clock skew
	Condition     string        `reply:"condition,own"`   // "ok", or one word why it cannot serve
	Reason        string        `reply:"reason,own"`      // the same as a text for people
	Disk          string        `reply:"disk,own"`        // warning of a hung sync
	PeerTLS       bool          `reply:"peer-tls,own"`
	TLSTransition bool          `reply:"peer-tls-transition,own"`
	PlainPeers    string        `reply:"plain-peers,own"` // with commas between
	DiskBytes     int64         `reply:"disk-bytes,own"`
	DiskFree      int64         `reply:"disk-free,own"`
	Data          int64         `reply:"data-bytes,own"`
	MaxData       int64         `reply:"max-data,own"`
	Bound         string        `reply:"bound,own"` // why it cannot hold max-data

	SeenBy       []Observation `reply:"seen-by"` // the other members that have answered
	HintsFor     []HeldHints   `reply:"hints-for,own"`
	Resyncs      []Resync      `reply:"reunions,own"`
	Silent       bool          `reply:"silent"`  // frozen or partitioned, unlike a process that has ended
	Failure      string        `reply:"failure"` // what it reported before it stopped
	UsersLag     int64         `reply:"users-lag,own"`
	UsersStale   bool          `reply:"users-stale"`
	Behind       time.Duration `reply:"behind"` // for how long it has lacked a write that another member has
	UsersFile    string        `reply:"users-file"`
	UsersFileDue bool          `reply:"users-file-due"`
	Tasks        []string      `reply:"tasks"`
	AddrMode     string        `reply:"addr-mode"`
	Databases    int           `reply:"databases"`

	ReplicaAddr    string `reply:"replica-addr"`
	TLSReplicaAddr string `reply:"tls-replica-addr"`

	SoleSlots int `reply:"sole-slots"` // if it did not answer: the slots in which it may have the only copy of a write

	// Its --weight and --zone, if they have never been in force.
	IgnoredWeight int    `reply:"ignored-weight"`
	IgnoredZone   string `reply:"ignored-zone"`

	OneWay bool `reply:"one-way"` // it reaches the node that was asked, which cannot reach it

	Format int `reply:"data-format"` // 0: not known
}

// HeldHints are the hints that a member keeps for one owner.
type HeldHints struct {
	Owner string        `reply:"owner"`
	Cells int64         `reply:"cells"`
	Bytes int64         `reply:"bytes"`
	Age   time.Duration `reply:"age"`  // of the oldest
	Rate  float64       `reply:"rate"` // cells handed off per second
}

// Resync is the progress of a member's Merkle tree exchange with a peer that it has reconnected to.
type Resync struct {
	With  string `reply:"with"`
	Slots int64  `reply:"slots"`
	Done  int64  `reply:"done"`
}

// Up reports whether the node that was asked sees the member up. See also [IsDown].
func (m Member) Up() bool { return m.State == "up" }

// ClientAddr returns the address at which the member serves all keys; "" if that port is off.
func (m Member) ClientAddr(tls bool) string {
	if tls {
		return m.TLSAddr
	}
	return m.Addr
}

// Member returns the member with a name.
func (s Status) Member(name string) (_ Member, ok bool) {
	if i := slices.IndexFunc(s.Members, func(m Member) bool { return m.Name == name }); i >= 0 {
		return s.Members[i], true
	}
	return Member{}, false
}

// NewerMember returns a member that has answered, and runs a later release than the node that was
// asked. A node passes on only the problems that its own release knows.
func (s Status) NewerMember() (newer Member, ok bool) {
	self, isMember := s.Member(s.Self)
	for _, m := range s.Members {
		if isMember && answered(m) && m.Version != self.Version && slices.Compare(releaseOf(m), releaseOf(self)) > 0 {
			return m, true
		}
	}
	return Member{}, false
}

// releaseOf returns a member's major and minor version, and then its newest protocol, which orders builds without
// a number. The protocol alone does not tell, because --compatible-with lowers it.
func releaseOf(m Member) []int {
	var major, minor int
	_, _ = fmt.Sscanf(m.Version, "%d.%d", &major, &minor)
	protocol, _ := strconv.Atoi(m.Protocols[strings.IndexByte(m.Protocols, '-')+1:])
	return []int{major, minor, protocol}
}
