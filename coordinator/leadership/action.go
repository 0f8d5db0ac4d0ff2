package leadership

// Action is something that the machine's caller has to do: a value of one of the types in this file.
type Action any

// These actions work the gate, which lets updates into the slots that this node leads. They must take effect before
// the next step.
type (
	// Open lets updates begin on some slots, in the current epoch. It answers an [Acquire].
	Open struct {
		ID    ID
		Slots Slots
	}
	// Drain lets no further update begin on some slots. [Drained] follows once those under way are over.
	Drain struct {
		ID    ID
		Slots Slots
	}
	// CloseAll lets no further update begin on any slot.
	CloseAll struct{}
	// Publish replaces the Epochs by which the node judges updates, copies and commit records.
	Publish struct{ Epochs Epochs }
)

// These actions are messages.
type (
	// Send sends a message, which may be for this node. [Answered] or [Unanswered] follows, unless Round is 0.
	Send struct {
		Round RoundID
		To    string
		Message
	}
	// Reply answers a [Received].
	Reply struct {
		ID ID
		Answer
	}
)

// These actions are work for a peer. [Served] follows each.
type (
	// Probe calls a node, because an idle connection proves nothing.
	Probe struct {
		ID   ID
		Node string
	}
	// AwaitCommits waits for the commits that this node has begun, and for the commit records of revoked epochs that it
	// is storing. It may give up, and then names their slots. From now on, the node's transactions must renew the locks
	// that they hold before they commit.
	AwaitCommits struct{ ID ID }
	// RecoverRecords stores the writes of this node's commit records at their quorums. It may give up likewise.
	RecoverRecords struct{ ID ID }
	// FindUpdates names those of some slots on which an update has begun in a [Epochs.Revision], or a later one.
	FindUpdates struct {
		ID       ID
		Slots    Slots
		Revision uint64
	}
)

// These actions report outcomes.
type (
	// Finish answers a [Confirm], a [RequestLease], a [Release], a [RevokeHolder], or an [Acquire] that has failed.
	Finish struct {
		ID     ID
		Result Result
		Slots  Slots // of a Confirm: those on which a contender may have missed the update
	}
	// Verdict says what the probers have found. From now on Via relays the messages to the node; "": nobody does.
	Verdict struct{ Node, Via string }
	// TakingOver says that this node is about to lead in place of an absent contender.
	TakingOver struct{ From string }
	// Revoking says that this node has all members revoke the epochs of a silent node, up to one.
	Revoking struct{ NodeEpoch }
)

// Result is how an operation has ended.
type Result uint8

// The results.
const (
	OK       Result = iota
	Retry           // a peer is busy, or something has changed meanwhile
	NoProber        // a peer does not answer, and neither does any prober
)

func (r Result) String() string { return [...]string{"ok", "retry", "no prober"}[r] }
