package txn

import (
	"context"
	"errors"
	"time"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/forward"
	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/coordinator/waitq"
	"github.com/dynaring/dynaring/replica"
	"github.com/dynaring/dynaring/replica/budget"
	"github.com/dynaring/dynaring/replica/knobs"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring/outlier"
)

// Errors of [Run]. Nothing has taken effect after any of them, except after those of [MayHaveCommitted].
var (
	// ErrRetry says that the transaction has met a lock that it may not wait for, or has lost one.
	// Run handles it by running the body again. A body may return it to ask for that.
	ErrRetry = errors.New("the transaction has to be retried")
	// ErrTooLarge says that the transaction writes more than its commit record may hold.
	ErrTooLarge error = command.Fault("ERR the transaction writes more than --whole-limit allows: nothing was stored. " +
		"Write less at a time, " + budget.WithoutMulti + ", or raise --whole-limit")
)

// ErrUncertain says that the transaction is in doubt: recovery commits all of it, or none of it.
const ErrUncertain = command.Fault("UNCERTAIN too few nodes answered in time: the transaction takes effect as a whole, now or in a moment, or not at all")

// MayHaveCommitted reports whether a transaction that has ended with err must not run again.
func MayHaveCommitted(err error) bool {
	return err == nil || err == ErrUncertain || err == command.ErrOneSite
}

// Cluster is what a transaction needs of the nodes.
type Cluster interface {
	// Route returns the node that runs commands of a class on a slot; "" is this node.
	Route(slot uint16, class command.Class) (node string, err error)
	// Forward has another node run commands, and fills in each Reply or Err.
	Forward(ctx context.Context, node string, x *forward.Exec)
	// GivesReceipts reports whether Forward knows the outcome of writes although their leader is lost.
	GivesReceipts(route.Quorum) bool
	// StoresFirst reports whether a slot's leader stores writes before their copies are admitted, although they have copies.
	StoresFirst(asked route.Quorum, slot uint16) bool
	// MayBeBulk reports whether a key may be a very large collection. It asks no other node.
	MayBeBulk(key wire.Key) bool
	// MayDropExpired reports whether the leader of a key may be able to drop much that has expired in it.
	MayDropExpired(key wire.Key) bool
	// Owns reports whether this node has a replica of a slot.
	Owns(slot uint16) bool
	// NewWorkspace returns a workspace over that replica.
	NewWorkspace(ctx context.Context) *replica.Workspace
	// KeyAge returns for how long a key has been unchanged in that replica, at least.
	KeyAge(key wire.Key) time.Duration
	// CausalTime returns the time, which is later than any that a node has read before it sent this node a message.
	CausalTime() time.Time
	// CatchUp brings that replica up to date on some keys, as far as it can.
	CatchUp(ctx context.Context, keys []wire.Key)
	// ReachesOtherSite reports whether a second site may confirm a write now.
	ReachesOtherSite() bool
	// Ejection returns why this node is ejected; zero: it is not.
	Ejection() outlier.Ejection
	// MayHaveFullDisk reports whether some node, this one included, is known to have trouble storing.
	MayHaveFullDisk() bool
	// CheckQuorum fails if this node reaches fewer members than a commit at w needs.
	CheckQuorum(w int) error
	// Begin begins a two-phase commit.
	Begin(o Options, earlier *Refusals) TwoPhase
	// Merger returns the node's Merger.
	Merger() *Merger
	// Knobs returns the node's switches of fast paths.
	Knobs() *knobs.Knobs
}

// Session is the client that a transaction runs for.
type Session struct {
	Env          *command.Env
	route.Quorum // of the commit
	// Executor runs the calls that need no message to another node.
	Executor Executor
}

// Executor runs a client's calls, and fills in each Reply or Err.
type Executor interface {
	// NewExec returns a frame without commands that has the client's current protocol and quorums. A
	// script may change the protocol from one call to the next.
	NewExec() forward.Exec
	// RunAsLeader runs calls on slots that this node leads. It applies those on one slot in one step
	// of the slot's lane, and replicates their writes. The calls are sorted by slot.
	RunAsLeader(ctx context.Context, calls []*command.Call)
	// RunSingle runs each call by itself, on the single-key path.
	RunSingle(ctx context.Context, calls []command.Call)
	// CountLookups counts the keyspace hits and misses of calls that have run without it.
	CountLookups(found, missed int64)
}

// Flush takes part in a transaction that flushes databases. An error aborts the transaction.
type Flush interface {
	// BeforeCalls comes before each batch of calls, and may execute others first.
	BeforeCalls(calls []command.Call) error
	// BeforeCommit is called under all slot locks.
	BeforeCommit() error
}

