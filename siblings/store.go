package siblings

import (
	"context"
	"encoding/json/v2"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/redis/go-redis/v9"
)

// Client sends commands to dynaring. The plain, failover and cluster clients of go-redis implement it.
// A pipeline does not work, because a Store needs each reply at once.
type Client interface {
	Process(ctx context.Context, cmd redis.Cmder) error
}

// A Resolver merges two or more siblings into one value, and may modify them.
//
// The result must not depend on the order of the siblings, on duplicates among them, or on whether
// some were merged before. A union or a maximum qualifies, and a sum does not.
type Resolver[T any] func(siblings []T) T

// A Store reads and changes keys that hold values of type T, encoded by [encoding/json/v2].
//
// A key that does not exist has the zero value. To tell the two apart, use a pointer type for T.
// If a sibling cannot be decoded, all methods fail, because a write would discard that sibling.
// But a write does drop the members of a JSON object for which T has no field.
//
// A Store has no state of its own, and is safe for concurrent use.
type Store[T any] struct {
	// Client is required.
	Client Client

	// Resolve is required, also for strict keys: an uncertain write can become a sibling.
	Resolve Resolver[T]

	// TTL is the lifetime of each value that is written. As in go-redis, zero means that the
	// value never expires, and [redis.KeepTTL] that it expires with the values that it replaces.
	TTL time.Duration

	// WriteUnread keeps Update working on a side of a network partition that cannot read the key.
	// Update then changes the zero value, and stores the result as a further sibling. So the change
	// must be right whatever the key holds. With redis.KeepTTL, such a sibling may never expire.
	WriteUnread bool
}

// DeleteKey is returned by a change to have the key deleted instead of written. No method returns it.
//
//lint:ignore ST1012 Like fs.SkipDir, it reports no failure.
var DeleteKey = errors.New("siblings: delete the key")

// UpdateExclusive makes up to maxAttempts. The pauses between them are random, below a bound that doubles.
const (
	maxAttempts        = 100
	minPause, maxPause = time.Millisecond, 100 * time.Millisecond
)

// Get returns the value of a key, with its siblings merged. It writes nothing.
func (s Store[T]) Get(ctx context.Context, key string) (T, error) {
	value, _, err := s.read(ctx, key)
	return value, err
}

// Update reads a key, calls change once, and stores and returns the changed value. A write that
// the read has not seen survives as a sibling.
//
// If change returns an error other than [DeleteKey], Update stores nothing, and returns that
// error. For a strict key it returns [ErrStrictKey].
func (s Store[T]) Update(ctx context.Context, key string, change func(*T) error) (T, error) {
	value, seen, err := s.read(ctx, key)
	if err != nil && !(s.WriteUnread && isNoQuorum(err)) {
		return value, err
	}
	return s.apply(ctx, write{key: key, seen: seen, readErr: err}, value, change)
}

// UpdateExclusive is like [Store.Update], but stores the value only if the key has not changed
// since the read. Otherwise it starts over, so change may run several times, of which only the
// last one counts. After 100 conflicts, which take about five seconds, it returns [ErrConflict].
//
// Of two successful calls on a strict key, one has seen the value of the other, even in a network
// partition. A call that has returned [ErrUncertain] can still add a sibling later, which has not
// seen the successful ones.
func (s Store[T]) UpdateExclusive(ctx context.Context, key string, change func(*T) error) (T, error) {
	for attempt, pause := 1, minPause; ; attempt, pause = attempt+1, min(2*pause, maxPause) {
		value, seen, err := s.read(ctx, key)
		if err == nil {
			value, err = s.apply(ctx, write{key: key, seen: seen, exclusive: true}, value, change)
		}
		if err != errChanged {
			return value, err
		}
		if attempt == maxAttempts {
			return value, fmt.Errorf("siblings: writing %q: %w", key, ErrConflict)
		}
		select {
		case <-time.After(rand.N(pause)):
		case <-ctx.Done():
			return value, fmt.Errorf("siblings: writing %q: %w", key, ctx.Err())
		}
	}
}

// Delete deletes the siblings that it reads, so a concurrent write survives. For a strict key, or
// to look at the value first, have the change of an update return [DeleteKey].
func (s Store[T]) Delete(ctx context.Context, key string) error {
	_, err := s.Update(ctx, key, func(*T) error { return DeleteKey })
	return err
}

// read returns the merged value of a key, and the causal context of its siblings.
func (s Store[T]) read(ctx context.Context, key string) (T, causalContext, error) {
	var zero T
	if err := s.validate(); err != nil {
		return zero, "", err
	}
	texts, seen, err := dget(ctx, s.Client, key)
	if err != nil {
		return zero, "", fmt.Errorf("siblings: reading %q: %w", key, err)
	}
	values := make([]T, len(texts))
	for i, text := range texts {
		if err := json.Unmarshal([]byte(text), &values[i]); err != nil {
			return zero, "", fmt.Errorf("siblings: decoding %q: %w", key, err)
		}
	}
	switch len(values) {
	case 0:
		return zero, seen, nil
	case 1:
		return values[0], seen, nil
	}
	return s.Resolve(values), seen, nil
}

// apply changes a value and writes it. It returns the value only if that was stored.
func (s Store[T]) apply(ctx context.Context, w write, value T, change func(*T) error) (T, error) {
	var zero T
	switch err := change(&value); {
	case errors.Is(err, DeleteKey):
		return zero, w.delete(ctx, s.Client)
	case err != nil:
		return zero, err
	}
	text, err := json.Marshal(value, json.Deterministic(true))
	if err != nil {
		return zero, fmt.Errorf("siblings: encoding %q: %w", w.key, err)
	}
	if err := w.put(ctx, s.Client, string(text), s.TTL); err != nil {
		return zero, err
	}
	return value, nil
}

// validate demands the resolver at once: the first siblings may appear only in production.
func (s Store[T]) validate() error {
	switch {
	case s.Client == nil:
		return errors.New("siblings: Store.Client is nil")
	case s.Resolve == nil:
		return errors.New("siblings: Store.Resolve is nil")
	case s.TTL < time.Millisecond && s.TTL != 0 && s.TTL != redis.KeepTTL:
		return fmt.Errorf("siblings: Store.TTL is %v: use at least 1ms, zero or redis.KeepTTL", s.TTL)
	}
	return nil
}
