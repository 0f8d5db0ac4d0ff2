package coordinator

import (
	"context"
	"errors"
	"time"

	"github.com/dynaring/dynaring/coordinator/txn/locktable"
	"github.com/dynaring/dynaring/replica"
	"github.com/dynaring/dynaring/replica/panics"
	"github.com/dynaring/dynaring/replica/wire"
)

// This file is how a leader tries the commands of a transaction that has its turn (lend.go).

// try tries the commands of a step that a node has sent.
func (c *Coordinator) try(l *lent, node string, s *Step) StepAnswer {
	if l.tried != nil && l.tried.Mark > s.Mark { // an old message has come once more
		return StepAnswer{State: locktable.Lost}
	}
	if l.tried != nil && l.tried.Mark == s.Mark { // the answer was lost
		copy(s.Exec.Commands, l.tried.Exec.Commands)
		return l.said
	}
	now := time.Now()
	c.RunLocal(until{Context: context.Background(), begin: now.Add(startWithin), end: now.Add(s.Left), last: now.Add(endWithin), from: node, turn: l}, &s.Exec)
	for i := range s.Exec.Commands {
		l.fail(s.Exec.Commands[i].Err)
	}
	l.tried, l.said = s, StepAnswer{Made: c.WithPiggyback(l.Writes())}
	l.made = append(l.made, l.said.Made...)
	if failed := l.failed.Load(); failed != nil {
		l.said = failedStep(*failed)
	}
	return l.said
}

// try has the local replica try the batch out, in the turn of a transaction. Nobody else hears of it.
func (d *writeDriver) try() {
	done := make(chan error, 1)
	d.c.replica.Update(&replica.UpdateBatch{Ops: d.batch.Ops, Txn: d.turn.Txn, Durable: func(err error) { done <- err }})
	if d.refusal = <-done; d.refusal != nil {
		d.stage = refused
	}
	for g := range d.groups {
		d.groups[g].result = enough
	}
	for n := range d.units {
		if u, key := &d.units[n], d.set.keys[n].key; u.r > 0 && u.err == nil && !u.apart {
			d.turn.read[KeyIDOf(key)] = u.r
		}
	}
}

type KeyID struct {
	db  uint8
	key string
}

func KeyIDOf(k wire.Key) KeyID { return KeyID{k.DB, string(k.Key)} }

// isScratch reports whether the turn, which may be nil, only predicts replies.
func (l *lent) isScratch() bool { return l != nil && l.scratch }

// turnOf returns the turn in which a request is carried out; nil: it is in none.
func turnOf(ctx context.Context) *lent {
	u, _ := ctx.(until)
	return u.turn
}

// fail notes that the transaction cannot go on, unless the error is a command's own: that is a reply like others.
func (l *lent) fail(err error) {
	if none := (*NoQuorumError)(nil); err != nil && (NotStarted(err) || errors.As(err, &none) || errors.Is(err, panics.ErrContained)) {
		l.failed.CompareAndSwap(nil, &err)
	}
}

// failedStep returns the answer to a step after which the transaction has to abort.
func failedStep(err error) StepAnswer {
	if errors.Is(err, panics.ErrContained) {
		return StepAnswer{State: StepRefused, Why: PanicReply(err)}
	}
	return StepAnswer{State: StepFailed, Why: whyFailed(err)}
}

// whyFailed is what the client of a transaction is told that cannot go on. It may only have wanted to read.
func whyFailed(err error) string {
	none := (*NoQuorumError)(nil)
	switch {
	case !errors.As(err, &none):
		return "no node can run it now: " + err.Error()
	case none.Op == "write":
		none = &NoQuorumError{Op: "turn", Need: none.Need, Got: none.Got}
	}
	return none.Error()
}
