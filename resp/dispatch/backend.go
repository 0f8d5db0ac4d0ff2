package dispatch

import (
	"context"

	"github.com/dynaring/dynaring/coordinator"
	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/keyspace"
	"github.com/dynaring/dynaring/coordinator/waitq"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/resp/broadcast"
	"github.com/dynaring/dynaring/resp/scriptstore"
	"github.com/dynaring/dynaring/resp/topology"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/storage/version"
)

// Backend carries out commands on keys, and reads all keys of the cluster:
// *coordinator.Coordinator, which says more about each method.
type Backend interface {
	coordinator.Quorums
	coordinator.Lines
	// Take gives a client its share of a key that this node leads ([waitq.LeaderSide.Take]).
	Take(k waitq.Key, t waitq.Ticket, want waitq.Want, n int) (skip, most int)
	// Side returns a number that no other node has which may add entries to streams of a slot: 0 where nothing fails.
	Side(slot uint16) int

	// Count returns how many keys of a database are alive in the ranges of slots, or in all
	// slots if no range is given, and how long they will live.
	Count(ctx context.Context, db uint8, in ...ring.Range) (wire.KeyCount, error)
	// CountOthers is Count of each database but 0 that has keys, in order.
	CountOthers(ctx context.Context) ([]wire.DBCount, error)
	// ScanPage returns a page of a database's live keys, from a position to the end of the slot last.
	// It may have fewer than limit keys, or none, although more keys follow.
	ScanPage(ctx context.Context, db uint8, from keyspace.Position, last uint16, limit int) (keyspace.KeyPage, error)
	// Seek returns the After of a database's first position in a slot for which is returns
	// true; nil if there is none.
	Seek(ctx context.Context, db uint8, slot uint16, is func(after []byte) bool) (after []byte, err error)
	// Sweep calls handle, page by page, with every cell of databases in the ranges of slots
	// (nil: in all slots) that has a live copy on a node that can be reached. Each cell is merged from
	// its copies, and has no value. Sweep may try a page again on which handle failed.
	Sweep(ctx context.Context, dbs wire.DBs, in []ring.Range, handle func(cells []wire.KeyedCell) error) error
}

// Cluster tells about this node, and about the others.
type Cluster interface {
	// Local returns the cell as this node's own replica holds it, hints
	// included; nil if it holds nothing.
	Local(key wire.Key) (*version.Cell, error)
	// Seen returns the context of a reader that has read this cell, and no other copy
	// of the key. The cell must not be nil.
	Seen(key wire.Key, cell *version.Cell) version.Context
	// ActorName returns the name of an actor, made of its node's name: "n1", "n1/2".
	ActorName(a version.Actor) string
	// Quorum returns the cluster's N and this node's R and W.
	Quorum() (n, r, w int)

	// Members returns how many nodes the cluster has.
	Members() int
	command.Gate
	// ScriptStore returns the scripts or the function libraries that all nodes keep, as far as this one knows them.
	ScriptStore(k scriptstore.Kind) *scriptstore.Store
	// StoreScripts changes some, here and at all other nodes that can be reached. It sets the items' stamps.
	StoreScripts(k scriptstore.Kind, items ...scriptstore.Item) error
	// Owns reports whether this node is an owner of a slot now.
	Owns(slot uint16) bool
	// Slots returns who leads and who owns each slot; nil if that is not known yet.
	Slots() *topology.SlotTable
	broadcast.Peers
}

// ChangeFeed tells the server of writes and keyspace events on all nodes: *changefeed.Feed.
type ChangeFeed interface {
	// Begin returns once the feed delivers all that is wanted. The server's Wants already says so.
	Begin(wanted wire.Subscription)
	// Events returns the classes of keyspace events that any node has subscribers for.
	Events() wire.Events
	// Report sends changes to all servers. The channel is closed when they have got them; nil: they have.
	Report(*wire.ChangeBatch) (delivered <-chan struct{})
}
