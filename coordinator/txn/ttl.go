package txn

import (
	"cmp"
	"encoding/binary"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/coordinator/txn/locktable"
	"github.com/dynaring/dynaring/replica/wire"
)

// lockTTLs is the coordinator's view of a transaction's lock TTLs. A leader that hears nothing for
// LockTTL takes the coordinator for dead, so a timer renews the TTLs while the transaction runs.
// A renewal also tells the leader whether other writers are to go on waiting for the locks.
type lockTTLs struct {
	m    *Manager
	id   wire.TxnID
	busy BusyPolicy
	// readsHere: the transaction has a workspace, which none gets on a node that is ejected for its disk.
	readsHere bool
	created   time.Time
	// isLarge: the transaction may keep its locks for longer than a write may wait at a leader. As beside a bulk copy, the
	// leaders then hand other writes back to their origins, which wait instead.
	isLarge atomic.Bool

	mu        sync.Mutex
	began     time.Time            // for the BusyPolicy; moved forward by the time of long copies; zero: it still waits for locks
	copyBegan time.Time            // zero: no copy is under way
	expires   map[string]time.Time // by leader
	timer     *time.Timer
	stopped   bool
}

// newLockTTLs returns those of a new transaction id.
func (t *twoPhase) newLockTTLs() *lockTTLs {
	s := &lockTTLs{m: t.m, busy: t.opts.Busy, readsHere: t.opts.Workspace && !t.m.router.Ejection().Disk, created: time.Now(), expires: map[string]time.Time{}}
	binary.LittleEndian.PutUint64(s.id[:], rand.Uint64())
	binary.LittleEndian.PutUint64(s.id[8:], rand.Uint64())
	return s
}

// extend records that a leader has granted a request that was sent at some time.
func (s *lockTTLs) extend(node string, sent time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.timer == nil {
		first := LockTTL / 4
		if !s.copyBegan.IsZero() { // the writes that wait must get command.ErrCopying well before their deadline
			first = 3 * ttlCheckInterval / 2
		}
		s.timer = time.AfterFunc(first, s.renewPeriodically)
	}
	s.expires[node] = route.Later(s.expires[node], sent.Add(LockTTL))
}

// lasts reports whether the TTLs of all leaders last for some time yet. Those of a leader that is
// down or ejected do not: its slots pass to another node.
func (s *lockTTLs) lasts(leaders []*leader, margin time.Duration) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, l := range leaders {
		leader := s.m.router.Status(l.node)
		if time.Until(s.expires[l.node]) < margin || !leader.IsReachable() || leader.IsEjected() {
			return false
		}
	}
	return true
}

// stop ends the renewals.
func (s *lockTTLs) stop() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.stopped = true; s.timer != nil {
		s.timer.Stop()
	}
}

// refusal returns the error for other writers to the locked slots; "" lets them wait.
func (s *lockTTLs) refusal() command.Fault {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.busy.Reply != "" && !s.began.IsZero() && cmp.Or(s.copyBegan, time.Now()).Sub(s.began) >= s.busy.After:
		return s.busy.Reply
	case s.isLarge.Load(), !s.copyBegan.IsZero() && time.Since(s.copyBegan) > ttlCheckInterval:
		return command.ErrCopying
	}
	return ""
}

// startBusyClock starts the clock of the BusyPolicy. The wait for the locks does not count: a transaction that has only
// been queuing is not the one to blame.
func (s *lockTTLs) startBusyClock() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.began = cmp.Or(s.copyBegan, time.Now())
}

// beginCopy stops the clock of the BusyPolicy while a key is copied.
func (s *lockTTLs) beginCopy() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.copyBegan = time.Now()
}

// endCopy restarts that clock. A short copy counts after all: a script may copy small keys endlessly.
func (s *lockTTLs) endCopy() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if took := time.Since(s.copyBegan); took > ttlCheckInterval && !s.began.IsZero() {
		s.began = s.began.Add(took)
	}
	s.copyBegan = time.Time{}
}

// mayBeStuck reports whether the transaction may wait for this node's disk for good: in a workspace, or in a prepare
// that it has begun as a leader before the node was ejected.
func (s *lockTTLs) mayBeStuck() bool {
	return s.readsHere && s.m.forwarder.DiskHangs() || s.m.router.Ejection().Since.After(s.created)
}

// renewPeriodically lets the TTLs of a stuck transaction run out, so that it keeps no other node's slots locked.
func (s *lockTTLs) renewPeriodically() {
	if !s.mayBeStuck() {
		s.renew()
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.stopped {
		s.timer.Reset(LockTTL / 4)
	}
}

// renew renews the TTLs at all leaders, and reports whether all have answered.
func (s *lockTTLs) renew() bool {
	refusal := s.refusal()
	s.mu.Lock()
	nodes := slices.Collect(maps.Keys(s.expires))
	s.mu.Unlock()
	var wg sync.WaitGroup
	var unanswered atomic.Bool
	for _, node := range nodes {
		wg.Go(func() {
			now := time.Now()
			switch r, err := s.m.Call(node, &Message{ID: s.id, Kind: MsgRenew, Refusal: refusal}); {
			case err != nil:
				unanswered.Store(true)
			case r.State == locktable.Granted:
				s.extend(node, now)
			default:
				s.mu.Lock()
				defer s.mu.Unlock()
				s.expires[node] = time.Time{}
			}
		})
	}
	wg.Wait()
	return !unanswered.Load()
}
