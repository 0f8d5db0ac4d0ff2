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
func (c *Coordinator) try(l *lent, node string, s *step) stepAnswer {
	if l.tried != nil && l.tried.mark > s.mark { // an old message has come once more
		return stepAnswer{state: locktable.Lost}
	}
	if l.tried != nil && l.tried.mark == s.mark { // the answer was lost
		copy(s.exec.Commands, l.tried.exec.Commands)
		return l.said
	}
	now := time.Now()
	c.runLocal(until{Context: context.Background(), begin: now.Add(startWithin), end: now.Add(s.left), last: now.Add(endWithin), from: node, turn: l}, &s.exec)
	for i := range s.exec.Commands {
		l.fail(s.exec.Commands[i].Err)
	}
	l.tried, l.said = s, stepAnswer{made: c.withOwed(l.Writes())}
	l.made = append(l.made, l.said.made...)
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
			d.turn.read[readKeyOf(key)] = u.r
		}
	}
}

type readKey struct {
	db  uint8
	key string
}

func readKeyOf(k wire.Key) readKey { return readKey{k.DB, string(k.Key)} }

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
func failedStep(err error) stepAnswer {
	if errors.Is(err, panics.ErrContained) {
		return stepAnswer{state: stepRefused, why: containedText(err)}
	}
	return stepAnswer{state: stepFailed, why: whyFailed(err)}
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
