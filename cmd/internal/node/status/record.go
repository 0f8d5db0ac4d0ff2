package status

import (
	"encoding/json"
	"fmt"
	"time"

	"github.com/dynaring/dynaring/antientropy"
	"github.com/dynaring/dynaring/antientropy/sites"
	"github.com/dynaring/dynaring/replica/damage"
	"github.com/dynaring/dynaring/replica/hint"
	"github.com/dynaring/dynaring/replica/index/siblings"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/resp/script/untagged"
)

// Record is one node's report of itself, its peers and its outstanding background work. It is the
// answer to KindStatus. The JSON keys are part of the protocol between nodes.
type Record struct {
	Node    string
	Now     int64           // its wall clock, Unix ms
	History uint64          // digest of its ring history
	Peers   map[string]bool // whether each other member is up

	// Uptime is for how long its process has run.
	Uptime time.Duration `json:",omitempty"`

	// Format is that of its data directory.
	Format int `json:",omitempty"`

	// Incompatible explains, by name, why a member is incompatible: no common protocol version, or a
	// refused certificate. It also lists other clusters that this node has met.
	Incompatible map[string]string `json:"Apart,omitempty"`

	// DownReasons says why members are not up: mesh.PeerConnecting, PeerOtherSecret or PeerIncompatible.
	DownReasons map[string]string `json:"Sights,omitempty"`

	// Silent are the members that neither answer this node nor refuse its connections.
	Silent []string `json:",omitempty"`

	// StaleNames are the members whose host names still lead to their earlier addresses.
	StaleNames []string `json:",omitempty"`

	Links Links `json:",omitzero"`

	// Unheard are the members of all sites whose UDP beacons do not arrive. Only those with SendsBeacons count.
	Unheard      []string `json:",omitempty"`
	SendsBeacons bool     `json:",omitempty"`
	// Newcomers has, by name, the --site of the nodes that ask this one, and do not join.
	Newcomers map[string]string `json:",omitempty"`
	// Failures are the errors that members reported before they stopped, by name.
	Failures map[string]string `json:",omitempty"`

	Hints   []hint.Stats // kept for others
	Records int          `json:",omitempty"` // commit records: transactions that may not be fully applied yet
	Damage  damage.Stats

	// Condition is one word: ok, or why the node cannot serve. Reason explains it in a
	// sentence.
	Condition, Reason string `json:",omitempty"`

	// Certificate says what to do about this node's certificate if it expires soon.
	Certificate string `json:",omitempty"`

	// PeerTLS says that this node has certificates for TLS between nodes, and PlainPeers which
	// peers are connected without TLS all the same. TLSTransition is --peer-tls-transition.
	PeerTLS, TLSTransition bool     `json:",omitempty"`
	PlainPeers             []string `json:",omitempty"`

	// UsersVersion counts the changes to users that the node knows. UsersUnsettled: the members
	// have yet to vote on the users, for example because one of them is new.
	// UsersStale: since its start, the node has reached too few members to know of all changes.
	UsersVersion   uint64 `json:",omitempty"`
	UsersStale     bool   `json:",omitempty"`
	UsersUnsettled bool   `json:",omitempty"`

	// AsksPassword says whether clients have to log in; nil until it has learnt the users.
	AsksPassword *bool `json:",omitempty"`
	// UsersFile says why the users of the node's file are not in force, if anything is left to do.
	// UsersFileDue: the node will apply the file by itself.
	UsersFile    string `json:",omitempty"`
	UsersFileDue bool   `json:",omitempty"`

	// Disk is set while this node's disk hangs: it says for how long, and what to do.
	Disk string `json:",omitempty"`

	// Data is the bytes of live data, and MaxData their bound; 0: none. Bound is set while the node
	// cannot hold that bound: it says why, and what to do.
	Data, MaxData int64  `json:",omitempty"`
	Bound         string `json:",omitempty"`

	// StrictPrefixes are those in force.
	StrictPrefixes string `json:",omitempty"`

	// AddrMode and Databases are settings that have to be the same on all members.
	AddrMode  string `json:",omitempty"`
	Databases int    `json:",omitempty"`

	// Safeguards is nil from releases before 0.15.0.
	Safeguards *Safeguards `json:",omitempty"`

	// OldDump is the dump.rdb that Redis has left, if the node does not renew it.
	OldDump string `json:",omitempty"`

	// IgnoredWeight and IgnoredZone are the node's --weight and --zone, if they have never been in force.
	IgnoredWeight int    `json:",omitempty"`
	IgnoredZone   string `json:",omitempty"`

	// Tasks are what the node leaves for the operator to do, a word for each.
	Tasks []string `json:",omitempty"`

	// Clock is set while this node's clock is skewed: it says by how much, and what to do.
	Clock string `json:",omitempty"`

	// Reads are the keys that this node has read for clients, by how many versions they
	// had: none or one, two, three, more.
	Reads []uint64 `json:",omitempty"`

	// Siblings are the keys that this node has seen get many siblings.
	Siblings []siblings.Key `json:",omitempty"`

	// Untagged are the queues without a hash tag whose scripts have lately been hot at this node.
	Untagged []untagged.Queue `json:",omitempty"`

	// Sites says, by name, what each other site may lack of this node's writes.
	Sites map[string]sites.Backlog `json:",omitempty"`

	Stored uint64 // bytes on disk; 0 where there are no cells

	// DiskFree and DiskSize are bytes of the file system. Both are 0 if they are not known.
	DiskFree, DiskSize uint64 `json:",omitempty"`

	antientropy.Status // its keys are on the same level as the others
}

// Encode returns the record as nodes send it to each other.
func (s *Record) Encode() []byte {
	b, err := json.Marshal(s)
	if err != nil {
		panic("status: a record that cannot be written: " + err.Error()) // it holds plain values only
	}
	return b
}

// DecodeRecord parses the output of Encode. It ignores fields that a newer version has added.
func DecodeRecord(b []byte) (s Record, err error) {
	if err := json.Unmarshal(b, &s); err != nil {
		return Record{}, fmt.Errorf("%w: a node's status: %w", wire.ErrMalformed, err)
	}
	return s, nil
}

// LagOf returns the age of the oldest write on the node that a peer has missed, and is not known to
// have got since, by hinted handoff or by anti-entropy.
func (s *Record) LagOf(peer string) time.Duration {
	lag := s.Missed[peer]
	for _, h := range s.Hints {
		if h.Owner == peer && h.Cells > 0 {
			lag = max(lag, s.HintAge(h.Oldest))
		}
	}
	return lag
}

// HintAge returns the age of an owner's oldest hint, by the clock of the node that keeps it.
func (s *Record) HintAge(oldest int64) time.Duration {
	if oldest == 0 {
		return 0
	}
	return max(0, time.Duration(s.Now-oldest)*time.Millisecond)
}

// HintTotals returns the node's hints in cells and bytes, and the age of the oldest.
func (s *Record) HintTotals() (cells, bytes int64, oldest time.Duration) {
	for _, h := range s.Hints {
		cells, bytes, oldest = cells+h.Cells, bytes+h.Bytes, max(oldest, s.HintAge(h.Oldest))
	}
	return cells, bytes, oldest
}
