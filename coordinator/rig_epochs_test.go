package coordinator

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/coordinator/txn"
	"github.com/dynaring/dynaring/replica"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/storage/version"
)

// ticket is the counter from which the tests of epochs draw numbers. stub is in the same slot.
const ticket, stub = "{t}ticket", "{t}stub"

// epochRig is a rig in which the first owner leads the ticket's slot, and has given out the number 1.
type epochRig struct {
	*rig
	do                    func(n *node, line string) string
	leader, second, third *node
}

func withEpochs(t *testing.T, nodes int, test func(r *epochRig)) {
	withEpochsAnd(t, nodes, Options{}, test)
}

func withEpochsAnd(t *testing.T, nodes int, opts Options, test func(r *epochRig)) {
	bubble(t, nodes, opts, func(base *rig) { test(newEpochRig(base)) })
}

func newEpochRig(base *rig) *epochRig {
	r := &epochRig{rig: base, do: base.client()}
	r.leader, r.second, r.third = r.ownersOf(ticket)
	r.releasePromises()
	r.want("the first client", r.draw(r.leader), ":1")
	time.Sleep(50 * time.Millisecond)
	return r
}

// releasePromises waits until the nodes have released the promises that they presume after their start.
func (r *rig) releasePromises() { time.Sleep(time.Second) }

// idle waits until the leader's next update reads a quorum in spite of its lease.
func (r *rig) idle() { time.Sleep(3 * time.Second) }

// withNewcomer is withEpochs for three members, and a fourth node that alone knows of its join until spreadRing.
func withNewcomer(t *testing.T, test func(r *epochRig, newcomer *node, spreadRing func())) {
	synctest.Test(t, func(t *testing.T) {
		withRig(t, 3, Options{}, &rig{nonMember: "n4"}, func(base *rig) {
			r, newcomer := newEpochRig(base), base.nodes[base.nonMember]
			join := ring.Event{Kind: ring.Join, Name: newcomer.name, Actor: 200, Weight: 1}
			joined := route.View{Ring: replay(t, append(settledEvents(t, 3, r.names...), join))}
			newcomer.setView(joined)
			time.Sleep(time.Second)
			test(r, newcomer, func() {
				for _, n := range r.nodes {
					n.setView(joined)
				}
			})
		})
	})
}

func (r *epochRig) want(who, got, want string) {
	r.t.Helper()
	if got != want {
		r.t.Errorf("%s gets %q, want %q", who, got, want)
	}
}

// draw increments the ticket in one phase.
func (r *epochRig) draw(n *node) string { return r.do(n, "INCR "+ticket) }

// drawWithoutRecord increments the ticket in two phases.
func (r *epochRig) drawWithoutRecord(n *node) string { return r.drawLocked(n, func() {}) }

// drawWithRecord also increments the stub, and so needs a commit record first, unless its node is the leader.
func (r *epochRig) drawWithRecord(n *node) string { return r.drawLocked(n, func() {}, stub) }

// drawAcrossSlots also increments a key in another slot of the leader, and so needs a commit record first at any node.
func (r *epochRig) drawAcrossSlots(n *node) string {
	return r.drawLocked(n, func() {}, stub, r.neighbour())
}

// drawLocked increments the ticket and some more keys in two phases. Only its first run calls beforeCommit.
func (r *epochRig) drawLocked(n *node, beforeCommit func(), more ...string) (reply string) {
	w := r.watcher(n)
	err := w.Transact(context.Background(), txn.Options{}, func(*txn.Txn) error {
		for _, name := range append(more, ticket) {
			var err error
			if reply, err = w.increment(name); err != nil {
				return err
			}
		}
		beforeCommit()
		beforeCommit = func() {}
		return nil
	})
	if err != nil {
		return err.Error()
	}
	return reply
}

// inTwoPhases runs commands as a transaction, and returns the last one's reply.
func (r *epochRig) inTwoPhases(n *node, lines ...string) (reply string) {
	return r.transact(n, txn.Options{}, lines...)
}

func (r *epochRig) transact(n *node, o txn.Options, lines ...string) (reply string) {
	w := r.watcher(n)
	err := w.Transact(context.Background(), o, func(*txn.Txn) error {
		for _, line := range lines {
			words := strings.Fields(line)
			replies, err := w.Ask(context.Background(), requestOf(words...))
			if err != nil {
				return err
			}
			reply = strings.TrimSpace(string(replies[0].Append(nil, w.Proto)))
		}
		return nil
	})
	if err != nil {
		return err.Error()
	}
	return reply
}