// Options are what is known of a transaction before it runs.
type Options struct {
	Session
	// Slots are locked together with those of the first calls. To lock a slot later is a try-lock,
	// which costs a retry if it fails.
	Slots []uint16
	// ReadsKeyspace has the leaders hold plain writes back from the lock on, and not only from a slot's first call.
	ReadsKeyspace bool
	// Watch aborts the transaction with [command.ErrChanged] if one of the keys has changed.
	Watch []Watched
	// Wait says how long it waits for its locks, and Busy how long other writers wait for them.
	Wait WaitPolicy
	Busy BusyPolicy
	// Implicit is set if no client has asked for the transaction (implicit.go).
	Implicit Implicit
	// Suspects are the slots that count as contended if a JoinedPipeline finds a lock taken; nil: all. It then tries the others.
	Suspects []uint16
	// OnPrepared is called when all writes are prepared, with the time that this has taken. Its error aborts the transaction.
	// It needs TryLock.
	OnPrepared func(took time.Duration) error
	// Announcements returns what has to be sent when no read can miss the writes any more, and before an ordered read shows one.
	// They need [quorum.Quorums.MayAnnounce], and beside a failure they are not started.
	Announcements func() []Announcement
	// Held is the memory that the caller takes for the transaction, as package budget counts it.
	Held int

	// Merged is how many transactions the body runs, with [Txn.Next] between them; 0: it is one by itself.
	Merged int
	// MergeBytes is the size of the body's arguments. If it is set, the body may run on another client's goroutine, in
	// one commit with other bodies (merge.go). If it fails there, it runs again by itself.
	MergeBytes int

	// Ticket marks the pop of a blocked client, whose node settles the outcome even if the slot's leader dies.
	// Merged pops run in the order of their Tickets.
	Ticket waitq.Ticket
	// Queued says that the client is in the wait queues already, so an element may be reserved for it.
	Queued bool
	// Guard judges the replies to the calls of [Txn.Finish] under their locks. Its error aborts the transaction.
	Guard func() error

	// Flush is set if the transaction may flush databases. It then always has a commit record, so that a failover decides it for good.
	Flush Flush
	// FinishesFlush is as in [quorum.Write].
	FinishesFlush bool

	// Workspace runs the calls over this node's replica, where it can (workspace.go). It suits a body that chooses
	// each call from the replies to earlier ones.
	Workspace bool
	// Fetch are keys of other nodes that the workspace should have.
	Fetch []wire.Key
	// Ship are scripts that their leaders run before the body, if they can (ship.go).
	Ship []*Shipment
	// SendsCalls says that calls will probably run at their leaders all the same. Scripts on other slots should
	// not wait for these round trips.
	SendsCalls bool
	// Guest is set if the body runs scripts that another node has shipped.
	Guest *Guest
	// Delegated is set if it runs scripts that another node has delegated (delegation.go). It needs MergeBytes.
	Delegated *Delegated
	// Waited is how long it has waited for its locks already: in earlier attempts, at a delegate, or in a merged commit that
	// has left it out.
	Waited time.Duration

	sharesSlot bool   // all of the Merged transactions want one slot
	onSent     func() // is called when a commit has sent its writes; may be nil
}

// Announcement starts sending a message. The commit waits for it.
type Announcement = func() (wait func() any)

// announcements returns the Announcements of the current attempt.
func (o *Options) announcements() []Announcement {
	if o.Announcements == nil {
		return nil
	}
	return o.Announcements()
}

// isOptional reports whether the transaction joins work that can also run apart.
func (o *Options) isOptional() bool { return o.Merged > 0 || o.Implicit == JoinedPipeline }

// CommitsAlone reports whether the transaction has a commit of its own, at its client's node. Only then may its calls raise
// W: other transactions would have to wait for that quorum too, and neither a shipment nor a receipt carries it.
func (o *Options) CommitsAlone() bool { return !o.isOptional() && o.Guest == nil && o.Delegated == nil }

// patience returns how long a transaction waits for its locks. Joined work soon gives up, as only a part of it may have to
// wait. But transactions that share a slot would then queue for it one by one, and so make the next merged commit give up too.
func (o *Options) patience() time.Duration {
	if o.Implicit == JoinedPipeline || o.Merged > 0 && !o.sharesSlot {
		return MergePatience
	}
	return max(MergePatience, maxLockWait-o.Waited)
}

// WaitPolicy is how long a transaction waits for its locks. The zero value is maxLockWait.
type WaitPolicy uint8

const (
	// TryLock fails instead of waiting.
	TryLock WaitPolicy = iota + 1
)

// Watched is a key, and its state when a client began to watch it: the reply to [command.Watch].
type Watched struct {
	DB         uint8
	Key, State []byte
}

// BusyPolicy refuses other writers to a transaction's slots with Reply, once the transaction has
// held its locks for After. With the zero BusyPolicy they wait until the locks are released.
type BusyPolicy struct {
	After time.Duration
	Reply command.Fault
}
