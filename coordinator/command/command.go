package command

import (
	"slices"

	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/storage/version"
)

// Class says what a command does to its key, which decides who runs it and
// whether it may be tried again.
type Class uint8

const (
	// Reading changes nothing: any owner runs it, more than one may.
	Reading Class = iota
	// Blind writes without reading: any owner runs it, once.
	Blind
	// RMW reads, then writes: the first owner that can be reached runs it,
	// once, so that without failures one node orders a key's changes.
	RMW
)

// Command is a command on a key, or on several, each by itself.
type Command struct {
	Name  string
	Class Class        // unless parse decides
	Kind  version.Kind // of key that it is on; String too if it is on all kinds
	// NeedsNames returns the elements of a collection that the command needs to know; nil: none.
	NeedsNames    func(args [][]byte) [][]byte
	NeedsAll      bool // it needs to know all elements
	LoadsOperands bool // it loads what it needs of each key itself (operands.go)
	// NeedsRanks returns which elements of a list it needs to know; nil: see all.
	NeedsRanks   func(c *Call) []version.Ranks
	OrOtherRanks bool // it needs to know these, or all others
	// NeedsMatches returns which elements of a list it looks for; nil: none.
	NeedsMatches func(c *Call) *version.Find
	// Needs returns what it needs to know, where none of the above says it.
	Needs func(c *Call) version.Projection
	// NeedsBytes returns which bytes of a string it needs; nil, or a nil range: all. It then looks at the string by Tx.Excerpt alone.
	NeedsBytes func(c *Call) version.ByteRange
	// Parse reads the options, before anything is done; optional.
	Parse func(c *Call) error
	// Handler carries the command out on one key. It sees and changes the key's cell by tx
	// alone, and must not wait for anything.
	Handler func(tx *Tx, c *Call) Reply
	// ChunkHandler is run for a part of a large collection that is too large to be loaded; optional.
	ChunkHandler func(f Snapshot, c *Call) (Sequence, error)
	Merge        Merge
	// MultiHandler carries the command out instead, if it treats its keys together. If it fails, it
	// must not have written anything.
	MultiHandler func(s *MultiKey, c *Call) (Reply, error)
	// Replaces says which of its keys it replaces, of which it only needs to know whether it exists.
	Replaces        Target
	UndeclaredKeys  func(args [][]byte) bool
	ExternalHandler func(w *Env, req Request, x External) (Spool, error)
	Event           func(c *Call, key int) string
	EventsReversed  bool
	BlockPolicy     *BlockPolicy // its client may wait
	CrossesDBs      bool         // its one key is two keys: in the client's database, and in another
	// Partly says what is missing, or differs from Redis, and why, for people.
	Partly string
	// Internal: nodes use it for parts of other commands, and clients do not see it.
	Internal bool
	// MayGrow: it may store more than there was, so a full disk refuses it. Those that only remove
	// something, or say when it ends, are the ones that Redis allows when it is out of memory.
	// RENAME and its like are refused: they store what they move before they remove it.
	MayGrow bool

	eventClass wire.Events // of the events that it causes

	arity, first, step int       // of an internal command; the others' are in docs
	keys               []KeySpec // where the keys are, by docs
}

// Merge says how the replies of a command's keys make one.
type Merge uint8

const (
	MergeNone Merge = iota // one key only
	MergeList              // an array of the parts, in order
	MergeSum               // the sum of numbers
	MergeOK                // OK, if all are
)

// Target is which one of its keys a command replaces.
type Target uint8

const (
	NoKey Target = iota
	FirstKey
	LastKey
)

// Grows reports whether the command may store more than there was.
func (c *Command) Grows() bool { return c.MayGrow }

// IsMultiKey reports whether the command treats its keys together, and not one by one.
func (c *Command) IsMultiKey() bool { return c.MultiHandler != nil }

// InOneSlot reports whether all keys of a command are in one slot.
func (c *Command) InOneSlot(args [][]byte) bool {
	at := c.KeyPositions(args)
	return !c.ReadsUndeclaredKeys(args) && !slices.ContainsFunc(at, func(i int) bool { return ring.Slot(args[i]) != ring.Slot(args[at[0]]) })
}

// OnlyReads reports whether a command with these words changes nothing.
func (c *Command) OnlyReads(args [][]byte) bool {
	return c.Class == Reading || c.Replaces == LastKey && len(c.KeyPositions(args)) == 1 // SORT or GEORADIUS without STORE
}

// ReadsUndeclaredKeys reports whether a command may read keys that it does not name.
func (c *Command) ReadsUndeclaredKeys(args [][]byte) bool {
	return c.UndeclaredKeys != nil && c.UndeclaredKeys(args)
}

// KeyPositions returns where the keys are among a command's words.
func (c *Command) KeyPositions(args [][]byte) (at []int) {
	for i := range c.keys {
		first, last, step := c.keys[i].Range(args)
		for p := first; p <= last; p += step {
			at = append(at, p)
		}
	}
	if c.CrossesDBs {
		at = append(at, at[0])
	}
	return at
}

func NoBytes(*Call) version.ByteRange { return version.NoBytes }
