package leadership

// This file says what can fail.

// fault is the links that may fail. Without clocks, a node that is paused or down looks like one whose links have failed.
type fault struct {
	links     [maxNodes]nodeSet // the other ends at each node
	node      nodeSet           // the node that fails, if any
	mayGiveUp nodeSet           // the nodes that may miss their quorums
	splits    bool              // it is a partition, beside which nothing is promised but progress
}

// cut returns the fault of some links, such as "AB".
func cut(links ...string) (f fault) {
	for _, link := range links {
		a, b := idOf(link[:1]), idOf(link[1:])
		f.links[a] |= setOf(b)
		f.links[b] |= setOf(a)
	}
	return f
}

// partition returns the fault of all links between two sides.
func partition(side, other string) fault {
	var links []string
	for _, a := range side {
		for _, b := range other {
			if a != b {
				links = append(links, string(a)+string(b))
			}
		}
	}
	f := cut(links...)
	f.mayGiveUp, f.splits = nodesOf(side+other), true
	return f
}

// failing returns the fault of a node.
func failing(name string) fault {
	return fault{links: partition(name, nodeNames).links, node: nodesOf(name), mayGiveUp: nodesOf(name)}
}

func (f *fault) hits(a, b nodeID) bool { return f.links[a].has(b) }

func (w *world) isIsolated(n nodeID) bool { return w.down && w.fault.node.has(n) }

// connects reports whether two nodes reach each other now, if only through a relay.
func (w *world) connects(a, b nodeID) bool {
	return !w.down || w.all&^w.fault.links[a]&^w.fault.links[b] != 0
}

func (w *world) connectsAll(n nodeID, others nodeSet) bool {
	for other := range others.all {
		if !w.connects(n, other) {
			return false
		}
	}
	return true
}

// mishaps are the events that could happen for ever, each with how often it may.
type mishaps struct {
	switches uint8 // the fault begins or ends
	restarts uint8 // of the failing node
	alarms   uint8 // a timer or the failure detector gives a machine an event
	recalls  uint8
	leases   uint8 // a first owner claims its slot, or asks for promises
}

func (w *world) offerReturns(o *offers) {
	for n := range w.all.all {
		for absent := range w.absentAt(n).all {
			o.add(!w.down || !w.fault.hits(n, absent), move{do: (*world).noticeReturn, node: n, peer: absent})
		}
	}
}

func (w *world) offerMishaps(o *offers) {
	if w.left.switches > 0 {
		o.add(false, move{do: (*world).switchFault})
	}
	for n := range w.all.all {
		if w.left.restarts > 0 && w.fault.node.has(n) {
			o.add(false, move{do: (*world).restart, node: n})
		}
		if w.left.recalls > 0 && len(w.nodes[n].machine.contenders.outsiders) > 0 {
			o.add(false, move{do: (*world).recall, node: n})
		}
	}
	if w.left.alarms > 0 {
		w.offerAlarms(o)
	}
}

func (w *world) offerAlarms(o *offers) {
	for n := range w.all.all {
		o.add(false, move{do: alarm((*world).endEpoch), node: n})
		for peer := range (w.fault.links[n] & w.all).all {
			o.add(false, move{do: alarm((*world).suspect), node: n, peer: peer})
			o.add(false, move{do: alarm((*world).reconnect), node: n, peer: peer})
		}
		for peer := range (w.fault.node &^ setOf(n)).all {
			o.add(false, move{do: alarm((*world).noticeEjection), node: n, peer: peer})
		}
	}
	for i, c := range w.calls {
		if c.waitsForGrant() {
			o.add(false, move{do: alarm((*world).expire), node: c.to, call: i})
		}
	}
}

// alarm counts a move among the alarms.
func alarm(do func(*world, move)) func(*world, move) {
	return func(w *world, m move) {
		w.left.alarms--
		do(w, m)
	}
}

func (w *world) switchFault(move) {
	w.left.switches--
	w.down = !w.down
	w.say("the fault is in force: %v", w.down)
}

func (w *world) noticeReturn(m move) {
	w.say("%v reaches %v again", m.node, m.peer)
	w.step(m.node, Returned{m.peer.String()})
}

func (w *world) noticeEjection(m move) {
	w.say("%v hears that %v is ejected", m.node, m.peer)
	w.step(m.node, PeerResigned{m.peer.String()})
}

func (w *world) endEpoch(m move) {
	w.say("%v finds that it was silent", m.node)
	w.step(m.node, EndEpoch{})
}

func (w *world) suspect(m move) {
	w.say("%v suspects %v", m.node, m.peer)
	w.step(m.node, Suspect{m.peer.String(), w.probers(m.node, m.peer)})
}

func (w *world) reconnect(m move) {
	w.say("%v has a new connection to %v", m.node, m.peer)
	w.step(m.node, Connected{})
}

func (w *world) expire(m move) {
	w.say("%v has kept %v waiting long enough", m.node, w.calls[m.call].from)
	w.step(m.node, Expired{w.calls[m.call].id})
}

func (w *world) recall(m move) {
	w.left.recalls--
	w.say("%v looks for idle outsiders", m.node)
	w.step(m.node, Recall{})
}

// restart replaces a node's process. Its peers need not notice, and it need not run a failover before its first claim.
func (w *world) restart(m move) {
	w.left.restarts--
	w.count(restarted)
	w.say("%v restarts", m.node)
	for id := range w.updateIDs {
		w.interrupt(id, m.node)
	}
	w.breakCalls(m.node)
	w.boot(m.node)
}

// interrupt is what the end of a node's process does to an update.
func (w *world) interrupt(id updateID, n nodeID) {
	u, p := w.update(id)
	if p.leader == n {
		u.locked, u.entered = false, false
	}
	switch {
	case u.stage == claiming && (p.leader == n || p.coordinator == n):
		w.retry(id)
	case u.isUnderWay() && p.coordinator == n:
		w.end(id)
	}
}
