package login

// State is what a node knows of the cluster's users. After a start it only rises.
type State uint8

// The states.
const (
	// Unjoined: the node has no cluster. It goes by its own settings, and serves only commands
	// that reach neither data nor other nodes.
	Unjoined State = iota
	// Loading: the node is a member, but its data directory is new, stale or damaged. It serves
	// hardly any command.
	Loading
	// LastKnown: the node has the cluster's users, but may have missed changes. It serves all
	// commands.
	LastKnown
	// Current: since its start, the node has compared its users with enough members to have every
	// acknowledged change. Logins are provisional until then.
	Current
)

// Learnt reports whether the node goes by the cluster's users.
func (s State) Learnt() bool { return s >= LastKnown }
