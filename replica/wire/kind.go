package wire

import (
	"errors"
	"time"

	"github.com/dynaring/dynaring/replica/peer"
)

// Kinds of requests between nodes. The replica answers Apply, Read, Scan, Count, Rows and
// those from Hint to Probe. The others belong to the packages above; they are numbered here
// so that no two packages choose the same number.
const (
	KindApply        uint8 = 1 + iota // merge cells
	KindRead                          // compare and fetch cells
	KindScan                          // a page of a slot range
	KindCount                         // live keys of a slot range, and how long they live
	KindExec                          // a client's command, passed on to an owner
	KindHistory                       // membership
	KindStatus                        // what a node knows of itself
	KindHint                          // cells for an owner that could not be reached
	KindHashes                        // hashes of slots, or of their leaves
	KindList                          // keys and digests of a slot's leaves
	KindInspect                       // what is held of keys, after all queued work
	KindCollect                       // drop dead cells that every owner holds
	KindProbe                         // whether the disk answers
	KindCompare                       // compare everything with the other owners now
	KindBroadcast                     // what a client published, or a question about who subscribed
	KindGreet                         // the answering node's history, unless it has the given digest
	KindRows                          // a page of a slot range, as the rows are stored
	KindFields                        // a page of the fields of a large collection
	KindPull                          // take in a large collection of the asking node
	KindProxy                         // a request for another node, which the asking node may not reach
	KindFencing                       // which start of the asking node this is (package fencing)
	KindWait                          // which of the asking node's clients wait for keys (package waitq)
	KindWake                          // there may be something for clients that wait
	KindCommitRecord                  // keep what a transaction has written, or forget it
	KindTxn                           // carry out a transaction's commands in its turn
	KindClock                         // what the answering node's own clock says, and those of others
	KindScriptStore                   // scripts and functions that all nodes keep
	KindSubscribe                     // tell the asking node from now on what is new (package changefeed)
	KindChanges                       // what has changed on the asking node
	KindFailure                       // why the asking node is about to stop, as text
	KindReport                        // KindChanges with digests
	KindChunk                         // the next chunk of a large reply to a forwarded read
	KindWaitSeen                      // KindWait, with the states in which readers have seen their streams
)

// VersionChunks brought KindChunk.
const VersionChunks peer.Version = 4

// Codes of failed requests. Packages above number theirs from CodeOthers.
const (
	CodeMalformed  peer.Code = 1 + iota // the request cannot be read: nothing was done
	CodeRefused                         // the disk is full: nothing was stored
	CodeClosed                          // the node is shutting down: nothing was stored
	CodeOverloaded                      // too much work waits: nothing was done
	CodeFailed                          // the store failed: some of it may have been done
	CodeStale                           // the message is too old: nothing was done, it may be resent
	CodeHintsFull                       // hints for the owner are at their bound: nothing was stored
	CodeDamaged                         // a row is damaged: its cell was neither read nor changed
	CodeOthers     peer.Code = 64

	// CodeLoading is a code of the coordinator: it cannot run commands, or answer for slots,
	// yet. Nothing was started.
	CodeLoading = CodeOthers + 16
	// CodeNotOwner: as far as the node knows, it is no present owner of a slot that it was
	// asked about. So a cell that it does not hold may still exist.
	CodeNotOwner = CodeLoading + 1
	// CodeNoAnswer: a request that was to be passed on to another node has got no answer there.
	CodeNoAnswer = CodeNotOwner + 1
	// CodeUnknownKind: the node does not know requests of this kind.
	CodeUnknownKind = CodeOthers
)

// ErrMalformed: bytes from a peer that are not what their kind says.
var ErrMalformed = errors.New("malformed message")

// MaxMessageAge is how long ago, by the sender's clock, a peer may have sent cells for them
// to be accepted. OpLifetime is how long cells may stay in memory between being read and
// being sent. Once both have passed, a dropped cell cannot come back from a queue, or from a
// process that was frozen (invariant: no resurrection).
const (
	MaxMessageAge = 5 * time.Second
	OpLifetime    = 5 * time.Second
	// MaxBusy is how long a client's request may take while the nodes that it needs still
	// answer others. After that, its messages would be too old.
	MaxBusy = 4 * time.Second
	// MaxForwarded is the same for commands that another node runs. That node ends them within
	// MaxBusy, but where all processors are busy its answer may come late.
	MaxForwarded = MaxBusy * 3 / 2
	// BusyDisk is how long a node may answer no request of a kind and still count as busy,
	// not as down. A sync may take long on a disk with much to write, and incoming tables
	// delay writes.
	BusyDisk = time.Second
	// silentNode is how long a node that runs commands for this one may not be heard at all. It is well below
	// the default timeout: a node that answers others for a moment, and is then lost, must not make a client wait for longer.
	silentNode = 400 * time.Millisecond
)

// Patience returns how long a node waits for requests of a kind to other nodes, although
// their deadline is over ([peer.Options]).
func Patience(kind uint8) peer.DeadlineExtension {
	switch kind {
	case KindApply, KindHint, KindRead, KindProxy:
		return peer.DeadlineExtension{Max: MaxBusy, Idle: BusyDisk}
	case KindExec: // other owners can run the commands that come next
		return peer.DeadlineExtension{Max: MaxForwarded, Idle: BusyDisk, Suspect: silentNode}
	}
	return peer.DeadlineExtension{}
}
