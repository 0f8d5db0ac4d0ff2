package resp

import (
	"slices"

	"github.com/dynaring/dynaring/resp/dispatch"
)

// This file is admission control for max-data. It runs only while max-data is set.

// assumedGrowth is the credit that has to be left for each command in a batch whose growth is
// unknown. Otherwise the batch runs first, so that admission control sees what it has stored.
const assumedGrowth = 1 << 20

// admitGrowth returns [dispatch.ErrOOM] if a command that grows data has to be refused. It waits
// while eviction is behind, before the command takes any lock. Package script checks the commands
// that a script calls.
func (b *batch) admitGrowth(r *dispatch.Command, args [][]byte) error {
	commands := []dispatch.Invocation{{Command: r, Args: args}}
	if r.Name == "exec" && b.ss.multi != nil && !b.ss.multi.broken {
		commands = b.ss.multi.commands
	}
	bytes := growthOf(commands)
	if bytes == 0 {
		return nil
	}
	if b.ss.multi != nil && r.Queued {
		bytes = 0 // EXEC pays
	} else if r.GrowthIsUnknown() && int64(len(b.chain.held)+len(b.Keys.Calls)) >= b.s.Bound.Credit()/assumedGrowth {
		b.flush()
	}
	if b.s.Bound.Spend(bytes) {
		b.growth += bytes
		return nil
	}
	return b.awaitCredit(slices.DeleteFunc(slices.Clone(commands), func(c dispatch.Invocation) bool { return c.Command.Growth(c.Args) == 0 }), bytes)
}

// awaitCredit is admitGrowth for commands that have found no credit, or a node that is full.
func (b *batch) awaitCredit(commands []dispatch.Invocation, bytes int) error {
	slots := slotsOf(commands)
	// A client whose previous command was refused has freed nothing since, and needs no new poll.
	full := len(b.steps) > 0 && b.steps[len(b.steps)-1].err == dispatch.ErrOOM && b.s.Bound.HasFullOwner(slots)
	if !full {
		b.flush()
		full = !b.s.Bound.Admit(b.Context, slots, bytes)
	}
	if full && slices.ContainsFunc(commands, b.isDeniedWhenFull) {
		return dispatch.ErrOOM
	}
	b.growth += bytes
	return nil
}

// runAdmitted calls run, which runs the commands admitted so far. Their bytes are in flight meanwhile.
func (b *batch) runAdmitted(run func()) {
	if b.growth > 0 {
		b.s.Bound.BeginWrite(b.growth)
		b.growth, b.inFlight = 0, b.inFlight+b.growth
		defer b.endWrites()
	}
	run()
}

// endWrites reports that the bytes in flight are stored. It comes before the replies, which may wait
// for a slow client.
func (b *batch) endWrites() {
	if b.inFlight > 0 {
		b.s.Bound.EndWrite(b.inFlight)
		b.inFlight = 0
	}
}

// isDeniedWhenFull reports whether a command is refused before it runs. A script without flags is
// not: it may only read or delete.
func (b *batch) isDeniedWhenFull(c dispatch.Invocation) bool {
	return c.Command.DenyOOM || b.s.scripts.DeclaresGrowth(&b.Caller, c.Command, c.Args)
}

// growthOf estimates how many bytes commands add to a node's data.
func growthOf(commands []dispatch.Invocation) (bytes int) {
	for _, c := range commands {
		bytes += c.Command.Growth(c.Args)
	}
	return bytes
}
