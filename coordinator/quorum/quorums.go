package quorum

import (
	"log/slog"
	"sync"
	"sync/atomic"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/replica"
	"github.com/dynaring/dynaring/replica/panics"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/storage/version"
)

// Options configure Quorums.
type Options struct {
	Feed   Feed         // nil: no node follows this one's changes
	Logger *slog.Logger // required
	// Panics contains a panic while a write is planned; nil: it ends the process.
	Panics *panics.Guard
}

// Quorums runs this node's quorum reads and writes. Its methods may be called from any goroutine
// once Attach has returned. Stale replicas are repaired only while Run runs.
type Quorums struct {
	Counters Counters

	opts       Options
	log        *slog.Logger
	router     *route.Router
	peers      route.Peers
	replica    *replica.Replica
	leadership Leadership
	locks      SlotLocks

	writesInFlight InFlight
	repairs        repairQueue
	piggyback      piggyback

	// The pools of drivers are not global, because a driver's timer and channel belong to the
	// synctest bubble of one test.
	readers, writers sync.Pool
}

// New returns the Quorums of the node that has the replica r.
func New(opts Options, router *route.Router, r *replica.Replica) *Quorums {
	q := &Quorums{opts: opts, log: opts.Logger, router: router, peers: router.Peers(), replica: r}
	q.writesInFlight.Init()
	q.repairs.init(&q.Counters)
	q.readers.New, q.writers.New = q.newReader, q.newWriter
	return q
}

// Attach connects writes to the transaction layer, which is built on top of Quorums and so cannot
// be an argument of New. It must be called before the first write.
func (q *Quorums) Attach(leadership Leadership, locks SlotLocks) {
	q.leadership, q.locks = leadership, locks
}

// SiblingBuckets is how many numbers of siblings Counters tells apart.
const SiblingBuckets = 3

// Counters count events since New. coordinator.Stats describes each of them.
type Counters struct {
	Diverged [SiblingBuckets]atomic.Uint64

	Reads, Writes, NoQuorum, Uncertain, Hedges                atomic.Uint64
	Stragglers, Missed                                        atomic.Uint64
	HintsSent, HintsFailed, LateCovered, StandIns             atomic.Uint64
	RepairsQueued, RepairsDone, RepairsFailed, RepairsDropped atomic.Uint64
}

// countSiblings counts a cell that was read, if its versions have diverged (Dynamo, SOSP 2007,
// section 6.3).
func (n *Counters) countSiblings(cell *version.Cell) {
	if cell != nil && len(cell.Versions) > 1 {
		n.Diverged[min(len(cell.Versions)-1, SiblingBuckets)-1].Add(1)
	}
}

// Read is one cell to be read at R.
type Read struct {
	Key wire.Key // used until Coordinator.Read returns
	R   int      // 0: the node's own; capped by the preference list's width
	// Projection: only these fields are read; the cell may have others, which may be out of date.
	Projection version.Projection
	// MayDefer: the read may end with ErrDeferred, where its batch has loaded enough.
	MayDefer bool
	// Monotonic: the client's later reads must not return an older cell than this one, even if they
	// ask other owners. So read repair completes before the read returns. WATCH needs that: a GET
	// that missed a write which WATCH has seen would let EXEC overwrite the write.
	Monotonic bool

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
	// ReadFirst reads the key at R before the operation, as a
	// read-modify-write must: what is newer elsewhere is merged into the
	// local replica first.
	ReadFirst bool
	// SetsNumber: the write sets a number. The key is read first for it, too: it may be a counter elsewhere.
	SetsNumber bool
	// Seen is what the client had seen of the key, if it says so. Where this node lacks some of that, the
	// key is read first, too: it may lack more that the write is to remove.
	Seen *version.Context
	// Restamp: once the write is acknowledged, plain reads show it, and none that was acknowledged before it
	// began, whatever the clocks say. Others keep the place that their time gives them.
	Restamp bool
	// StandIn lets a node carry the write out although it is no present owner, because the
	// node that passed the write on can reach no owner.
	StandIn bool
	// OriginState is what the owner that has passed the write on held of the key. It counts as that
	// owner's answer where the key is read first.
	OriginState command.OriginState
	// InTxn marks the writes of a transaction. Those on one slot are next to each other
	// in the call, and are carried out in one turn, or not at all.
	InTxn bool
	Bytes int // approximate size of what it carries

	// Err is nil where W nodes stored it, or there was nothing to store. Else it is
	// Update.Err (refused, nothing stored), *NoQuorumError, ErrNotOwner, ErrLoading or
	// ErrBusy (not started), *UncertainError, or the local replica's refusal. NotStarted
	// tells whether another node may carry it out.
	Err error
}
