package leadership

import "slices"

// This file carries the messages of the machines. A message may be overtaken by any other, and be late without bound,
// which no safety property can tell from its loss.

// call is a message, from its Send until its answer has arrived.
type call struct {
	*Send
	id       ID // is derived from the contents, so that it does not tell equal states apart
	from, to nodeID
	via      nodeSet // the relay, if any
	stage    callStage
	job      job
	revision uint64 // of a FindUpdates
	answer   *Answer
	print    uint64 // of the answer

	timedOut bool // the sender still takes a late answer
	unheeded bool // the sender takes no answer
}

type callStage uint8

const (
	sent callStage = iota
	serving
	answered
)

// job is what the receiver of a call does for its machine.
type job uint8

const (
	noJob job = iota
	draining
	probing
	awaitingCommits
	recovering
	findingUpdates
)

func (c *call) fingerprint() uint64 {
	h := uint64(c.id)
	for _, b := range [...]byte{byte(c.via), byte(c.stage), byte(c.job), flag(c.timedOut), flag(c.unheeded)} {
		h = h*31 + uint64(b)
	}
	return mix(h, c.print)
}

func (c *call) waitsForGrant() bool {
	return c.stage == serving && (c.Kind == KindRequest || c.Kind == KindRecall)
}

func (w *world) send(from nodeID, s Send) {
	to := idOf(s.To)
	id := ID(mix(fingerprint(&s), uint64(from)))
	w.calls = append(w.calls, call{Send: &s, id: id, from: from, to: to, via: w.nodes[from].relays[to], unheeded: s.Round == 0})
}

// servedCall returns a call that a node's machine has received, and not yet answered.
func (w *world) servedCall(n nodeID, id ID) *call { return &w.calls[w.indexOfServed(n, id)] }

func (w *world) indexOfServed(n nodeID, id ID) int {
	found := -1
	for i := range w.calls {
		// Two messages without a round can be equal. The machine then means the one whose job has ended.
		if c := &w.calls[i]; c.id == id && c.to == n && c.stage == serving && (found < 0 || c.job == noJob) {
			found = i
		}
	}
	return found
}

func (w *world) reply(n nodeID, r Reply) {
	i := w.indexOfServed(n, r.ID)
	if w.calls[i].unheeded {
		w.calls = slices.Delete(w.calls, i, i+1)
		return
	}
	w.calls[i].setAnswer(r.Answer)
}

func (c *call) setAnswer(a Answer) {
	c.stage, c.job, c.answer, c.print = answered, noJob, &a, fingerprint(&a)
}

// isAtRisk reports whether a call crosses a faulty link.
func (w *world) isAtRisk(c *call) bool {
	for via := range c.via.all {
		return w.fault.hits(c.from, via) || w.fault.hits(via, c.to)
	}
	return w.fault.hits(c.from, c.to)
}

// isAwaited reports whether the sender has yet to learn the outcome of a call, and still needs it.
func (w *world) isAwaited(c *call) bool {
	return !c.timedOut && !c.unheeded && w.nodes[c.from].machine.roundWaitingFor(c.Round, c.To) != nil
}

// offerCalls lets a call on a faulty link both arrive and time out at any time. So a link can flap, or fail one way.
// Only what is fair depends on whether the fault is in force.
func (w *world) offerCalls(o *offers) {
	for i := range w.calls {
		c := &w.calls[i]
		isBlocked := w.down && w.isAtRisk(c)
		switch c.stage {
		case sent:
			o.add(!isBlocked, move{do: (*world).deliver, node: c.to, peer: c.from, call: i})
		case serving:
			w.offerJob(o, i)
		case answered:
			o.add(!isBlocked, move{do: (*world).deliver, node: c.from, peer: c.to, call: i})
		}
		if w.isAtRisk(c) && w.isAwaited(c) {
			o.add(isBlocked, move{do: (*world).timeOut, node: c.from, peer: c.from, call: i})
		}
	}
}

func (w *world) offerJob(o *offers, i int) {
	c := &w.calls[i]
	offer := func(isFair bool, do func(*world, move)) { o.add(isFair, move{do: do, node: c.to, peer: c.to, call: i}) }
	switch c.job {
	case probing:
		offer(!w.down, (*world).reach)
		offer(w.down, (*world).miss)
	case awaitingCommits:
		offer(true, (*world).nameCommits)
	case recovering:
		w.offerRecovery(o, i)
	}
}

// deliver hands a call to its receiver, or its answer to its sender.
func (w *world) deliver(m move) {
	c := w.calls[m.call]
	w.sayCall(&c)
	if c.via != 0 {
		w.count(relayed)
	}
	if c.stage == sent {
		w.calls[m.call].stage = serving
		w.step(c.to, Received{ID: c.id, From: c.from.String(), Message: c.Message})
		return
	}
	w.calls = slices.Delete(w.calls, m.call, m.call+1)
	if c.Kind == KindRecall && c.answer.OK {
		w.count(recalled)
	}
	w.step(c.from, Answered{Round: c.Round, From: c.To, Answer: *c.answer})
}

func (w *world) timeOut(m move) {
	c := &w.calls[m.call]
	c.timedOut = true
	w.say("%v gets no answer from %v to its %v", c.from, c.to, c.Kind)
	w.step(c.from, Unanswered{Round: c.Round, From: c.To, Probers: w.probers(c.from, c.to)})
}

// probers returns the other members that a node believes to reach.
func (w *world) probers(n, subject nodeID) []string {
	others := w.ringAt(n).members &^ setOf(n, subject)
	if w.down {
		others &^= w.fault.links[n]
	}
	return namesOf(others)
}

func (w *world) reach(m move) { w.served(m.call, Served{Reaches: true}) }
func (w *world) miss(m move)  { w.served(m.call, Served{}) }

// breakCalls is what the end of a node's process does to calls. What it has sent may still arrive.
func (w *world) breakCalls(n nodeID) {
	for i := range w.calls {
		c := &w.calls[i]
		c.unheeded = c.unheeded || c.from == n
		if c.to == n && c.stage == serving {
			c.setAnswer(Answer{})
		}
	}
	w.calls = slices.DeleteFunc(w.calls, func(c call) bool { return c.unheeded && c.stage == answered })
}
