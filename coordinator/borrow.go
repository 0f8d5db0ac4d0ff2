package coordinator

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/forward"
	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/coordinator/txn"
	"github.com/dynaring/dynaring/coordinator/txn/locktable"
	"github.com/dynaring/dynaring/replica/peer"
	"github.com/dynaring/dynaring/replica/wire"
)

// This file is how a transaction over several slots asks their leaders for their turns, and to try its commands.
// lend.go is the leaders' part.

// crowdedFor is how long transactions ask one leader after the other, once one has met others that came first. Those of
// several scripts do so for longer: they meet others more often, and have more to lose.
const crowdedFor = 50 * time.Millisecond

// maxStepCommands bounds the commands of a step, so that the leader's lane gets to its other slots in between.
const maxStepCommands = 4 * MaxCalls

// begin borrows all turns, and has the leaders try their first commands. Mostly nobody else wants these slots. So it
// asks all leaders at once, and only if one has to let it wait, one after the other.
func (t *transaction) begin(ctx context.Context) error {
	queue, now := &t.c.queue, time.Now()
	if len(t.leaders) > 1 && now.UnixNano()-queue.Load() > int64(crowdedFor)*int64(1+t.terms.Others) {
		err := each(t.leaders, func(l *leader) error { return t.ask(l, txn.MsgTryLock) })
		if err != errWaits {
			return err
		}
		queue.Store(now.UnixNano())
		t.Drop()
		t.leases = newLeases(t.c, t.terms)
		if t.copies {
			t.leases.pause()
		}
		for _, l := range t.leaders {
			l.lends, l.locked, l.done, l.n, l.made = false, 0, 0, 0, nil
		}
	}
	for _, l := range t.leaders {
		if err := t.wait(ctx, l); err != nil {
			return err
		}
	}
	return nil
}

// wait waits for a leader's turn, and has it try its first commands.
func (t *transaction) wait(ctx context.Context, l *leader) error {
	for what := txn.MsgLock; ; what = txn.MsgContinue {
		err := t.ask(l, what)
		switch {
		case err != errWaits:
			return err
		case time.Since(t.began) >= txn.MaxWait || ctx.Err() != nil:
			return route.ErrBusy
		}
	}
}

// more borrows the turns of slots that were not foreseen: now or never. To wait for them now might hold up those that
// wait for this transaction.
func (t *transaction) more() error {
	err := each(t.those(func(l *leader) bool { return l.locked < len(l.slots) }), func(l *leader) error {
		if l.lends {
			return t.ask(l, txn.MsgContinue)
		}
		return t.ask(l, txn.MsgTryLock)
	})
	if err == errWaits {
		return ErrRetry
	}
	return err
}

// goOn has a leader try the rest of its commands.
func (t *transaction) goOn(l *leader) error {
	for l.done < len(l.exec.Commands) {
		switch err := t.ask(l, txn.MsgContinue); {
		case err == errWaits: // an old message of the transaction was in the way
			return ErrRetry
		case err != nil:
			return err
		}
	}
	return nil
}

// errWaits says that others come first.
var errWaits = errors.New("others come first")

// ask has a leader carry out a step on the next of its commands, as many as fit into a message.
func (t *transaction) ask(l *leader, what txn.MessageKind) (err error) {
	now := time.Now()
	s := &txn.Message{ID: t.leases.id, Kind: what, Mark: l.n + 1, Slots: l.slots[l.locked:], Exec: l.exec, Timeout: t.c.Timeout()}
	s.Exec.Commands = l.exec.Commands[l.done:]
	s.Exec.Commands = s.Exec.Commands[:forward.InOneFrame(s.Exec.Commands[:min(len(s.Exec.Commands), maxStepCommands)])]
	l.asked = true
	if t.copies { // renewals tell others of a long copy, so they begin before the leader has answered
		t.leases.note(l.node, time.Time{})
	}
	a, err := t.c.Call(l.node, s)
	switch {
	case route.CodeOf(err) == wire.CodeUnknownKind:
		return ErrTooLarge
	case err != nil:
		return ErrRetry // it may be another one's turn to lead, or nobody's
	case a.State == locktable.Waiting:
		return errWaits
	case a.State == txn.StateRefused:
		return command.Fault(a.Reason)
	case a.State == txn.StateFailed:
		return &route.NoQuorumError{Op: "turn", Need: 1, Why: a.Reason}
	case a.State != locktable.Granted:
		return ErrRetry
	}
	l.n++
	l.done += len(s.Exec.Commands)
	l.lends, l.locked, l.made = true, len(l.slots), append(l.made, a.Writes...)
	t.leases.note(l.node, now)
	return nil
}

