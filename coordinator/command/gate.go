package command

import (
	"fmt"

	"github.com/dynaring/dynaring/replica/peer"
	"github.com/dynaring/dynaring/storage/version"
)

// Versions of the protocol between nodes that brought something for clients. During a rolling upgrade, a
// feature is refused until all members speak its version.
const (
	VersionLists     peer.Version = 3 // lists, sorted sets, streams, scripts, tracking, transactions over several slots
	VersionLongNames peer.Version = 4 // members and fields that are longer than a key
)

// Gate tells which features a cluster of several releases may use. Its methods must not block.
type Gate interface {
	// Upgraded reports whether all members speak a version.
	Upgraded(v peer.Version) bool
	// Require is called before something is stored that only nodes of that version can hold. From then on
	// no older node can join.
	Require(v peer.Version)
}

// Upgraded reports whether all members speak a version.
func (w *Env) Upgraded(v peer.Version) bool { return w.Gate == nil || w.Gate.Upgraded(v) }

// MayStore reports whether all members speak a version, and if so keeps older nodes from joining.
func (w *Env) MayStore(v peer.Version) bool {
	ok := w.Upgraded(v)
	if ok && w.Gate != nil {
		w.Gate.Require(v)
	}
	return ok
}

// checkNames returns the error of an edit that sets a name which nodes of the previous release would refuse.
func (w *Env) checkNames(e *version.Edit) error {
	for i := range e.Changes {
		if n := len(e.Changes[i].Name); n > w.MaxKey && !w.MayStore(VersionLongNames) {
			return Fault(fmt.Sprintf("ERR %s of %d bytes is longer than the limit of %d bytes (--max-key), "+
				"which holds until all nodes of the cluster run this release: upgrade the others first", ElementNoun(e.Kind), n, w.MaxKey))
		}
	}
	return nil
}

// versionShortCursors is the version from which nodes understand short cursors.
const versionShortCursors peer.Version = 4

// ShortCursors reports whether this node hands out short cursors: whether every member can continue them.
// A node that takes a short cursor for a long one goes back in the scan, so it repeats elements and misses none.
func (w *Env) ShortCursors() bool { return w.Upgraded(versionShortCursors) }
