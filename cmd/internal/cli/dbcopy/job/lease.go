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
	// CaughtUp means that a run has ended with both equal, so the target may be in use by now.
	CaughtUp bool `json:"caught_up,omitempty"`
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
	found     Holder // by OpenLease

	mu        sync.Mutex
	source    endpoint.Endpoint
	caughtUp  bool
	processes []endpoint.Process // replaced, never changed in place
}

// OpenLease reads the target's lease without taking it.
func OpenLease(ctx context.Context, j *Job) (*Lease, error) {
	l := &Lease{Run: rand.Text(), target: j.To, source: j.From, databases: j.Databases}
	if !j.To.Cluster {
		l.DB = bookkeepingDB
	}
	err := l.readPrevious(ctx)
	if endpoint.IsNoSuchDatabase(err) {
		l.DB = 0
		err = l.readPrevious(ctx)
	}
	l.processes = l.found.Processes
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
	return l.store(ctx, false, func(h Holder) bool { return h.Run == l.found.Run && h.Renewed == l.found.Renewed })
}

// Renew extends the lease, and stores it again if the target has been flushed.
func (l *Lease) Renew(ctx context.Context) error { return l.store(ctx, false, l.isOursOrFree) }

// Release lets the next run resume at once.
func (l *Lease) Release(ctx context.Context) error { return l.store(ctx, true, l.isOursOrFree) }

func (l *Lease) isOursOrFree(h Holder) bool { return h.Run == l.Run || h.Run == "" }

// SetSource records the IDs that the source has after a restart or failover.
func (l *Lease) SetSource(from endpoint.Endpoint) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.source = from
}

// SetCaughtUp records that the application may be switched to the target.
func (l *Lease) SetCaughtUp() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.caughtUp = true
}

// CheckErasable fails if the target may have writes of its own, which a flush or a pass over all
// keys would undo.
func (l *Lease) CheckErasable() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.caughtUp {
		return nil
	}
	return errors.New("an earlier run has caught up, so the target may be in use, and going on would erase " +
		"what was written there since: add --replace if nothing in it is needed")
}

// Keep renews the lease until ctx ends or another run has it. An unreachable target is no error.
func (l *Lease) Keep(ctx context.Context) error {
	client := l.target.Open(l.DB)
	defer client.Close()
	for wakeup.Sleep(ctx, renewalInterval) == nil {
		if err := l.compareAndSet(ctx, client, false, l.isOursOrFree); errors.Is(err, ErrOtherRun) {
			return errors.New("another dynaring copy --follow has taken over this target")
		}
	}
	return nil
}

func (l *Lease) store(ctx context.Context, released bool, mayReplace func(Holder) bool) error {
	client := l.target.Open(l.DB)
	defer client.Close()
	for {
		if err := l.compareAndSet(ctx, client, released, mayReplace); !errors.Is(err, redis.TxFailedErr) {
			return err
		}
	}
}

func (l *Lease) compareAndSet(ctx context.Context, client redis.UniversalClient, released bool, mayReplace func(Holder) bool) error {
	l.mu.Lock()
	next := Holder{l.Run, l.source.Addr(), l.source.IDs, time.Now().UnixNano(), released, l.caughtUp, l.processes, l.databases}
	l.mu.Unlock()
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
