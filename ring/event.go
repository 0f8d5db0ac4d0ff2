package ring

import (
	"bytes"
	"cmp"
	"fmt"
	"math/bits"
	"slices"

	"github.com/dynaring/dynaring/storage/version/hlc"
)

// EventID names an event: 64 random bits, not 0.
type EventID uint64

// String prints the id in hex.
func (id EventID) String() string { return fmt.Sprintf("%016x", uint64(id)) }

// Kind is the type of an event. An unknown kind is kept and gossiped, and ignored by [Replay].
type Kind uint8

// The kinds of events. A new one may only be added to a history once all members understand it.
const (
	Found    Kind = 1 // the cluster was founded, with Config
	Join     Kind = 2 // the node Name joined with Actor, Weight and Zone
	Ready    Kind = 3 // the pending owner Name holds Slots, which were assigned by the event Since
	Leave    Kind = 4 // Name hands its slots to the other members, and leaves
	Remove   Kind = 5 // Name is gone, and so is the data that it held
	Replace  Kind = 6 // To takes over the slots of Name, which leaves; To == Name cancels that
	Set      Kind = 7 // Name has Weight and Zone from now on
	Handover Kind = 8 // slots get a further group of owners, which replaces others: see Moves

	// The numbers between are those of the events about sites.
	Stay         Kind = 18 // the leave of Name is cancelled: see rewind.go
	setRewinding Kind = 19 // how a Set with Rewind is encoded
	Snapshot     Kind = 20 // Extra is the state after all events up to Time: see history_compaction.go
)

// String prints the kind's name.
func (k Kind) String() string {
	names := [...]string{Found: "found", Join: "join", Ready: "ready", Leave: "leave", Remove: "remove", Replace: "replace", Set: "set", Handover: "handover", Stay: "stay", Snapshot: "snapshot",
		NameSite: "name-site", AddSite: "add-site", RemoveSite: "remove-site", SetHome: "home", Suspend: "suspend", Resume: "resume", Progress: "progress", Complete: "complete"}
	if int(k) < len(names) && names[k] != "" {
		return names[k]
	}
	return fmt.Sprintf("kind-%d", uint8(k))
}

// Bounds of what an event may hold.
const (
	MaxName   = 255
	MaxZone   = 255
	MaxWeight = 1000
	MaxN      = 16
	MaxMoves  = 1024 // of one handover
	MaxTokens = 1024 // of a node of weight 1
	maxExtra  = 1 << 16
)

// The placement strategies, which distribute slots among the members.
const (
	PlacementTokens = "tokens" // random tokens divide the ring (the paper's strategy 1)
	PlacementFixed  = "fixed"  // random tokens assign equal ring partitions (strategy 2)
	PlacementEqual  = "equal"  // equal ring partitions, evenly spread (strategy 3)
)

// Placements lists all placement strategies.
var Placements = []string{PlacementEqual, PlacementFixed, PlacementTokens}

// Config holds the settings that are fixed when a cluster is made.
type Config struct {
	Cluster    uint64 // the cluster's id, random, not 0
	N          int    // owners of a slot
	Placement  string // one of Placements
	Partitions int    // Q, a power of two up to Slots
	Tokens     int    // of a node of weight 1; it has no effect under PlacementEqual
	Layout     int    // which algorithm places ring partitions: a Layout constant
	// Standalone is whether the plain ports say that there is no Redis Cluster, at the nodes without --addr-mode. It
	// stands here so that every member knows it from the moment that it joins.
	Standalone bool
}

// Flags returns the settings as the flags that a node is started with.
func (c Config) Flags() string {
	s := fmt.Sprintf("--n %d --placement %s --partitions %d", c.N, c.Placement, c.Partitions)
	if c.Placement != PlacementEqual {
		s += fmt.Sprintf(" --tokens %d", c.Tokens)
	}
	return s
}

// The versions of the placement algorithm. A cluster keeps the one that it was founded with,
// because another one would move all data.
const (
	LayoutClockwise = 0 // the original algorithm, for PlacementEqual only
	LayoutEven      = 1
)

