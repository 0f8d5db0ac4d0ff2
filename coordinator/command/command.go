package command

import (
	"slices"

	"github.com/dynaring/dynaring/coordinator/command/spec"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/storage/version"
)

// Class says how a command accesses its key. It decides which owner runs the command, and whether
// the command may be retried.
type Class uint8

const (
	// Reading changes nothing, and may run any number of times.
	Reading Class = iota
	// Blind writes without reading, so it needs no leader while nodes fail.
	Blind
	// RMW is a read-modify-write: the first reachable owner runs it, once, so that without
	// failures one node orders all changes of a key.
	RMW
)

// Command is the row of a command on keys. Most rows need only the spec, a Handler, and for a write
// the Class.
type Command struct {
	spec.Spec

	Class Class        // Parse may override it for one call
	Kind  version.Kind // the type of its keys; String also stands for any type

	// Parse validates the arguments before any key is touched, and may store results in the
	// Call. It must not read the clock: a call's time is [Tx.Now]. It is optional.
	Parse func(c *Call) error
	// Gate is the peer version that introduced the command, which is refused while any member is
	// older; 0: none. Parse checks the gate of a new option itself ([Env.CheckUpgraded]).
	Gate peer.Version
	// Handler runs the command on one key. It accesses the key only through tx, and must not block.
	Handler func(tx *Tx, c *Call) Reply
	// Merge is set if the command takes many keys and treats each independently, as MGET does.
	// Handler then runs once for each key.
	Merge Merge
	// MultiHandler replaces Handler for a multi-key command, which needs its keys together, as
	// RENAME does. If it fails, it must not have written anything.
	MultiHandler func(s *MultiKey, c *Call) (Reply, error)
	// Compose runs a multi-key command across slots, as single-key commands. Without it, MultiHandler runs on copies
	// of the keys. With ComposesOneWrite, it begins outside of a transaction.
	Compose          func(x *Composer) (Reply, error)
	ComposesOneWrite bool
	// StepHandler runs a part of a range removal that is too large for one write. It is optional.
	StepHandler StepHandler
	// NewValue returns what a call with Stages stores, if it runs at a Unix time in ms (staging.go). It is optional.
	NewValue func(c *Call, now int64) (NewValue, error)
	// ChunkHandler streams the reply from a snapshot if too much would have to be loaded for
	// Handler. It is optional.
	ChunkHandler func(f Snapshot, c *Call) (Sequence, error)
	// ExternalHandler runs a multi-key read in bounded memory: see [Env.RunExternally]. It is
	// optional.
	ExternalHandler func(env *Env, req Request, x External) (Spool, error)

	// The Needs fields declare the projection: what is loaded of a large collection before the
	// handler runs. A row sets at most one of them. With none, only the collection's head is
	// loaded, which has its type, length and expiry.
	NeedsAll      bool                             // every element
	NeedsNames    func(args [][]byte) [][]byte     // the elements with these names
	NeedsRanks    func(c *Call) []version.Ranks    // the elements at these ranks
	NeedsMatches  func(c *Call) *version.Find      // the list elements with a value
	Needs         func(c *Call) version.Projection // anything else
	LoadsOperands bool                             // the handler calls [MultiKey.Operands]
	// NeedsBytes limits what is loaded of a long string; nil, or a nil range, means all of it. The
	// handler must then read the string with [Tx.Excerpt].
	NeedsBytes func(c *Call) version.ByteRange

	// OneElementArity is the most arguments, counted as for Arity, with which a write to a collection
	// changes only one element; 0: it may always change several. See [Command.WritesOneValue].
	OneElementArity int
	// Replaces names the key that a multi-key command overwrites. Only its head is loaded.
	Replaces Target
	// ReadsStrings marks a multi-key command that needs only the values of strings, and no causal context.
	ReadsStrings bool
	// CopiesKey marks a command that copies all of a key, which may take long.
	CopiesKey bool
	// KeepsSource marks such a command that does not delete the key which it has copied.
	KeepsSource bool
	// CrossesDBs is set if the one key argument stands for two keys: one in the client's database,
	// and one in Call.TargetDB.
	CrossesDBs bool
	// UndeclaredKeys reports whether the handler may use [Lookups] with these arguments.
	UndeclaredKeys func(args [][]byte) bool
	// BlockPolicy is set for a blocking command.
	BlockPolicy *BlockPolicy
	// Pops marks a command that takes jobs from a queue, and answers with them. NewTable sets it for
	// blocking writes.
	Pops bool
	// ReleaseBarrier says whether the command waits for the earlier writes of its pipeline. NewTable sets it.
	ReleaseBarrier ReleaseBarrier

	// Event names the keyspace event for a change to the key-th key; "" suppresses the event. By
	// default the event has the command's name. Spaces separate several events.
	Event func(c *Call, key int) string
	// EventsReversed publishes the event of the last key first.
	EventsReversed bool
	// AlwaysCreates marks a write that publishes "new" for a missing key even if it deletes the key
	// again, because the expiry that it sets has passed.
	AlwaysCreates bool
	// Touch says what the command means for LRU and LFU eviction.
	Touch Touch

	// MayGrow marks a command that can need more disk space.
	// NewTable sets it for commands with the flag "denyoom", and for writes that replace a key:
	// RENAME stores the new key before it removes the old one.
	MayGrow bool
	// Padding returns how many bytes beyond its arguments the command may store, as for an offset.
	// The arguments have not been parsed yet. It is optional.
	Padding func(args [][]byte) int64
	// Decompresses marks a command that may store many times the bytes of its arguments.
	Decompresses bool
	// ExpiryFirst marks a blind write that has an expiry between its key and its value.
	ExpiryFirst bool
	// Leaderless marks a read or a blind write that any owner coordinates without the slot's leader, as in Dynamo.
	Leaderless bool
	// ReadsStrictly marks a read-modify-write that reads its key from a strict quorum: from a
	// majority of the owners, whatever R is, and never from fallbacks.
	ReadsStrictly bool
	// Optimistic marks a step of a workspace. It fails rather than have a large collection sent between replicas.
	Optimistic bool
	// ReadsSlotTogether marks a read whose adjacent calls on one slot see a single-slot snapshot.
	ReadsSlotTogether bool

	// Internal marks a command that only nodes send. Its spec has only a name and an arity, and its
	// key is the first argument. Only internal commands set the rest of this group.
	Internal           bool
	ReturnsCell        bool // it replies with a copy of the cell or of a slice, or fails with [ErrLargeCopy]
	ReadsMonotonically bool // no later read may see less of the key
	ChecksWatch        bool // its failure aborts the transaction
	StoresCommitted    bool // it stores a write of a transaction that has committed
	IgnoresIntent      bool // it also runs on a key with a pending intent (intent.go)
	publishesNothing   bool // its write causes no keyspace event
	takesAnyKey        bool // also one that is longer than the limit has since become
	RemovesExpired     bool // its own event is the expiry of a hash's fields

	eventClass  wire.Events
	first, step int // the position of the first key, and the distance to the next
}

