package quorum

import (
	"context"
	"time"

	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/ring/peer"
)

// Round is one scatter-gather: a question for some nodes, whose answers have the type T.
type Round[T any] struct {
	// Nodes are asked in this order; "" is this node. A node may be listed more than once.
	Nodes []string
	// Need is how many nodes have to answer without an error. Only that many are asked at first, and
	// one more for each that fails. 0: all nodes are asked at once, and all are waited for.
	Need int
	// Spare is how many nodes are asked beyond Need from the start.
	Spare int
	// HedgeAfter: each time that no answer comes for so long, one more node is asked. 0: never.
	HedgeAfter time.Duration
	// Deadline ends the round; zero: only the context does.
	Deadline time.Time
	// Up, if set, is polled for the other nodes that have not answered. A node that is down counts as
	// having answered peer.ErrUnreachable.
	Up func(node string) bool

	// Ask sends the request to Nodes[i], and must arrange for done to be called once, on any
	// goroutine. done never blocks, and may be called after the round is over. While Ask
	// blocks, no further node is asked.
	Ask func(i int, done func(T, error))
	// Answer, if set, is given each answer on the goroutine of Gather. It reports whether the round is
	// over.
	Answer func(i int, answer T, err error) (stop bool)
}

// Gather runs a round, and returns how many nodes have answered without an error. It returns as soon as
// r.Need have, or that has become impossible, or r.Answer stops it, or the time is over.
func Gather[T any](ctx context.Context, r Round[T]) (acks int) {
	g := gatherer[T]{Round: r, hedges: r.Spare, answers: make(chan gathered[T], len(r.Nodes)), answered: make([]bool, len(r.Nodes))}
	timer := time.NewTimer(time.Hour)
	defer timer.Stop()
	for !g.isOver() && ctx.Err() == nil && (r.Deadline.IsZero() || time.Now().Before(r.Deadline)) {
		if g.askNodes(); g.isOver() {
			break
		}
		if g.hedgeAt.IsZero() && r.HedgeAfter > 0 {
			g.hedgeAt = time.Now().Add(r.HedgeAfter)
		}
		timer.Reset(g.sleepTime())
		select {
		case a := <-g.answers:
			g.record(a)
		case now := <-timer.C:
			g.onTimer(now)
		case <-ctx.Done():
		}
	}
	return g.acks
}

// gatherer is the state of a Round.
type gatherer[T any] struct {
	Round[T]
	answers  chan gathered[T]
	answered []bool // by index in Nodes

	asked, acks, failures int
	hedges                int       // nodes to ask beyond Need
	hedgeAt               time.Time // zero: not set since the last answer
	stopped               bool
}

type gathered[T any] struct {
	index  int
	answer T
	err    error
}

func (g *gatherer[T]) isOver() bool {
	if g.Need == 0 {
		return g.stopped || g.acks+g.failures == len(g.Nodes)
	}
	// A round that cannot succeed is still begun: the caller may want as many nodes reached as
	// possible.
	return g.stopped || g.acks >= g.Need || g.asked == len(g.Nodes) && len(g.Nodes)-g.failures < g.Need
}

// askNodes asks further nodes until enough have succeeded, or still may.
func (g *gatherer[T]) askNodes() {
	for g.asked < len(g.Nodes) && (g.Need == 0 || g.asked-g.failures < g.Need+g.hedges) {
		i, answers := g.asked, g.answers
		g.asked++
		g.Ask(i, func(answer T, err error) { answers <- gathered[T]{i, answer, err} })
	}
}

// sleepTime returns how long there is nothing to do unless an answer comes.
func (g *gatherer[T]) sleepTime() time.Duration {
	d := time.Hour
	if g.Up != nil {
		d = route.PollInterval
	}
	for _, t := range [...]time.Time{g.hedgeAt, g.Deadline} {
		if !t.IsZero() {
			d = min(d, time.Until(t))
		}
	}
	return d
}

func (g *gatherer[T]) onTimer(now time.Time) {
	if !g.hedgeAt.IsZero() && !now.Before(g.hedgeAt) {
		g.hedges, g.hedgeAt = g.hedges+1, time.Time{}
	}
	for i := 0; g.Up != nil && i < g.asked; i++ {
		if node := g.Nodes[i]; !g.answered[i] && node != "" && !g.Up(node) {
			g.record(gathered[T]{index: i, err: peer.ErrUnreachable})
		}
	}
}

// record counts a node's first answer.
func (g *gatherer[T]) record(a gathered[T]) {
	if g.answered[a.index] || g.stopped {
		return
	}
	g.answered[a.index], g.hedgeAt = true, time.Time{}
	if a.err == nil {
		g.acks++
	} else {
		g.failures++
	}
	g.stopped = g.Answer != nil && g.Answer(a.index, a.answer, a.err)
}