// Validate returns an error that wraps [ErrBadConfig] and says which setting
// cannot work, and what would.
func (c Config) Validate() error {
	switch {
	case c.Cluster == 0:
		return fmt.Errorf("%w: the cluster's id is 0", ErrBadConfig)
	case c.N < 1 || c.N > MaxN:
		return fmt.Errorf("%w: n is %d, must be 1 to %d", ErrBadConfig, c.N, MaxN)
	case !slices.Contains(Placements, c.Placement):
		return fmt.Errorf("%w: placement %q is not known, must be one of %q", ErrBadConfig, c.Placement, Placements)
	case c.Layout < 0 || c.Layout > LayoutEven || c.Layout == LayoutClockwise && c.Placement != PlacementEqual:
		return fmt.Errorf("%w: layout %d is of a later release: upgrade this program", ErrBadConfig, c.Layout)
	case c.Partitions < 1 || c.Partitions > Slots || bits.OnesCount(uint(c.Partitions)) != 1:
		return fmt.Errorf("%w: partitions is %d, must be a power of two up to %d", ErrBadConfig, c.Partitions, Slots)
	case c.Tokens < 0 || c.Tokens > MaxTokens || c.Tokens == 0 && c.Placement != PlacementEqual:
		return fmt.Errorf("%w: tokens is %d, must be 1 to %d", ErrBadConfig, c.Tokens, MaxTokens)
	}
	return nil
}

// Range is the slots Lo to Hi, both included; Lo ≤ Hi < Slots.
type Range struct{ Lo, Hi uint16 }

// Len returns the number of slots.
func (r Range) Len() int { return int(r.Hi) - int(r.Lo) + 1 }

// Contains reports whether a slot is in the range.
func (r Range) Contains(slot uint16) bool { return r.Lo <= slot && slot <= r.Hi }

// String prints "lo-hi", or "lo" for a single slot.
func (r Range) String() string {
	if r.Lo == r.Hi {
		return fmt.Sprint(r.Lo)
	}
	return fmt.Sprintf("%d-%d", r.Lo, r.Hi)
}

// Event is one change of the cluster's membership. Which fields are used depends on its kind;
// the others are zero.
type Event struct {
	ID   EventID
	Time hlc.Timestamp // later than that of every event its issuer had seen
	Kind Kind

	Config *Config // Found

	Name   string // the node; Handover: who began it
	Actor  uint64 // Join: the id of its data directory
	Weight int    // Join, Set: its share, 1 to MaxWeight
	Zone   string // Join, Set: its failure zone; "" is a zone like any other
	To     string // Replace: the node that takes over its slots
	By     uint64 // Leave, Remove, Replace, Set, Stay: the actor of the member that issued it
	Bytes  uint64 // Replace: the room that To needs on its disk to join; 0: any
	Rewind bool   // Set: the moves that have not been handed over are taken back first

	// Leave, Remove, Stay: a Leave is ignored, or cancelled later, if fewer than MinMembers members
	// would stay. The members in Down get none of the slots that are reassigned.
	MinMembers int
	Down       []uint64 // actors

	Moves []Move  // Handover
	Since EventID // Ready: the Since of the assignments that it ends
	Slots []Range // Ready: sorted, without overlaps or neighbours

	Site string     // Join: the site of the node; "": that in which the cluster was founded
	Of   *SiteEvent // the events about sites (site_event.go)

	// Extra holds the fields that a later format has added, or the whole body of an event of an
	// unknown kind. It is kept and gossiped.
	Extra []byte
}

// Move is one step of a handover: it adds a group of owners to some slots. The groups that it
// replaces stay until all awaited owners are in sync with them.
type Move struct {
	Slots    []Range   // as Event.Slots
	Owners   []uint64  // their actors, clockwise, 1 to MaxN
	Waits    uint16    // bit set of the Owners that are waited for, at least one
	Replaces []EventID // the events that made these groups
}

func (m *Move) validate() error {
	if n := len(m.Owners); n == 0 || n > MaxN || m.Waits == 0 || int(m.Waits) >= 1<<n || len(m.Replaces) > maxReplaces {
		return fmt.Errorf("%w: a handover to %d owners that waits for %b of them", ErrBadEvent, n, m.Waits)
	}
	return validateRanges(m.Slots)
}

// maxReplaces bounds the groups that one move replaces.
const maxReplaces = 256

