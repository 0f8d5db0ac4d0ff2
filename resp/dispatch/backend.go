package dispatch

import (
	"context"

	"github.com/dynaring/dynaring/coordinator"
	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/keyspace"
	"github.com/dynaring/dynaring/coordinator/quorum"
	"github.com/dynaring/dynaring/coordinator/waitq"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/resp/broadcast"
	"github.com/dynaring/dynaring/resp/script/scriptstore"
	"github.com/dynaring/dynaring/resp/topology"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/storage/version"
	"github.com/dynaring/dynaring/storage/version/vclock"
)

// Backend runs commands on keys, and scans the keyspace of the whole cluster. It is implemented
// by *coordinator.Coordinator, whose methods say more. r is the session's R.
type Backend interface {
	coordinator.Cluster
	coordinator.WaitQueues
	coordinator.Sweeper
	// Take returns how much a blocked client may pop of a key that this node leads
	// ([waitq.LeaderSide.Take]).
	Take(k waitq.Key, t waitq.Turn, want waitq.Want, n int) waitq.Share
	// Side returns a number that differs from that of every other node which may be adding
	// entries to the streams of a slot, as on the other side of a network partition. It is 0
	// while nothing fails.
	Side(slot uint16) int

	// Count returns how many keys of a database are live in the ranges of slots, or in all
	// slots if no range is given, with statistics of their TTLs.
	Count(ctx context.Context, q quorum.ScanQuorum, db uint8, in ...ring.Range) (wire.KeyCount, error)
	// CountOthers is Count for each database other than 0 that has keys, in order.
	CountOthers(ctx context.Context, r int) ([]wire.DBCount, error)
	// CountLocked returns how many of some keys are live, without the writes of the transaction that holds their locks.
	CountLocked(ctx context.Context, r int, keys []wire.Key) (int64, error)
	// ScanPage returns a page of a database's live keys, from a position to the end of the slot last.
	// It may have fewer than limit keys, or none, although more keys follow.
	ScanPage(ctx context.Context, q quorum.ScanQuorum, db uint8, prefix []byte, from keyspace.Position, last uint16, limit int) (keyspace.KeyPage, error)
	// Seek searches a slot of a database for the first position that the function is accepts,
	// and returns its After; nil if there is none.
	Seek(ctx context.Context, r int, db uint8, slot uint16, is func(after []byte) bool) (after []byte, err error)
}

// Cluster is what the server needs to know of this node and of the other members.
type Cluster interface {
	// Local returns the cell as this node's own replica holds it, hints
	// included; nil if it holds nothing.
	Local(key wire.Key) (*version.Cell, error)
	// Seen returns the causal context of a reader that has read this cell, and no other replica
	// of the key. The cell must not be nil.
	Seen(key wire.Key, cell *version.Cell) version.Context
	// ActorName returns the name of an actor, made of its node's name: "n1", "n1/2".
	ActorName(a vclock.Actor) string
	// Quorum returns the cluster's N and this node's R and W.
	Quorum() (n, r, w int)

	// Members returns how many nodes this site has.
	Members() int
	// SiteRing returns the ring of this node's site; nil if that is not known yet.
	SiteRing() *ring.Ring
	command.Gate
	// ScriptStore returns this node's replica of the scripts, or of the function libraries.
	ScriptStore(k scriptstore.Kind) *scriptstore.Store
	// StoreScripts stamps items, and stores them here and on all other nodes that can be
	// reached.
	StoreScripts(k scriptstore.Kind, items ...scriptstore.Item) error
	// Owns reports whether this node is an owner of a slot now.
	Owns(slot uint16) bool
	// Slots returns the current slot table; nil if that is not known yet.
	Slots() *topology.SlotTable
	// RecentSlots is Slots, but cheap enough for every command. It may lag by a moment.
	RecentSlots() *topology.SlotTable
	// HasEnded reports whether the process of a member is known to have ended.
	HasEnded(member string) bool
	broadcast.Peers
}

// ChangeFeed tells the server of writes and keyspace events on all nodes: *changefeed.Feed.
type ChangeFeed interface {
	// Subscribe returns once the feed delivers all that the server's Wants returns.
	Subscribe()
	// HasSlot reports whether the feed delivers the changes of a slot, which Wants already includes.
	HasSlot(slot uint16) bool
	// Events returns the classes of keyspace events that any node has subscribers for.
	Events() wire.Events
	// HasSubscribers reports whether the server of some node may want the changes of this one.
	HasSubscribers() bool
	// Report sends changes to all servers. The channel is closed when they have got them; nil:
	// they have.
	Report(*wire.ChangeBatch) (delivered <-chan struct{})
}
