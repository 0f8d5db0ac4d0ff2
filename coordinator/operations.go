package coordinator

import (
	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/replica"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/storage/version"
)

// Read is one cell to be read at R.
type Read struct {
	Key wire.Key // used until Coordinator.Read returns
	R   int      // 0: the node's own; capped by the preference list's width
	// Projection: only these fields are read; the cell may have others, which may be out of date.
	Projection version.Projection
	// MayDefer: the read may end with ErrDeferred, where its batch has loaded enough.
	MayDefer bool

	// The outcome. Cell is the merge of what R owners hold, nil if they hold nothing. Where
	// too few owners answer, fallbacks that keep something for owners count too, but only
	// an owner can say that there is nothing.
	Cell *version.Cell
	Err  error // *NoQuorumError, ErrLoading
}

// Write is one operation to be stored at W.
type Write struct {
	Update replica.Update // its key and closures are used until Coordinator.Write returns
	R, W   int            // 0: the node's own; capped by the preference list's width
	// CheckFirst reads the key at R before the operation, as a
	// read-modify-write must: what is newer elsewhere is merged into the
	// local replica first.
	CheckFirst bool
	// Number: the write sets a number. The key is read first for it, too: it may be a counter elsewhere.
	Number bool
	// Seen is what the client had seen of the key, if it says so. Where this node lacks some of that, the
	// key is read first, too: it may lack more that the write is to remove.
	Seen *version.Context
	// Latest: once the write is acknowledged, plain reads show it, and none that was acknowledged before it
	// began, whatever the clocks say. Others keep the place that their time gives them.
	Latest bool
	// StandIn lets a node carry the write out although it is no present owner, because the
	// node that passed the write on can reach no owner.
	StandIn bool
	// Held is what the owner that has passed the write on held of the key. It counts as that
	// owner's answer where the key is read first.
	Held command.OriginState
	// Together marks the writes of a transaction. Those on one slot are next to each other
	// in the call, and are carried out in one turn, or not at all.
	Together bool
	Bytes    int // approximate size of what it carries

	// Err is nil where W nodes stored it, or there was nothing to store. Else it is
	// Update.Err (refused, nothing stored), *NoQuorumError, ErrNotOwner, ErrLoading or
	// ErrBusy (not started), *UncertainError, or the local replica's refusal. NotStarted
	// tells whether another node may carry it out.
	Err error
}
