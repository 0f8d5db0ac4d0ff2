package budget

// Costs, in bytes of memory.
const (
	// PerHeldByte is for a value that a transaction loads, and for each version that it makes.
	PerHeldByte = 2
	// PerCarriedByte is for arguments and replies, which are copied on their way between nodes.
	PerCarriedByte = 4
	// PerSelectedByte is for the elements that a command loads, and its reply or its removal of them.
	PerSelectedByte = 8
	// PerStoredByte is for what one commit writes. The messages to the replicas, the write-ahead log and
	// each stage of the store's flush have a copy.
	PerStoredByte = 20

	// PerArgument is for each argument of a command.
	PerArgument = 128
	// PerEntry is for each element that a command adds, and for each key that a transaction has used.
	PerEntry = 1 << 10
	// PerCall is for each command or key that a transaction runs at once.
	PerCall = 6 << 10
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
