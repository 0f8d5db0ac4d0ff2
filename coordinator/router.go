package coordinator

import (
	"time"

	"github.com/dynaring/dynaring/replica/peer"
	"github.com/dynaring/dynaring/ring"
)

// Peers are the other nodes, as peer.Peers reaches them. The coordinator
// never calls its own node.
type Peers interface {
	// Call sends a request and returns at once. done is called exactly once, must not
	// block, and may use the reply's body only until it returns.
	Call(to string, class peer.Class, kind uint8, body []byte, deadline time.Time, done func(peer.Reply))
	// Up reports whether a call has a chance now. It never blocks.
	Up(name string) bool
	// Speaks reports whether a peer understands what a version brought.
	Speaks(name string, v peer.Version) bool
}

// View is the cluster as this node knows it: immutable.
type View struct {
	Ring *ring.Ring // nil: not known yet
	// Alive tells which members the gossip believes to be alive; nil: all. It only puts the
	// others last: whether a peer can be asked is for Peers.Up to say.
	Alive map[string]bool
}

// Views gives the current View: one atomic load.
type Views interface{ View() View }