// Validate returns an error that wraps [ErrBadEvent] if no history can hold e.
func (e *Event) Validate() error {
	switch {
	case e.ID == 0:
		return fmt.Errorf("%w: no id", ErrBadEvent)
	case e.Kind == 0 || e.Kind == joinSite || e.Kind == setRewinding:
		return fmt.Errorf("%w: no kind", ErrBadEvent)
	case len(e.Name) > MaxName:
		return fmt.Errorf("%w: the name is longer than %d bytes", ErrBadEvent, MaxName)
	case len(e.To) > MaxName:
		return fmt.Errorf("%w: the other name is longer than %d bytes", ErrBadEvent, MaxName)
	case len(e.Site) > MaxName:
		return fmt.Errorf("%w: the site is longer than %d bytes", ErrBadEvent, MaxName)
	case len(e.Zone) > MaxZone:
		return fmt.Errorf("%w: the zone is longer than %d bytes", ErrBadEvent, MaxZone)
	case e.Kind == Snapshot && e.ID != snapshotID(e.Extra):
		return fmt.Errorf("%w: a snapshot with a wrong checksum", ErrBadEvent)
	case e.Kind != Snapshot && len(e.Extra) > maxExtra:
		return fmt.Errorf("%w: more than %d extra bytes", ErrBadEvent, maxExtra)
	case e.Kind.isAboutSites():
		return e.validateSiteEvent()
	}
	switch e.Kind {
	case Found:
		if c := e.Config; c == nil || c.Cluster == 0 || c.N < 0 || c.Partitions < 0 || c.Tokens < 0 ||
			c.N > Slots || c.Partitions > Slots || c.Tokens > Slots || c.Layout < 0 || len(c.placement()) > MaxName {
			return fmt.Errorf("%w: found without usable settings", ErrBadEvent)
		}
	case Join:
		if e.Name == "" || e.Weight < 1 || e.Weight > MaxWeight {
			return fmt.Errorf("%w: join of %q with weight %d, must be 1 to %d", ErrBadEvent, e.Name, e.Weight, MaxWeight)
		}
	case Ready:
		return validateRanges(e.Slots)
	case Leave, Remove, Replace, Set, Stay:
		if e.MinMembers < 0 || e.MinMembers > maxMembers || len(e.Down) > maxMembers {
			return fmt.Errorf("%w: %v of %q with %d members to stay and %d away, must be at most %d", ErrBadEvent, e.Kind, e.Name, e.MinMembers, len(e.Down), maxMembers)
		}
		if e.Name == "" || e.By == 0 || e.Kind == Replace && e.To == "" || e.Kind == Set && (e.Weight < 1 || e.Weight > MaxWeight) {
			return fmt.Errorf("%w: %v of %q by %016x is not complete", ErrBadEvent, e.Kind, e.Name, e.By)
		}
	case Handover:
		if len(e.Moves) > MaxMoves {
			return fmt.Errorf("%w: a handover of more than %d moves", ErrBadEvent, MaxMoves)
		}
		for i := range e.Moves {
			if err := e.Moves[i].validate(); err != nil {
				return err
			}
		}
	}
	return nil
}

// JoinRanges returns the same slots in the form that Event.Slots needs: sorted, without
// overlaps, neighbours joined. It does not change its argument.
func JoinRanges(ranges []Range) []Range {
	ranges = slices.Clone(ranges)
	slices.SortFunc(ranges, func(a, b Range) int { return cmp.Compare(a.Lo, b.Lo) })
	var out []Range
	for _, r := range ranges {
		if n := len(out); n > 0 && int(r.Lo) <= int(out[n-1].Hi)+1 {
			out[n-1].Hi = max(out[n-1].Hi, r.Hi)
			continue
		}
		out = append(out, r)
	}
	return out
}

func validateRanges(ranges []Range) error {
	next := 0 // the lowest slot that the next range may start at
	for _, r := range ranges {
		if int(r.Lo) < next || r.Hi < r.Lo || r.Hi >= Slots {
			return fmt.Errorf("%w: slots %v are out of order or out of bounds", ErrBadEvent, r)
		}
		next = int(r.Hi) + 2
	}
	return nil
}

// compareEvents orders a history: by time, then by id. Two events that share
// both, which only damage can make, are told apart by their bytes.
func compareEvents(a, b *Event) int {
	return cmp.Or(cmp.Compare(a.Time, b.Time), cmp.Compare(a.ID, b.ID))
}

// preferEvent decides between two events of one time and id.
func preferEvent(a, b *Event) bool {
	return bytes.Compare(appendEvent(nil, a), appendEvent(nil, b)) <= 0
}
