package command

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/dynaring/dynaring/coordinator/command/proto"
	"github.com/dynaring/dynaring/coordinator/eviction/access"
	"github.com/dynaring/dynaring/coordinator/strict"
	"github.com/dynaring/dynaring/coordinator/waitq"
	"github.com/dynaring/dynaring/replica/budget"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/storage/version"
	"github.com/dynaring/dynaring/storage/version/vclock"
)

// Env is what commands need to know about the node that they run on. Its functions may be called
// from any goroutine.
type Env struct {
	Commands *Table
	Now      func() time.Time
	Log      *slog.Logger
	Gate     Gate            // nil: all members speak this node's version
	Access   *access.Tracker // nil: the use of keys is not tracked
	Strict   *strict.Keys    // nil: no key is strict

	RequestMemory budget.Limit

	MaxKey        int         // bytes
	MaxValue      func() int  // bytes
	MaxCollection int         // bytes of a whole collection; 0: MaxBulk
	StepBytes     int         // that one step of a removal or copy loads; 0: DefaultStepBytes
	Databases     int         // the number of databases
	Owners        func() int  // the replication factor N
	Cluster       bool        // the cluster view: clients see a Redis Cluster, with only database 0
	Redis70       func() bool // whether the settings ask for Redis 7.0; nil: never

	// LocalCell returns the cell in this node's own replica, including hints; nil if there is none.
	LocalCell func(wire.Key) (*version.Cell, error)
	// ActorName names an actor for clients: "n1", "n1/2".
	ActorName func(vclock.Actor) string
	// Seen returns the causal context for a client that has read a cell, which is never nil.
	Seen func(wire.Key, *version.Cell) version.Context

	// The remaining functions may be nil.

	// ConfirmedTime returns the latest time that a majority's clocks have reached; nil: Now.
	ConfirmedTime func() time.Time
	// Encodings returns the limits of the compact encodings; nil: Redis's defaults.
	Encodings func() *EncodingLimits
	// Events returns the enabled classes of keyspace events.
	Events func() wire.Events
	// Missed reports that a read has found no key.
	Missed func(wire.Key)
	// Evicted counts a key that this node has evicted, as the leader of its slot.
	Evicted func()
	// Side returns this node's side for the stream IDs that it generates in a slot: see package stream.
	Side func(slot uint16) int
	// Site returns the name of this node's site.
	Site func() string
	// OtherSitesWrite reports whether other sites may write a database too; nil: none does.
	OtherSitesWrite func(db uint8) bool
	// Take is [waitq.LeaderSide.Take].
	Take func(waitq.Key, waitq.Turn, waitq.Want, int) waitq.Share
}

// RefusalReply returns the error reply for an error that [budget.IsRefusal].
func RefusalReply(err error) Failure {
	if reply, ok := errors.AsType[Failure](err); ok {
		return reply
	}
	return Failure{peer.CodeMemory, "ERR " + err.Error()}
}

// CheckMemory is [budget.Limit.Check] with an error that is a reply.
func CheckMemory(limit budget.Limit, cost int) error {
	if err := limit.Check(cost); err != nil {
		return RefusalReply(err)
	}
	return nil
}

// CheckKey returns the error of a key that is too long.
func (env *Env) CheckKey(k []byte) error {
	if len(k) > env.MaxKey && !IsFlushRecord(k) {
		return Fault(fmt.Sprintf("ERR key of %d bytes is longer than the limit of %d bytes (--max-key)", len(k), env.MaxKey))
	}
	return nil
}

// CheckLength returns an error if a write would make a value of n bytes and that is too
// long. Beyond Redis's own limit it is Redis's error, beyond this node's limit our own.
func (env *Env) CheckLength(n int64) error {
	switch limit := int64(env.MaxValue()); {
	case n > proto.MaxBulk:
		return ErrTooLong
	case n > limit:
		return Fault(fmt.Sprintf("ERR value of %d bytes would be longer than the limit of %d bytes (--max-value)", n, limit))
	}
	return CheckMemory(env.RequestMemory, budget.PerValueByte*int(n))
}

// CollectionLimit returns how many bytes a collection may have as a whole.
func (env *Env) CollectionLimit() int { return cmp.Or(env.MaxCollection, proto.MaxBulk) }

// ParseDB reads the number of a database that clients may use.
func (env *Env) ParseDB(arg []byte) (uint8, error) {
	switch n, err := ParseInt32(arg); {
	case err != nil:
		return 0, err
	case n < 0 || n >= int64(env.Databases):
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
func (env *Env) ParseQuorum(name string, arg []byte) (int, error) {
	n, err := ParseInt(arg)
	if err != nil {
		return 0, err
	}
	if most := env.Owners(); n < 1 || n > int64(most) {
		return 0, Fault(fmt.Sprintf("ERR %s must be between 1 and N, which is %d", name, most))
	}
	return int(n), nil
}

// HasOtherWriters reports whether other sites may write the call's key at the same time.
func (c *Call) HasOtherWriters() bool {
	return c.Env.OtherSitesWrite != nil && c.Env.OtherSitesWrite(c.Key.DB)
}

// AnnouncesRedis70 reports whether clients are told that this is Redis 7.0. Replies then lack the
// fields that later releases have added, since some clients refuse fields that they do not know.
func (env *Env) AnnouncesRedis70() bool { return env.Redis70 != nil && env.Redis70() }
