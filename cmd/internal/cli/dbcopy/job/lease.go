package job

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/dynaring/dynaring/cmd/internal/cli/dbcopy/endpoint"
	"github.com/dynaring/dynaring/cmd/internal/cli/loader"
	"github.com/dynaring/dynaring/storage/wakeup"
)

const (
	// LeaseKey names the run that follows into the target, and its source.
	LeaseKey = BookkeepingPrefix + "lease"
	// BookkeepingTTL is how long after a run has ended another one can resume it.
	BookkeepingTTL = 7 * 24 * time.Hour
	// bookkeepingDB is the last database of a server with default settings, which few
	// applications use. A target that lacks it has the bookkeeping in database 0.
	bookkeepingDB = 15

	renewalInterval = 500 * time.Millisecond
	// leaseDuration is how long a lease has to stay unchanged before its holder counts as dead.
	// No clocks are compared.
	leaseDuration = 3 * time.Second
)

// ErrOtherRun means that another run holds the lease.
var ErrOtherRun = errors.New("another dynaring copy --follow is writing to this target: end that one first")

// Holder is the value of [LeaseKey].
type Holder struct {
	Run       string   `json:"run"`
	Source    string   `json:"source"`
	SourceIDs []string `json:"source_ids"`
	Renewed   int64    `json:"renewed"` // Unix nanoseconds, so that each renewal changes the value
	Released  bool     `json:"released,omitempty"`
	// CaughtUp means that both are equal. If the run has ended so, the target may be in use by now.
	CaughtUp bool `json:"caught_up,omitempty"`
	// WasEqual means that some run has said so, whatever has happened since.
	WasEqual bool `json:"was_equal,omitempty"`
	// Processes are those of the source whose data the target has.
	Processes []endpoint.Process `json:"processes,omitempty"`
	// Databases are those that the run writes to. No later run may take others for a copy.
	Databases loader.Databases `json:"databases,omitempty"`
}

// Lease is a run's exclusive right to follow into a target. It is changed only under WATCH.
type Lease struct {
	Run string // a random name of this run
	DB  int    // the database of the bookkeeping

	target    endpoint.Endpoint
	databases loader.Databases
	status    *Status
	found     Holder // by OpenLease
	wasEqual  bool   // in an earlier run; it does not change after Acquire

	mu        sync.Mutex
	source    endpoint.Endpoint
	processes []endpoint.Process // replaced, never changed in place
}

// OpenLease reads the target's lease without taking it.
func OpenLease(ctx context.Context, j *Job) (*Lease, error) {
	l := &Lease{Run: rand.Text(), target: j.To, source: j.From, databases: j.Databases, status: j.Status}
	if !j.To.Cluster {
		l.DB = bookkeepingDB
	}
	err := l.readPrevious(ctx)
	if endpoint.IsNoSuchDatabase(err) {
		l.DB = 0
		err = l.readPrevious(ctx)
	}
	l.processes, l.wasEqual = l.found.Processes, l.found.WasEqual
	return l, err
}

func (l *Lease) readPrevious(ctx context.Context) (err error) {
	client := l.target.Open(l.DB)
	defer client.Close()
	l.found, err = readHolder(client.Get(ctx, LeaseKey))
	return err
}

// readHolder returns the zero Holder if the key does not exist.
func readHolder(get *redis.StringCmd) (h Holder, err error) {
	value, err := get.Bytes()
	switch {
	case errors.Is(err, redis.Nil):
		return h, nil
	case err != nil:
		return h, err
	case json.Unmarshal(value, &h) != nil:
		return h, fmt.Errorf("the key %s was not written by dynaring copy: delete it", LeaseKey)
	}
	return h, nil
}

// Previous returns the run that held the lease when it was opened, if there was one.
func (l *Lease) Previous() (Holder, bool) { return l.found, l.found.Run != "" }

// Acquire takes the lease, unless its holder renews it within leaseDuration.
func (l *Lease) Acquire(ctx context.Context) error {
	if _, held := l.Previous(); held && !l.found.Released {
		if err := wakeup.Sleep(ctx, leaseDuration); err != nil {
			return err
		}
	}
	held := Holder{CaughtUp: l.found.CaughtUp} // a run that is killed now must not erase that
	return l.store(ctx, held, func(h Holder) bool { return h.Run == l.found.Run && h.Renewed == l.found.Renewed })
}

// Renew extends the lease, and stores it again if the target has been flushed.
func (l *Lease) Renew(ctx context.Context) error { return l.store(ctx, l.running(), l.isOursOrFree) }

// Release lets the next run resume at once, unless this one has caught up.
func (l *Lease) Release(ctx context.Context, caughtUp bool) error {
	return l.store(ctx, Holder{Released: true, CaughtUp: caughtUp}, l.isOursOrFree)
}

// running returns the state of a run that goes on. It is the last word of one that is killed.
func (l *Lease) running() Holder { return Holder{CaughtUp: l.status.State().IsEqual(time.Now())} }

func (l *Lease) isOursOrFree(h Holder) bool { return h.Run == l.Run || h.Run == "" }

// SetSource records the IDs that the source has after a restart or failover.
func (l *Lease) SetSource(from endpoint.Endpoint) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.source = from
}

// WasEqual reports whether this run, or an earlier one that it resumes, has said EQUAL.
func (l *Lease) WasEqual() bool { return l.wasEqual || l.status.State().saidEqual }

// Keep renews the lease until ctx ends or another run has it. An unreachable target is no error.
func (l *Lease) Keep(ctx context.Context) error {
	client := l.target.Open(l.DB)
	defer client.Close()
	for wakeup.Sleep(ctx, renewalInterval) == nil {
		if err := l.compareAndSet(ctx, client, l.running(), l.isOursOrFree); errors.Is(err, ErrOtherRun) {
			return errors.New("another dynaring copy --follow has taken over this target")
		}
	}
	return nil
}

func (l *Lease) store(ctx context.Context, next Holder, mayReplace func(Holder) bool) error {
	client := l.target.Open(l.DB)
	defer client.Close()
	for {
		if err := l.compareAndSet(ctx, client, next, mayReplace); !errors.Is(err, redis.TxFailedErr) {
			return err
		}
	}
}

// compareAndSet stores next, of which the caller sets only Released and CaughtUp.
func (l *Lease) compareAndSet(ctx context.Context, client redis.UniversalClient, next Holder, mayReplace func(Holder) bool) error {
	l.mu.Lock()
	next.Source, next.SourceIDs, next.Processes = l.source.Addr(), l.source.IDs, l.processes
	l.mu.Unlock()
	next.Run, next.Renewed, next.Databases, next.WasEqual = l.Run, time.Now().UnixNano(), l.databases, l.WasEqual()
	value, err := json.Marshal(next)
	if err != nil {
		return err
	}
	return client.Watch(ctx, func(tx *redis.Tx) error {
		holder, err := readHolder(tx.Get(ctx, LeaseKey))
		if err != nil {
			return err
		}
		if !mayReplace(holder) {
			return ErrOtherRun
		}
		_, err = tx.TxPipelined(ctx, func(p redis.Pipeliner) error { return p.Set(ctx, LeaseKey, value, BookkeepingTTL).Err() })
		return err
	}, LeaseKey)
}
