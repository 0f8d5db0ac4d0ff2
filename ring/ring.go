package ring

import (
	"slices"
	"strings"
	"sync/atomic"

	"github.com/cespare/xxhash/v2"

	"github.com/dynaring/dynaring/storage/version/hlc"
)

// Role is a node's role for a slot.
type Role uint8

// The roles.
const (
	None     Role = iota
	Owner         // answers reads and writes of the slot, and counts in quorums
	Pending       // a pending owner: gets the slot's writes, but serves no reads and counts in no quorum
	Fallback      // holds hints for an owner that cannot be reached
)

// String prints the role's name, as DEXPLAIN does.
func (r Role) String() string {
	switch r {
	case Owner:
		return "owner"
	case Pending:
		return "coming"
	case Fallback:
		return "fallback"
	}
	return "none"
}

// Preference is a slot's preference list (Dynamo, SOSP 2007, section 4.3). It is immutable, and
// shared by slots and readers.
type Preference struct {
	Owners  []string // clockwise; the first is the slot leader
	Pending []string // clockwise

	// Set is equal for two preferences of one ring exactly if they have the same set of owners,
	// the same set of pending owners and the same Groups.
	Set int
	// Width is the upper limit of R and W: the number of owners, still counting those that
	// lost their data or were removed.
	Width int
	// Groups is set during a handover. Owners then lists the members of all groups, and
	// operations need a joint quorum: a quorum in each group. There are two groups, unless both
	// sides of a network partition have changed the same slots.
	Groups []Group

	order     *fallbackOrder
	partition int
	cached    *atomic.Pointer[lazyLists]
}

// Group is a set of owners of a slot in which quorums have to hold.
type Group struct {
	Owners []string
	Width  int // as Preference.Width
}

// Majority returns how many of some owners or members are more than half of them.
func Majority(of int) int { return of/2 + 1 }

// Enough returns how many of the Owners must be asked so that any subset of that size includes
// want(width) owners of each group.
func (p *Preference) Enough(want func(width int) int) int {
	if p.Groups == nil {
		return min(len(p.Owners), want(p.Width))
	}
	n := 0
	for _, g := range p.Groups {
		n = max(n, min(len(g.Owners), want(g.Width))+len(p.Owners)-len(g.Owners))
	}
	return n
}

// QuorumGroups returns the groups in each of which a quorum has to hold. Outside of a handover, that
// is one group of all owners.
func (p *Preference) QuorumGroups() []Group {
	if p.Groups == nil {
		return []Group{{p.Owners, p.Width}}
	}
	return p.Groups
}

// HashGroups returns a hash of each of the QuorumGroups, by which nodes can tell whether they know the same owners.
func (p *Preference) HashGroups() (hashes []uint64) {
	for _, g := range p.QuorumGroups() {
		hash := uint64(g.Width)
		for _, owner := range g.Owners {
			hash += xxhash.Sum64String(owner)
		}
		hashes = append(hashes, hash)
	}
	return hashes
}

// Changing reports whether the slot has pending owners, or is in a handover.
func (p *Preference) Changing() bool { return len(p.Pending) > 0 || p.Groups != nil }

// Role returns the node's role for the slot.
func (p *Preference) Role(name string) Role {
	switch {
	case slices.Contains(p.Owners, name):
		return Owner
	case slices.Contains(p.Pending, name):
		return Pending
	case name != "" && p.order != nil && slices.Contains(p.order.names, name):
		return Fallback
	}
	return None
}

// Member is a node of the cluster, alive or not.
type Member struct {
	Name      string
	Actor     uint64
	Weight    int
	Zone      string
	Joined    EventID // its last Join
	Successor string  // the node that takes over its slots as soon as that node joins; "": none
	Tokens    int     // ring partitions of which it is the first owner
	// SuccessorBytes is the room that the Successor needs on its disk.
	SuccessorBytes uint64
	// Leaving: other members take over its slots, then it is removed. Replaced: it is leaving,
	// and does not have to be alive for that.
	Leaving, Replaced bool

	seed                   EventID // decides its tokens: the id of its first Join, or the replaced member's seed
	lacksShare, markedDown bool    // see Ring.BackEvent
	former                 []share // before each Set event
}

// share is a member's weight and zone.
type share struct {
	weight int
	zone   string
}

// HadWeight reports whether the member has a weight, or had it until an operator changed it.
func (m Member) HadWeight(weight int) bool {
	return m.Weight == weight || slices.ContainsFunc(m.former, func(s share) bool { return s.weight == weight })
}

