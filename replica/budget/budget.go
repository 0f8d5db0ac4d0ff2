package budget

// Costs, in bytes of memory.
const (
	// PerHeldByte is for a value that a transaction loads, and for each version that it makes.
	PerHeldByte = 2
	// PerCarriedByte is for arguments and replies, which are copied on their way between nodes.
	PerCarriedByte = 4
	// PerSelectedByte is for the elements that a command loads, and its reply or its removal of them.
	PerSelectedByte = 6
	// PerStoredByte is for what one commit writes. The request, the cell, the message to the replicas, the
	// store's batch and its log have a copy each, and Pebble's flush of a long row makes four more.
	PerStoredByte = 10
	// PerValueByte is for one string or element. It is more than PerStoredByte, so that whatever a node
	// has accepted can be renamed, copied and restored there, under a longer key or clock.
	PerValueByte = PerStoredByte + 1
	// PerCopiedByte is for a large collection that a transaction copies. Its commit record can be so
	// large that the cost of recovering it counts too.
	PerCopiedByte = 14

	// PerArgument is for each argument of a command.
	PerArgument = 128
	// PerQueued is for each command after a MULTI.
	PerQueued = 512
	// PerElement is for each element of a collection that a command makes.
	PerElement = 640
	// PerChangedElement is for each element that a request writes to a large collection, whose row stays in memory until the commit.
	PerChangedElement = 320
	// PerRemovedElement is for each element that it removes from one.
	PerRemovedElement = 160
	// PerKey is for each key that a transaction has used.
	PerKey = 1 << 10
	// PerCall is for each key of one command, such as MSET, in a transaction. It includes PerKey.
	PerCall = 3 << 10
)

// Limit is how many bytes of memory a request may cost. The zero Limit allows everything.
type Limit int64

// Allows reports whether a cost is within the limit.
func (l Limit) Allows(cost int) bool { return l == 0 || Limit(cost) <= l }

// Check returns a [Refusal] if a cost exceeds the limit.
func (l Limit) Check(cost int) error {
	if l.Allows(cost) {
		return nil
	}
	return Refusal{Need: cost, Limit: l}
}

// MaxHeld returns how many bytes of a collection's elements a command may load; 0: any number.
func (l Limit) MaxHeld() int { return int(l) / PerSelectedByte }

// Lower returns the lower of two limits.
func (l Limit) Lower(other Limit) Limit {
	if l == 0 || other == 0 {
		return max(l, other)
	}
	return min(l, other)
}
