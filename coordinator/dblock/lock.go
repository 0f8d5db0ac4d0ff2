package dblock

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/storage/wakeup"
)

const (
	// maxDrainWait is how long a flush waits for the commands that use its databases.
	maxDrainWait = 10 * time.Second
	// callTimeout bounds the wait for a member that seems to be up.
	callTimeout = 5 * time.Second
	renewEvery  = lease / 6

	// The pause between two requests for a lock doubles from minPoll to maxPoll.
	minPoll = 200 * time.Microsecond
	maxPoll = 20 * time.Millisecond
)

const (
	errInUse = command.Fault("TRYAGAIN a long command or script is still using the database: nothing was flushed")
	errLost  = command.Fault("TRYAGAIN the flush has lost its lock on the database: nothing was done")
)

// self stands for this node among the members.
const self = ""

// Lock is an exclusive lock on some databases, whose lease is renewed until Release or Abandon.
type Lock struct {
	Claim
	table    *Table
	grantors []string  // the members that have granted it
	asked    time.Time // no grantor's lease has begun before
	stop     func()    // ends the renewals
}

// Lock locks databases at all members that answer, and waits until no command uses them any more. It first releases
// the share, whose Table must be set. Of two locks that meet, the newer one backs off (wait-die).
func (s *Share) Lock(ctx context.Context, dbs Set) (*Lock, error) {
	s.Release()
	t := s.Table
	l := &Lock{Claim: Claim{t.newID(), dbs}, table: t}
	for patience := maxDrainWait; patience > 0; {
		if err := t.awaitUnlocked(ctx, s.Gone, dbs); err != nil {
			return nil, err
		}
		began := time.Now()
		l.keepRenewing(opAcquire) // the wait for a frozen member can outlast the lease
		if l.acquire(ctx, began.Add(patience)) {
			return l, nil
		}
		if l.Release(); wakeup.Sleep(ctx, 10*minPoll) != nil {
			return nil, errInterrupted
		}
		patience -= time.Since(began)
	}
	return nil, errInUse
}

func (t *Table) newID() (id ID) {
	if t.opts.Router != nil {
		id.Node = t.opts.Router.Self()
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.mu.lastTime = max(t.mu.lastTime+1, time.Now().UnixNano())
	id.Time = t.mu.lastTime
	return id
}

// acquire asks the members until all that answer have granted the lock, and reports whether they have.
func (l *Lock) acquire(ctx context.Context, deadline time.Time) bool {
	for pause := minPoll; ; pause = min(2*pause, maxPoll) {
		l.asked = time.Now()
		answers := l.ask(opAcquire, l.table.others())
		switch {
		case answers.has(heldByOlder), answers.has(lost):
			return false
		case !answers.has(draining) && !answers.has(heldByNewer):
			l.grantors = answers.others()
			return true
		case time.Now().After(deadline) || wakeup.Sleep(ctx, pause) != nil:
			return false
		}
	}
}

// CheckLease fails unless the first lease is still running, so that no grantor can have dropped the lock. It costs no message.
func (l *Lock) CheckLease() error {
	if time.Since(l.asked) >= lease {
		return errLost
	}
	return nil
}

// Prepare has the members store the lock. Only then may its flush commit. The answer of another member shows that
// the lock was not recovered while this node was frozen.
func (l *Lock) Prepare() error {
	answers := l.ask(opPrepare, l.grantors)
	if answers.has(lost) || len(l.grantors) > 0 && len(answers.others()) == 0 {
		return errLost
	}
	return nil
}

// Release unlocks the databases. It does not wait: a member that misses the message recovers the lock.
func (l *Lock) Release() {
	l.stop()
	l.tellAll(opRelease)
}

// Abandon leaves the lock to recovery. It does nothing after Release.
func (l *Lock) Abandon() {
	l.stop()
	l.table.expireSoon(l.ID)
}

func (l *Lock) keepRenewing(o op) {
	ctx, cancel := context.WithCancel(context.Background())
	var renewer sync.WaitGroup
	renewer.Go(func() {
		for wakeup.Sleep(ctx, renewEvery) == nil {
			l.tellAll(o)
		}
	})
	l.stop = func() {
		cancel()
		renewer.Wait()
	}
}

// tellAll sends a request to all members, and waits for none.
func (l *Lock) tellAll(o op) {
	for _, member := range l.table.others() {
		l.call(member, o, func(outcome) {})
	}
	l.table.apply(o, l.Claim)
}

// answers are the outcomes of a request, by member.
type answers map[string]outcome

func (a answers) has(o outcome) bool { return slices.Contains(slices.Collect(maps.Values(a)), o) }

// others returns the other members that have answered.
func (a answers) others() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(a)), func(member string) bool { return member == self || a[member] == unanswered })
}

// ask sends a request to this node and to some others. It waits for each until the failure detector has given it up.
func (l *Lock) ask(o op, others []string) answers {
	type arrival struct {
		member  string
		outcome outcome
	}
	arrivals := make(chan arrival, len(others))
	for _, member := range others {
		l.call(member, o, func(answer outcome) { arrivals <- arrival{member, answer} })
	}
	got := answers{self: l.table.apply(o, l.Claim)}
	if o == opPrepare {
		l.table.save()
	}
	isAwaited := func(member string) bool {
		_, hasAnswered := got[member]
		return !hasAnswered && l.table.mayAnswer(member)
	}
	for slices.ContainsFunc(others, isAwaited) {
		select {
		case a := <-arrivals:
			got[a.member] = a.outcome
		case <-time.After(route.PollInterval):
		}
	}
	return got
}

func (l *Lock) call(member string, o op, done func(outcome)) {
	body, deadline := l.append([]byte{byte(o)}), time.Now().Add(callTimeout)
	l.table.opts.Router.Peers().Call(member, peer.Foreground, peer.KindDatabaseLock, body, deadline, func(r peer.Reply) {
		if r.Err != nil || len(r.Body) != 1 {
			done(unanswered)
			return
		}
		done(outcome(r.Body[0]))
	})
}

// members returns the names of the site's members, sorted.
func (t *Table) members() []string {
	if t.opts.Router == nil || t.opts.Router.Ring() == nil {
		return nil
	}
	return slices.Sorted(slices.Values(t.opts.Router.Ring().Names()))
}

func (t *Table) others() []string {
	return slices.DeleteFunc(t.members(), func(name string) bool { return name == t.opts.Router.Self() })
}

func (t *Table) mayAnswer(member string) bool {
	contact := t.opts.Router.Status(member).Contact
	return contact == route.Up || contact == route.Paused
}