// inOnePhase runs commands on one slot as MULTI does, and returns the last one's reply.
func (r *epochRig) inOnePhase(n *node, lines ...string) string {
	w := r.watcher(n)
	for _, line := range lines {
		request := requestOf(strings.Fields(line)...)
		if _, err := w.Add(w.table.Find(request.Args), request); err != nil {
			r.t.Fatal(err)
		}
	}
	last := &w.Calls[len(w.Calls)-1]
	if err := cmp.Or(w.RunAtomic(context.Background()), last.Err); err != nil {
		return err.Error()
	}
	return strings.TrimSpace(string(last.Reply.Append(nil, w.Proto)))
}

// drawFunc is one of the methods that draw a number.
type drawFunc func(*epochRig, *node) string

var allDraws = map[string]drawFunc{
	"one phase": (*epochRig).draw, "without a record": (*epochRig).drawWithoutRecord, "with a record": (*epochRig).drawWithRecord,
	"across slots": (*epochRig).drawAcrossSlots,
}

// begin starts a client, and returns once that has got as far as it can without a delayed message.
func (r *epochRig) begin(draw drawFunc, n *node) <-chan string {
	reply := make(chan string, 1)
	go func() { reply <- draw(r, n) }()
	time.Sleep(30 * time.Millisecond)
	return reply
}

// whileAbsent calls f while all others suspect a node. That node notices nothing, and hears of no revocation.
func (r *epochRig) whileAbsent(n *node, f func()) {
	r.mu.Lock()
	usual := r.fate
	r.suspected = n.name
	r.fate = func(from, to string, kind uint8) fate {
		if to == n.name || usual == nil {
			return fate{loseRequest: to == n.name}
		}
		return usual(from, to, kind)
	}
	r.mu.Unlock()
	f()
	r.mu.Lock()
	defer r.mu.Unlock()
	r.suspected, r.fate = "", usual
}

// cutFromOwners cuts the leader's links to both other owners. r.mu is held, as it is in a function of setFate.
func (r *epochRig) cutFromOwners() {
	for _, owner := range []*node{r.second, r.third} {
		r.cuts[[2]string{r.leader.name, owner.name}] = true
		r.cuts[[2]string{owner.name, r.leader.name}] = true
	}
}

func (r *epochRig) isOwner(name string) bool {
	return slices.Contains([]*node{r.leader, r.second, r.third}, r.nodes[name])
}

// wantAtAnotherOwner checks that a quorum of the two other owners would see a number.
func (r *epochRig) wantAtAnotherOwner(number string) {
	r.t.Helper()
	second, third := text(r.second.holds(ticket)), text(r.third.holds(ticket))
	if second != number && third != number {
		r.t.Errorf("%s is acknowledged, but the other owners have %s and %s", number, second, third)
	}
}

// wantAtAllOwners ends all faults of messages, and checks the value that the owners converge on. The key is in the ticket's slot.
func (r *epochRig) wantAtAllOwners(name, value string) {
	r.t.Helper()
	r.calm()
	r.converge(name)
	for _, n := range []*node{r.leader, r.second, r.third} {
		r.want(name+" at "+n.name, text(n.holds(name)), value)
	}
}

// stallLane keeps a node's replica from storing anything in the ticket's slot for some time.
func (r *epochRig) stallLane(n *node, length time.Duration) {
	other := key("k")
	for i := 0; n.replica.LaneOf(other.Slot) != n.replica.LaneOf(key(ticket).Slot); i++ {
		other = key(fmt.Sprint("k", i))
	}
	sleep := decide(func(*version.Cell, int64) (replica.Change, error) {
		time.Sleep(length)
		return replica.Change{}, nil
	})
	n.replica.Update(&replica.UpdateBatch{Ops: []replica.Update{{Key: other, Operation: sleep}}, Applied: func() {}, Durable: func(error) {}})
	time.Sleep(time.Millisecond)
}

// increment returns the reply to an INCR.
func (w *watcher) increment(name string) (string, error) {
	replies, err := w.Ask(context.Background(), requestOf("incr", name))
	if err != nil {
		return "", err
	}
	return strings.TrimSpace(string(replies[0].Append(nil, w.Proto))), nil
}