// Merge says how the replies for a command's keys combine into one.
type Merge uint8

const (
	MergeNone Merge = iota // one key only
	MergeList              // an array of the replies, in order
	MergeSum               // the sum of numbers
	MergeOK                // OK, if all are
)

// Target names the key that a command replaces.
type Target uint8

const (
	NoKey Target = iota
	FirstKey
	LastKey
)

// Grows reports whether the command can need more disk space.
func (c *Command) Grows() bool { return c.MayGrow }

// IsMultiKey reports whether the command treats its keys together, and not one by one.
func (c *Command) IsMultiKey() bool { return c.MultiHandler != nil }

// InOneSlot reports whether all keys of a command are in one slot.
func (c *Command) InOneSlot(args [][]byte) bool {
	at := c.KeyPositions(args)
	return !c.ReadsUndeclaredKeys(args) && !slices.ContainsFunc(at, func(i int) bool { return ring.Slot(args[i]) != ring.Slot(args[at[0]]) })
}

// OnlyReads reports whether the command with these arguments changes nothing.
func (c *Command) OnlyReads(args [][]byte) bool {
	return c.Class == Reading || c.Replaces == LastKey && len(c.KeyPositions(args)) == 1 // SORT or GEORADIUS without STORE
}

// WritesOneValue reports whether a write with these arguments changes at most one string, or one element
// of a collection. Deleting a key, or changing its expiry, counts as one value too.
func (c *Command) WritesOneValue(args [][]byte) bool {
	return len(args) <= c.OneElementArity || c.Kind == version.String && !c.IsMultiKey() && !c.Decompresses
}

// ReadsUndeclaredKeys reports whether a command may read keys that it does not name.
func (c *Command) ReadsUndeclaredKeys(args [][]byte) bool {
	return c.UndeclaredKeys != nil && c.UndeclaredKeys(args)
}

// KeyPositions returns the positions of the keys in args.
func (c *Command) KeyPositions(args [][]byte) (at []int) {
	for i := range c.Keys {
		first, last, step := c.Keys[i].Range(args)
		for p := first; p <= last; p += step {
			at = append(at, p)
		}
	}
	if c.CrossesDBs {
		at = append(at, at[0])
	}
	return at
}

// NoBytes is [Command.NeedsBytes] for a command that reads no bytes of a long string.
func NoBytes(*Call) version.ByteRange { return version.NoBytes }

// Touch is what a command means for the last use and the frequency of its keys.
type Touch uint8

const (
	TouchUses     Touch = iota // it uses them, unless the client has set NO-TOUCH
	TouchAlways                // it uses them in any case
	TouchNever                 // it only asks about them
	TouchDeletes               // it ends their history
	TouchRestores              // it begins the history of its key anew
)
