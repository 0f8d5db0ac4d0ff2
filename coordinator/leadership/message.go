package leadership

// Kind says what a Message asks for.
type Kind uint8

// The kinds, in the order of their codes on the wire.
const (
	KindRequest Kind = iota // grant the Slots
	KindRecall              // give up the Slots
	KindProber              // call the Subject
	KindBarrier             // revoke epochs, and finish the commits under way
	KindRecover             // recover the commit records
	KindConfirm             // name the Slots that were updated since the sender's epoch Of was revoked
	KindLease               // promise to tell the sender of writes around it
	KindRelease             // give up that promise
	numKinds
)

func (k Kind) String() string {
	return [...]string{"Request", "Recall", "Prober", "Barrier", "Recover", "Confirm", "Lease", "Release"}[k]
}

// Message is a request to another Machine.
type Message struct {
	Kind Kind
	Stamp
	Slots   Slots
	Since   int64 // as in [Acquire]
	Subject string
	Of      Epoch
	Ring    uint64 // of a lease: the [Ring.ID] of the sender

	// Of a barrier.
	Absent      []string
	Revocations []NodeEpoch
}

// Answer is the reply to a Message.
type Answer struct {
	OK bool // else the node is busy
	Stamp
	Reaches    bool        // the prober has an answer from the Subject
	Slots      Slots       // that are unfinished, or were updated
	Contenders []NodeEpoch // of the Message's slots, each with the last epoch in which it was granted any

	// Of a barrier.
	Revocations []NodeEpoch
	Processes   []Process

	// Of a grant.
	Handovers uint64
}
