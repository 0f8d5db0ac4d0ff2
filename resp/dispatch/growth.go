package dispatch

import "github.com/dynaring/dynaring/coordinator/command/proto"

// About what a write adds to a node's data besides its arguments: for its key, and for each
// argument after the first value.
const rowCost, elementCost = 64, 20

// Growth estimates how many bytes the command adds to a node's data; 0 if it adds none. It is only
// a lower bound where [Command.GrowthIsUnknown] says so.
func (r *Command) Growth(args [][]byte) int {
	if !r.DenyOOM && !(r.IsScript && r.Writes) {
		return 0
	}
	bytes := rowCost + elementCost*max(0, len(args)-3)
	for _, a := range args[1:] {
		bytes += len(a)
	}
	if r.OnKeys != nil && r.OnKeys.Padding != nil {
		bytes += int(min(max(0, r.OnKeys.Padding(args)), proto.MaxBulk))
	}
	return bytes
}

// GrowthIsUnknown reports whether the command may store far more than [Command.Growth], and yet
// run in one batch with others. Multi-key commands such as COPY always run alone.
func (r *Command) GrowthIsUnknown() bool {
	return r.IsScript && r.Writes || r.OnKeys != nil && r.OnKeys.Decompresses
}
