package sim

import (
	"maps"
	"slices"
	"strings"
	"time"
)

// detection is how long after the last change all nodes know which peers are reachable. They
// close a silent connection within half of this time.
const detection = 10 * time.Second

// writable checks the invariant of write availability: a blind write succeeds while its
// coordinator can reach W members. It checks only writes for which that is certain: the node is
// in a group of members that reach each other and no other node, and that have had time to
// detect it. Only the steady nodes count, which are members throughout.
func (c *checker) writable(names, steady []string, steps []Step, ops []*Op) {
	w := newFaultState(names)
	for _, o := range ops {
		for len(steps) > 0 && steps[0].At <= o.Start {
			w.apply(steps[0])
			steps = steps[1:]
		}
		blind := o.Kind == Set || o.Kind == DPut || o.Kind == DDel
		if !blind || o.TwoSites || !slices.Contains(steady, o.Node) {
			continue
		}
		if o.Start < w.changed+detection || len(steps) > 0 && steps[0].At <= o.End || !w.fine(o.Client, o.Node) {
			continue
		}
		group := slices.DeleteFunc(w.island(o.Node), func(name string) bool { return !slices.Contains(steady, name) })
		if len(group) < min(o.W, c.N) {
			continue
		}
		c.Verdicts.count("writable")
		if o.isUnavailable() {
			c.report("a write failed, though these could be reached: "+strings.Join(group, " "), o)
		}
	}
}

// undisturbed checks that no operation at one of the nodes that stay has failed for lack of nodes.
func (c *checker) undisturbed(staying []string, ops []*Op) {
	for _, o := range ops {
		if !slices.Contains(staying, o.Node) || o.TwoSites {
			continue
		}
		c.Verdicts.count("available without faults")
		if o.isUnavailable() {
			c.report("an operation failed, though no node had", o)
		}
	}
}

// isUnavailable reports whether an operation has failed because too few nodes were reachable.
func (o *Op) isUnavailable() bool {
	return o.Outcome != Acked && slices.ContainsFunc(unavailable, func(s string) bool { return strings.HasPrefix(o.Err, s) })
}

// unavailable has the beginnings of the errors that mean that too few nodes were reachable.
var unavailable = []string{"NOQUORUM", "UNCERTAIN", "LOADING", ErrLost.Error(), ErrNotSent.Error(), timeUnconfirmed}

// timeUnconfirmed begins the error of a node that has reached no majority of clocks since its start.
const timeUnconfirmed = "TRYAGAIN an expiry has passed"

// clocksConfirmed checks that timeUnconfirmed comes only between a start and the next time without faults. The node that
// has started may be any, because commands are forwarded.
func (c *checker) clocksConfirmed(names []string, steps []Step, ops []*Op) {
	for _, o := range ops {
		if !strings.HasPrefix(o.Err, timeUnconfirmed) {
			continue
		}
		w, mayBeUnconfirmed := newFaultState(slices.Clone(names)), false
		isCalm := func(at time.Duration) bool { return at >= w.changed+detection && len(w.faulty()) == 0 }
		for _, s := range steps {
			if s.At > o.End {
				break
			}
			mayBeUnconfirmed = strings.HasPrefix(s.Fault, "start ") || mayBeUnconfirmed && !isCalm(min(s.At, o.Start))
			w.apply(s)
		}
		if !mayBeUnconfirmed || isCalm(o.Start) {
			c.report("a clock is unconfirmed, though every node has reached all others since its start", o)
		}
	}
}

// faultState is the state of the network and the nodes after the faults so far.
type faultState struct {
	names   []string
	down    map[string]bool // nodes that are down or frozen
	ill     map[string]bool // nodes whose disk is full, slow or broken
	cut     map[linkName]bool
	odd     map[linkFault]bool
	changed time.Duration // when something last happened
}

// linkName is one direction between two hosts.
type linkName struct{ from, to string }

// linkFault is a fault of a link other than a cut: "slow", "loss" or "hold".
type linkFault struct {
	what string
	linkName
}

func newFaultState(names []string) *faultState {
	return &faultState{
		names: names, down: make(map[string]bool), ill: make(map[string]bool),
		cut: make(map[linkName]bool), odd: make(map[linkFault]bool), changed: -detection,
	}
}

