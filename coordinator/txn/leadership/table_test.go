package leadership

import (
	"fmt"
	"slices"
	"testing"

	"pgregory.net/rapid"
)

// world is a cluster whose nodes compete for the same slots. Messages arrive late, out of
// order, and sometimes twice.
type world struct {
	*rapid.T
	nodes    []*node
	messages []func()
	now      int64
	done     int
}

// node is one process. A restart replaces it.
type node struct {
	Table
	name    string
	updates []*update
}

// update is a read-modify-write that waits for leadership, or runs.
type update struct {
	candidate Candidate
	slots     []uint16
	claim     *Claim
	granted   map[*node]bool // by each node that was asked
	running   bool
}

func (w *world) send(m func()) { w.messages = append(w.messages, m) }

// begin has a node try to begin an update.
func (w *world) begin(n *node, j *update) {
	if _, ok := n.Enter(j.slots); ok {
		w.run(n, j)
		return
	}
	want, answer := n.BeginClaim(j.candidate, j.slots, w.now), map[*node]bool{}
	j.claim, j.granted = want, answer
	for _, o := range w.nodes {
		if o == n {
			continue
		}
		answer[o] = false
		w.send(func() {
			if slices.Contains(w.nodes, o) { // else it is dead, and n notices
				o.Request(j.candidate, j.slots, w.now, func() { w.send(func() { answer[o] = true }) })
			}
		})
	}
}

func (w *world) run(n *node, j *update) {
	j.running = true
	for _, o := range w.nodes {
		for _, other := range o.updates {
			if other != j && other.running && o != n && slices.ContainsFunc(j.slots, func(s uint16) bool { return slices.Contains(other.slots, s) }) {
				w.Fatalf("%s and %s update one of %v and %v at the same time", n.name, o.name, j.slots, other.slots)
			}
		}
	}
}

// advance takes an update's next step, and reports whether it could.
func (w *world) advance(n *node, j *update) bool {
	if j.running {
		n.updates = slices.DeleteFunc(n.updates, func(o *update) bool { return o == j })
		n.Exit(j.slots)
		w.done++
		return true
	}
	for o, given := range j.granted {
		if !given && slices.Contains(w.nodes, o) {
			return false
		}
	}
	if n.FinishClaim(j.claim, true, w.now) {
		w.run(n, j)
	} else {
		w.begin(n, j)
	}
	return true
}

// No two nodes update a slot at the same time, whichever nodes crash, and no update starves.
func TestOneLeads(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w, slots := &world{T: t}, rapid.SliceOfNDistinct(rapid.Uint16Range(0, 2), 1, 3, rapid.ID)
		for i := range rapid.IntRange(2, 4).Draw(t, "nodes") {
			w.nodes = append(w.nodes, &node{name: fmt.Sprint("n", i+1)})
		}
		begun := 0
		for range rapid.IntRange(1, 150).Draw(t, "steps") {
			w.now += rapid.Int64Range(0, 2).Draw(t, "time")
			at := rapid.IntRange(0, len(w.nodes)-1).Draw(t, "node")
			n := w.nodes[at]
			switch what := rapid.IntRange(0, 20).Draw(t, "what"); {
			case what == 0: // it dies, and starts again
				begun -= len(n.updates)
				w.nodes[at] = &node{name: n.name}
			case what < 5:
				j := &update{candidate: Candidate{n.name, w.now}, slots: slots.Draw(t, "slots")}
				n.updates = append(n.updates, j)
				begun++
				w.begin(n, j)
			case what < 13 && len(w.messages) > 0:
				i := rapid.IntRange(0, len(w.messages)-1).Draw(t, "message")
				m := w.messages[i]
				if !rapid.Bool().Draw(t, "again") {
					w.messages = slices.Delete(w.messages, i, i+1)
				}
				m()
			case len(n.updates) > 0:
				w.advance(n, n.updates[rapid.IntRange(0, len(n.updates)-1).Draw(t, "job")])
			}
		}
		for steps := 0; w.done < begun; steps++ {
			if steps > 1000 {
				t.Fatalf("%d of %d updates never run", begun-w.done, begun)
			}
			for _, m := range w.messages {
				w.messages = w.messages[1:]
				m()
			}
			w.now++
			for _, n := range w.nodes {
				for _, j := range slices.Clone(n.updates) {
					w.advance(n, j)
				}
			}
		}
	})
}
