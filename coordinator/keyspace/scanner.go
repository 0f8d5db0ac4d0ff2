package keyspace

import (
	"cmp"
	"log/slog"
	"sync"
	"time"

	"github.com/dynaring/dynaring/coordinator/quorum"
	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/replica"
)

// Options configure a Scanner.
type Options struct {
	Now    func() time.Time // cluster time, which expiries are compared with; required
	Feed   quorum.Feed      // is told of keys that expire; required if WatchExpiry is called
	Logger *slog.Logger     // required
	// WritingSince is [quorum.Leader.WritingSince]; required if WatchExpiry is called.
	WritingSince func(slot uint16) int64
	// TimeIsConfirmed reports whether a majority's clocks have reached Now; nil: they have.
	TimeIsConfirmed func() bool
	// ExpiryIndexBytes bounds the index of expiries; 0: defaultExpiryIndexBytes.
	ExpiryIndexBytes int64
}

const defaultExpiryIndexBytes = 16 << 20

// Scanner runs the operations that cover many slots, and notices keys that expire. Its methods
// may be called from any goroutine.
type Scanner struct {
	opts     Options
	log      *slog.Logger
	router   *route.Router
	quorums  *quorum.Quorums
	peers    route.Peers
	replica  *replica.Replica
	expiries expiryIndex
	// successions has the keys whose newest sibling expires before another one ([version.Cell.Succession]).
	successions expiryIndex
	watched     chan struct{} // capacity 1: expiry notifications were turned on
	// announcing is held from the claim of an expiry until its report, so that the event precedes those of the next write.
	announcing sync.Mutex
}

// New returns the Scanner of the node that has the replica r.
func New(opts Options, router *route.Router, quorums *quorum.Quorums, r *replica.Replica) *Scanner {
	limit := cmp.Or(opts.ExpiryIndexBytes, defaultExpiryIndexBytes)
	return &Scanner{
		opts: opts, log: opts.Logger, router: router, quorums: quorums, peers: router.Peers(), replica: r,
		expiries: expiryIndex{limit: limit}, successions: expiryIndex{limit: limit}, watched: make(chan struct{}, 1),
	}
}
