package quorum

// Mode says what a [Write] stores.
type Mode uint8

const (
	// Put is Dynamo's put, as in DPUT: the new version replaces those in its causal context, and
	// becomes a sibling of the others.
	Put Mode = iota
	// Overwrite is a Put without a context, as in SET. Plain reads must show it instead of any write
	// that was acknowledged before it began, whatever the clocks say (put_restamp.go).
	Overwrite
	// Committed stores what is already decided, such as a cell of a committed transaction. It needs
	// neither its slot's leadership nor its database's home.
	Committed
	// ReadOnly stores nothing. It takes its place among the slot's writes, as a read in a transaction must.
	ReadOnly
)

// FirstRead says how a [Write]'s key is read, and merged into the local replica, before its operation
// runs (put_read_first.go).
type FirstRead uint8

const (
	// NoRead is for an operation that does not depend on the old value.
	NoRead FirstRead = iota
	// TryRead reads the key at R, but the write goes ahead if that fails. A SET of a number needs it, as the key
	// may be a counter at other replicas. So does a write that publishes "new" or "expired", by what it replaces
	// (invariant: true events).
	TryRead
	// QuorumRead is for a read-modify-write such as INCR, which fails unless the key is read at R.
	QuorumRead
	// StrictRead is a QuorumRead of a strict quorum, whatever R is: a majority of the owners has to
	// answer, and so has every healthy owner. The answers of fallbacks do not count.
	StrictRead
	// OptimisticRead is a QuorumRead for [Leader.Prepare] that fails if the local replica could catch up only by loading a
	// large collection. The transaction then sends its commands, which name the fields that they need.
	OptimisticRead
)

// NeedsLeader reports whether the write is a read-modify-write.
func (w *Write) NeedsLeader() bool { return w.Read >= QuorumRead }

// IsLed reports whether the write needs its slot's leadership, and so has to go through [Leader].
func (w *Write) IsLed() bool { return w.NeedsLeader() || w.Ordered }
