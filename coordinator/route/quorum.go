package route

// Quorum is how many replicas a client waits for (Dynamo, section 4.5).
type Quorum struct {
	R, W int // 0: the default of the node that runs the request
	// TwoSites makes a write wait until a quorum of another site has stored it too.
	TwoSites bool
	// Strict marks a write of a strict key, and all calls of a transaction with one. They need a majority of their keys' owners.
	Strict bool
}

// ReadQuorum returns the R of a request that asks for so many answers (0: this node's R), capped
// by the width of its preference list.
func (rt *Router) ReadQuorum(asked, width int) int { return quorumSize(asked, rt.opts.R, width) }

// WriteQuorum is ReadQuorum for W.
func (rt *Router) WriteQuorum(asked, width int) int { return quorumSize(asked, rt.opts.W, width) }

func quorumSize(asked, own, width int) int {
	if asked <= 0 {
		asked = own
	}
	return max(1, min(asked, width))
}

// SlotWriteQuorum returns the W of a write in a slot, and the width of the slot's preference list. Both are 0 without a ring.
func (rt *Router) SlotWriteQuorum(asked Quorum, slot uint16) (w, width int) {
	r := rt.Ring()
	if r == nil {
		return 0, 0
	}
	width = r.Lookup(slot).Width
	return rt.WriteQuorum(asked.W, width), width
}
