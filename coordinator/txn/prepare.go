package txn

import (
	"context"
	"errors"
	"time"

	"github.com/dynaring/dynaring/coordinator/forward"
	"github.com/dynaring/dynaring/coordinator/quorum"
	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/coordinator/txn/locktable"
	"github.com/dynaring/dynaring/replica/panics"
)

// This file is how a leader tries the commands of a transaction that has its turn (lend.go).

// try tries the commands of a step that a node has sent.
func (p *Participant) try(l *lent, node string, s *Step) StepAnswer {
	if l.tried != nil && l.tried.Mark > s.Mark { // an old message has come once more
		return StepAnswer{State: locktable.Lost}
	}
	if l.tried != nil && l.tried.Mark == s.Mark { // the answer was lost
		copy(s.Exec.Commands, l.tried.Exec.Commands)
		return l.said
	}
	req := quorum.Request{Origin: node, Limits: forward.LocalLimits(time.Now(), s.Left), Lock: &l.Lock}
	p.forwarder.RunLocal(context.Background(), req, &s.Exec)
	for i := range s.Exec.Commands {
		l.Fail(s.Exec.Commands[i].Err)
	}
	l.tried, l.said = s, StepAnswer{Made: p.quorums.WithPiggyback(l.Writes())}
	l.made = append(l.made, l.said.Made...)
	if err := l.Err(); err != nil {
		l.said = failedStep(err)
	}
	return l.said
}

// failedStep returns the answer to a step after which the transaction has to abort.
func failedStep(err error) StepAnswer {
	if errors.Is(err, panics.ErrContained) {
		return StepAnswer{State: StepRefused, Why: route.PanicReply(err)}
	}
	return StepAnswer{State: StepFailed, Why: whyFailed(err)}
}

// whyFailed is what the client of a transaction is told that cannot go on. It may only have wanted to read.
func whyFailed(err error) string {
	none := (*route.NoQuorumError)(nil)
	switch {
	case !errors.As(err, &none):
		return "no node can run it now: " + err.Error()
	case none.Op == "write":
		none = &route.NoQuorumError{Op: "turn", Need: none.Need, Got: none.Got}
	}
	return none.Error()
}
