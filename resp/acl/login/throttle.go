package login

import (
	"hash/maphash"
	"slices"
	"sync"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/dynaring/dynaring/ring/preauth"
)

// Failed logins are rate-limited by a leaky bucket for each source. A delay alone would not do:
// a guesser can open many connections, and take silence for a no. So the bucket has a capacity,
// and while it is full no password of that source gets a verdict, not even the right one.
//
// Good clients may share their address with a bad one. They are served at once unless the bucket
// is full, which neither a client that waits for its replies can cause, nor any number of clients
// that repeat one wrong password, nor, most of the time, guesses at another user.

const (
	// failureInterval is the time between two failures of a source in the long run.
	failureInterval = 100 * time.Millisecond
	// quickFailures is how many failures in a row are answered without delay.
	quickFailures = 10
	// maxDelay is the longest delay of a reply. A bucket is full if a guess would wait longer.
	maxDelay = 2 * time.Second
	// maxRepeatDelay is the longest delay if the same wrong password comes again: a misconfigured
	// client should see the error, not its own timeout.
	maxRepeatDelay = 500 * time.Millisecond
	// knownFailures is how many wrong passwords a bucket recognizes when they come again.
	knownFailures = 8
	// userGroups is how many buckets an address has. Names are hashed, so that a guesser gains no
	// bucket by inventing a user, and cannot tell from the delays which users exist.
	userGroups = 16
	// maxBuckets bounds the memory. Beyond it, the buckets that were not used for longest are dropped.
	maxBuckets = 1 << 15
)

// source is who shares a bucket.
type source struct {
	host  string
	group uint8
}

// sourceOf returns the source of a login as user from addr, which is "host:port".
func sourceOf(addr string, user []byte) source {
	return source{preauth.SourceOf(addr), uint8(xxhash.Sum64(user) % userGroups)}
}

// leakyBucket is the time at which a bucket will be empty.
type leakyBucket struct{ empty time.Time }

// delay returns how long the reply to one more failure has to wait.
func (b leakyBucket) delay(now time.Time) time.Duration {
	if !b.empty.After(now) {
		return 0
	}
	return max(b.empty.Sub(now)-(quickFailures-1)*failureInterval, 0)
}

func (b *leakyBucket) addFailure(now time.Time) {
	if b.empty.Before(now) {
		b.empty = now
	}
	b.empty = b.empty.Add(failureInterval)
}

// failures is what is remembered of a source.
type failures struct {
	guesses, repeats leakyBucket
	latest           [knownFailures]uint64 // fingerprints of wrong credentials, the latest first
}

// throttle decides how long failed logins wait.
type throttle struct {
	seed maphash.Seed // of fingerprints

	mu struct {
		sync.Mutex
		// Two generations approximate LRU: when young is full, old is dropped.
		young, old map[source]*failures
	}
}

// fingerprint identifies credentials without revealing them.
func (t *throttle) fingerprint(user, password []byte) uint64 {
	return maphash.Comparable(t.seed, [2]uint64{maphash.Bytes(t.seed, user), maphash.Bytes(t.seed, password)})
}

// judge records a login whose password was right or wrong, and returns how long its reply has
// to wait. If full is true, the reply must not tell whether the password was right.
func (t *throttle) judge(from source, fingerprint uint64, right bool, now time.Time) (delay time.Duration, full bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	f := t.mu.young[from]
	if f == nil {
		f = t.mu.old[from]
	}
	switch {
	case f != nil && f.guesses.delay(now) > maxDelay:
		t.keep(from, f)
		return maxDelay, true
	case right:
		return 0, false
	case f == nil:
		f = new(failures)
	}
	t.keep(from, f)
	return f.add(fingerprint, now), false
}

// add records a failure, and returns how long its reply has to wait.
func (f *failures) add(fingerprint uint64, now time.Time) time.Duration {
	if slices.Contains(f.latest[:], fingerprint) {
		delay := f.repeats.delay(now)
		if delay < maxRepeatDelay {
			f.repeats.addFailure(now)
		}
		return min(delay, maxRepeatDelay)
	}
	copy(f.latest[1:], f.latest[:])
	f.latest[0] = fingerprint
	delay := f.guesses.delay(now)
	f.guesses.addFailure(now)
	return delay
}

// keep puts a source into the young generation. The mutex is held.
func (t *throttle) keep(from source, f *failures) {
	if t.mu.young == nil || len(t.mu.young) >= maxBuckets/2 && t.mu.young[from] == nil {
		t.mu.old, t.mu.young = t.mu.young, make(map[source]*failures)
	}
	t.mu.young[from] = f
}
