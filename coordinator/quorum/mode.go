package quorum

// Mode says what a [Write] needs besides being stored at W.
type Mode uint8

// These modes need no quorum read.
const (
	// Put is Dynamo's put, as in DPUT: the new version replaces those in its causal context, and
	// becomes a sibling of the others.
	Put Mode = iota
	// Overwrite is a Put without a context, as in SET. Plain reads must show it instead of any write
	// that was acknowledged before it began, whatever the clocks say (restamp.go).
	Overwrite
	// Committed stores what is already decided, such as a cell of a committed transaction. It needs
	// neither its slot's leadership nor its database's home.
	Committed
	// LocalRead is an OrderedRead of the local replica alone.
	LocalRead
)

// These modes take the slot's leadership, read the key at R, and merge the result into the local
// replica before the operation runs (read_first.go).
const (
	// ReadModifyWrite writes what follows from the old value, as in INCR.
	ReadModifyWrite Mode = LocalRead + 1 + iota
	// Strict is a ReadModifyWrite that reads a strict quorum, whatever R is: a majority of the owners
	// has to answer, and so has every healthy owner. The answers of fallbacks do not count.
	Strict
	// RemoveExpired is the ReadModifyWrite that removes a hash's expired fields (final_expiry.go).
	RemoveExpired
	// OrderedRead is a read that takes its place among the slot's writes, as in a transaction.
	OrderedRead
	// CheckWatch checks that a watched key is unchanged.
	CheckWatch
)

// ReadsFirst reports whether the operation must not run unless its key has been read at R.
func (m Mode) ReadsFirst() bool { return m >= ReadModifyWrite }

// isRead reports whether the client has sent a read, whose errors must not speak of a write.
func (m Mode) isRead() bool { return m == OrderedRead || m == LocalRead }

// stores reports whether the operation may change its key.
func (m Mode) stores() bool { return !m.isRead() && m != CheckWatch }