// apply records a fault.
func (w *faultState) apply(s Step) {
	w.changed = max(w.changed, s.At+s.Took)
	words := strings.Fields(s.Fault)
	a, b := words[min(1, len(words)-1)], words[min(2, len(words)-1)]
	switch words[0] {
	case "crash", "stop", "freeze":
		w.down[a] = true
	case "start", "thaw":
		delete(w.down, a)
		if !slices.Contains(w.names, a) && siteOf(a) == siteOf(w.names[0]) {
			w.names = append(w.names, a)
		}
		if words[0] == "start" {
			delete(w.ill, a)
		}
	case "disk":
		w.ill[a] = b != "room" && words[len(words)-1] != "0s"
	case "cut":
		w.partition(strings.Join(words[1:], " "))
	case "cut-one-way":
		w.cut[linkName{a, b}] = true
	case "heal":
		maps.DeleteFunc(w.cut, func(l linkName, _ bool) bool {
			return len(words) == 1 || l == linkName{a, b} || l == linkName{b, a}
		})
	case "slow":
		longest, _ := time.ParseDuration(words[4]) // the fault has run
		w.pair("slow", a, b, longest > maxLag)
	case "loss":
		w.pair("loss", a, b, words[3] != "0")
	case "hold":
		w.pair("hold", a, b, true)
	case "release":
		w.pair("hold", a, b, false)
	}
}

func (w *faultState) pair(what, a, b string, odd bool) {
	w.odd[linkFault{what, linkName{a, b}}], w.odd[linkFault{what, linkName{b, a}}] = odd, odd
}

func (w *faultState) partition(groups string) {
	var before []string
	for g := range strings.SplitSeq(groups, "|") {
		hosts := strings.Fields(g)
		for _, a := range before {
			for _, b := range hosts {
				w.cut[linkName{a, b}], w.cut[linkName{b, a}] = true, true
			}
		}
		before = append(before, hosts...)
	}
}

// fine reports whether two hosts and the links between them have no fault.
func (w *faultState) fine(a, b string) bool {
	for _, what := range []string{"slow", "loss", "hold"} {
		if w.odd[linkFault{what, linkName{a, b}}] {
			return false
		}
	}
	return !w.down[a] && !w.down[b] && !w.ill[a] && !w.ill[b] && !w.cut[linkName{a, b}] && !w.cut[linkName{b, a}]
}

// disconnected reports whether nothing gets from one host to the other.
func (w *faultState) disconnected(a, b string) bool {
	return w.down[a] || w.down[b] || w.cut[linkName{a, b}] && w.cut[linkName{b, a}]
}

// island returns the members that a node reaches, itself included; nil unless they all reach
// each other without faults, and reach no other node.
func (w *faultState) island(node string) []string {
	if !w.fine(node, node) {
		return nil
	}
	var group []string
	for _, m := range w.names {
		if w.fine(node, m) {
			group = append(group, m)
		}
	}
	for _, a := range group {
		for _, m := range w.names {
			if inside := slices.Contains(group, m); inside && !w.fine(a, m) || !inside && !w.disconnected(a, m) {
				return nil
			}
		}
	}
	return group
}

// markStrict sets [Op.Strict] where so few of a site's nodes had faults, during an operation and shortly
// before, that no fallback can have voted. A fault of a link counts for both of its ends. A node that has
// lost its disk stays faulty, and nothing is strict once a disk is set back (exception: outdated copy).
func markStrict(n int, names []string, steps []Step, ops []*Op) {
	type period struct {
		span
		faulty []string
	}
	w, setBack := newFaultState(slices.Clone(names)), never
	var periods []period
	for i, s := range steps {
		w.apply(s)
		p, words := period{span{s.At, never}, w.faulty()}, strings.Fields(s.Fault)
		if i+1 < len(steps) {
			p.to = steps[i+1].At + steps[i+1].Took + detection
		}
		if periods = append(periods, p); words[0] == "reset" {
			periods = append(periods, period{span{s.At, s.At + detection}, words[1:]})
		}
		if s.losesDisk() != "" {
			periods = append(periods, period{span{s.At, never}, words[1:]})
		}
		if words[0] == "setback" {
			setBack = min(setBack, s.At)
		}
	}
	for _, o := range ops {
		if !slices.Contains(names, o.Node) || o.End >= setBack {
			continue
		}
		var faulty []string
		for _, p := range periods {
			if p.from <= o.End && o.Start < p.to {
				faulty = append(faulty, p.faulty...)
			}
		}
		slices.Sort(faulty)
		o.Strict = len(slices.Compact(faulty)) <= min(n, len(names))-max(o.R, o.W)
	}
}

// faulty returns the nodes that have a fault, or whose link to another working node has one.
func (w *faultState) faulty() []string {
	return slices.DeleteFunc(slices.Clone(w.names), func(a string) bool {
		return w.fine(a, a) && !slices.ContainsFunc(w.names, func(b string) bool { return w.fine(b, b) && !w.fine(a, b) })
	})
}
