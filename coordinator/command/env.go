package command

import (
	"cmp"
	"fmt"
	"log/slog"
	"time"

	"github.com/dynaring/dynaring/coordinator/waitq"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/storage/version"
)

// Limits of values, as in Redis 7.
const MaxBulk = 512 << 20 // bytes of one, by the protocol

// Env is what commands have to know of the node that they run on. Its functions may be
// called from any goroutine.
type Env struct {
	Commands *Table
	Now      func() time.Time
	Log      *slog.Logger
	// LocalCell returns the cell as this node's own replica holds it, hints included; nil:
	// it holds nothing.
	LocalCell func(wire.Key) (*version.Cell, error)
	MaxKey    int        // bytes
	MaxValue  func() int // bytes
	// MaxCollection is how many bytes a hash or set may have as a whole; 0: MaxBulk.
	MaxCollection int
	Owners        func() int                                                      // of a key: the cluster's N
	ActorName     func(version.Actor) string                                      // of an actor: "n1", "n1/2"
	Databases     int                                                             // how many there are
	Gate          Gate                                                            // nil: all members run this release
	Cluster       bool                                                            // clients see a member of a Redis Cluster, which has database 0 only
	Events        func() wire.Events                                              // that anybody wants to hear of; nil: none
	Missed        func(wire.Key)                                                  // tells that a read has found no key; nil: nobody wants to know
	Seen          func(wire.Key, *version.Cell) version.Context                   // what a reader of the cell, never nil, has seen
	Side          func(slot uint16) int                                           // of this node where it adds entries to a stream ([stream.ID.After]); nil: 0
	Take          func(waitq.Key, waitq.Ticket, waitq.Want, int) (skip, most int) // [waitq.LeaderSide.Take]; nil: nobody waits
}

// CheckKey returns the error of a key that is too long.
func (w *Env) CheckKey(k []byte) error {
	if len(k) > w.MaxKey {
		return Fault(fmt.Sprintf("ERR key of %d bytes is longer than the limit of %d bytes (--max-key)", len(k), w.MaxKey))
	}
	return nil
}

// CheckLength returns an error if a write would make a value of n bytes and that is too
// long. Beyond Redis's own limit it is Redis's error, beyond this node's limit our own.
func (w *Env) CheckLength(n int64) error {
	switch limit := int64(w.MaxValue()); {
	case n > MaxBulk:
		return ErrTooLong
	case n > limit:
		return Fault(fmt.Sprintf("ERR value of %d bytes would be longer than the limit of %d bytes (--max-value)", n, limit))
	}
	return nil
}

// MaxPayload bounds what DUMP answers and RESTORE takes, in bytes: the longest string, with its header and checksum.
const MaxPayload = MaxBulk + 16

// CollectionLimit returns how many bytes a collection may have as a whole.
func (w *Env) CollectionLimit() int { return cmp.Or(w.MaxCollection, MaxBulk) }

// ParseDB reads the number of a database that clients may use.
func (w *Env) ParseDB(arg []byte) (uint8, error) {
	switch n, err := ParseInt32(arg); {
	case err != nil:
		return 0, err
	case n < 0 || n >= int64(w.Databases):
		return 0, ErrDBIndex
	default:
		return uint8(n), nil
	}
}

// ErrNotInCluster answers a command about databases on the cluster view.
func ErrNotInCluster(command string) Fault {
	return Fault("ERR " + command + " is not allowed in cluster mode")
}

// ParseQuorum reads an R or W. name says which of them, for the error.
func (w *Env) ParseQuorum(name string, arg []byte) (int, error) {
	n, err := ParseInt(arg)
	if err != nil {
		return 0, err
	}
	if most := w.Owners(); n < 1 || n > int64(most) {
		return 0, Fault(fmt.Sprintf("ERR %s must be between 1 and N, which is %d", name, most))
	}
	return int(n), nil
}