// HadZone is like [Member.HadWeight].
func (m Member) HadZone(zone string) bool {
	return m.Zone == zone || slices.ContainsFunc(m.former, func(s share) bool { return s.zone == zone })
}

// Removal records the end of an actor's membership.
type Removal struct {
	Name string // its name at the time
	By   string // the member that was asked to do it
	Time hlc.Timestamp
}

// Assignment is a range of which a node is a pending owner. The node has to pull the range,
// compare it with the owners, and announce that with a [Ready] event of the same Since.
type Assignment struct {
	Range Range
	Since EventID // the event that made the node a pending owner
}

// Segment is a run of neighbouring slots with the same preference list.
type Segment struct {
	Range      Range
	Preference *Preference
}

// Ring is the immutable slot table that a history gives for one site. Most clusters have no other.
type Ring struct {
	config  Config
	members []Member // sorted by name
	prefs   []Preference
	index   [Slots]uint16 // into prefs
	shift   uint          // slot >> shift is its ring partition
	removed map[uint64]Removal

	pending, confirming map[string][]Assignment
	moves               []Move

	site       site
	restricted bool
	others     []*Ring
	all        *allSites
}

// Config returns what was fixed when the cluster was made.
func (r *Ring) Config() Config { return r.config }

// Members returns the members of the site, sorted by name, not to be changed. A nil ring has none.
func (r *Ring) Members() []Member {
	if r == nil {
		return nil
	}
	return r.members
}

// Names returns the names of the site's members, sorted.
func (r *Ring) Names() (names []string) {
	for _, m := range r.Members() {
		names = append(names, m.Name)
	}
	return names
}

// Member returns one member of the site.
func (r *Ring) Member(name string) (Member, bool) {
	members := r.Members()
	i, ok := slices.BinarySearchFunc(members, name, func(m Member, n string) int { return strings.Compare(m.Name, n) })
	if !ok {
		return Member{}, false
	}
	return members[i], true
}

// Lookup returns the slot's preference. It does not allocate. The slot must be
// below [Slots]. A ring without members answers a preference without owners.
func (r *Ring) Lookup(slot uint16) *Preference { return &r.prefs[r.index[slot]] }

// Partition returns the slot's ring partition, 0 to Config().Partitions-1.
func (r *Ring) Partition(slot uint16) int { return int(slot >> r.shift) }

// Ranges returns all slots in order, in runs that have the same preference list.
func (r *Ring) Ranges() []Segment {
	var out []Segment
	for lo := 0; lo < Slots; {
		hi := lo
		for hi+1 < Slots && r.index[hi+1] == r.index[lo] {
			hi++
		}
		out = append(out, Segment{Range{uint16(lo), uint16(hi)}, &r.prefs[r.index[lo]]})
		lo = hi + 1
	}
	return out
}

// PendingOf returns the ranges of which the node is a pending owner and has not announced Ready,
// in order, not to be changed. The node has to pull them whether or not the slots wait for
// other nodes as well. All slots of a range have the same preference. A nil ring has none.
func (r *Ring) PendingOf(name string) []Assignment {
	if r == nil {
		return nil
	}
	return r.pending[name]
}

// Confirming returns the ranges whose handover waits for this node: the node has to announce,
// with a [Ready] event of the same Since, that it is in sync with the old owners. Otherwise
// Confirming is like [Ring.PendingOf].
func (r *Ring) Confirming(name string) []Assignment {
	if r == nil {
		return nil
	}
	return r.confirming[name]
}

// Moves returns the handovers that have to begin now, because all pending owners are ready.
// They are not to be changed.
func (r *Ring) Moves() []Move {
	if r == nil {
		return nil
	}
	return r.moves
}

// Removed says how the membership of an actor ended, if it did.
func (r *Ring) Removed(actor uint64) (Removal, bool) {
	if r == nil || len(r.removed) == 0 {
		return Removal{}, false
	}
	gone, ok := r.removed[actor]
	return gone, ok
}

// IsFormer reports whether a member of some name has left or was removed, and none has that name now.
func (r *Ring) IsFormer(name string) bool {
	if _, isMember := r.Member(name); isMember || r == nil {
		return false
	}
	for _, gone := range r.removed {
		if gone.Name == name {
			return true
		}
	}
	return false
}

// Changing reports whether any slot is changing, or is about to change.
func (r *Ring) Changing() bool {
	return len(r.moves) > 0 || slices.ContainsFunc(r.prefs, func(p Preference) bool { return p.Changing() })
}