// end ends a leader's turn, in which nothing was written. Nobody waits for the answer, unless the leader refuses others
// because of this turn: else it might refuse what the same client sends next.
func (t *transaction) end(l *leader) {
	l.asked = false
	over := &txn.Message{ID: t.leases.id, Kind: txn.MsgAbort}
	if l.node == "" {
		_, _ = t.c.Call("", over) // a local step has no error
		return
	}
	done := make(chan struct{})
	t.c.peers.Call(l.node, peer.Foreground, wire.KindTxn, over.Append(nil), time.Now().Add(txn.LockLease), func(peer.Reply) { close(done) })
	if t.leases.refusal() != "" {
		<-done
	}
}

// leases are a transaction's turns, and until when it has them. While it is under way, it renews them.
type leases struct {
	c       *Coordinator
	id      wire.TxnID
	holds   Holding
	retried bool // as in Terms

	mu     sync.Mutex
	began  time.Time            // without the pauses that are over
	paused time.Time            // zero: it is not
	until  map[string]time.Time // by leader
	timer  *time.Timer
	over   bool
}

func newLeases(c *Coordinator, terms Terms) *leases {
	s := &leases{c: c, holds: terms.Holds, retried: terms.retried, began: time.Now(), until: map[string]time.Time{}}
	binary.LittleEndian.PutUint64(s.id[:], rand.Uint64())
	binary.LittleEndian.PutUint64(s.id[8:], rand.Uint64())
	return s
}

// note notes that a leader has lent its turn to whoever asked it at some time.
func (s *leases) note(node string, asked time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.timer == nil {
		first := txn.LockLease / 4
		if !s.paused.IsZero() { // a copy: the writes that wait must get ErrCopying well before their time is over
			first = 3 * txn.LeaseCheckInterval / 2
		}
		s.timer = time.AfterFunc(first, s.keep)
	}
	s.until[node] = route.Later(s.until[node], asked.Add(txn.LockLease))
}

// last reports whether the turns of all leaders last for a while yet. A leader that has died has left its turn to others.
func (s *leases) last(leaders []*leader, most time.Duration) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, l := range leaders {
		if time.Until(s.until[l.node]) < most || l.node != "" && !s.c.peers.Up(l.node) {
			return false
		}
	}
	return true
}

func (s *leases) end() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.over = true; s.timer != nil {
		s.timer.Stop()
	}
}

// refusal returns what others are told who want these turns; "": they wait.
func (s *leases) refusal() command.Fault {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case cmp.Or(s.paused, time.Now()).Sub(s.began) >= s.holds.After && s.holds.Tell != "":
		return s.holds.Tell
	case s.retried && !s.paused.IsZero() && time.Since(s.paused) > txn.LeaseCheckInterval:
		return txn.ErrCopying
	}
	return ""
}

// pause stops the time after which others are told that a script is busy, while it waits for the copy of a large key.
func (s *leases) pause() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.paused = time.Now()
}

// resume ends a pause. A short one counts after all: a script may copy small keys in an endless loop.
func (s *leases) resume() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if took := time.Since(s.paused); took > txn.LeaseCheckInterval {
		s.began = s.began.Add(took)
	}
	s.paused = time.Time{}
}

// keep renews the turns, again and again.
func (s *leases) keep() {
	s.renew()
	s.mu.Lock()
	defer s.mu.Unlock()
	if !s.over {
		s.timer.Reset(txn.LockLease / 4)
	}
}

// renew asks all leaders to let the transaction have its turns for longer.
func (s *leases) renew() {
	s.mu.Lock()
	nodes := slices.Collect(maps.Keys(s.until))
	s.mu.Unlock()
	keep := txn.Message{ID: s.id, Kind: txn.MsgRenew, Refusal: string(s.refusal())}
	var wg sync.WaitGroup
	for _, node := range nodes {
		wg.Go(func() {
			now := time.Now()
			own := keep
			switch a, err := s.c.Call(node, &own); {
			case err != nil:
			case a.State == locktable.Granted:
				s.note(node, now)
			default:
				s.mu.Lock()
				defer s.mu.Unlock()
				s.until[node] = time.Time{}
			}
		})
	}
	wg.Wait()
}
