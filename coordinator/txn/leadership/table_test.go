package leadership

import (
	"fmt"
	"slices"
	"testing"

	"pgregory.net/rapid"
)

// world is nodes that all want to update the same slots, with messages that arrive at any time, in any order, and
// sometimes twice.
type world struct {
	*rapid.T
	nodes    []*site
	messages []func()
	now      int64
	done     int
}

// site is one node. A new one takes its place when it dies.
type site struct {
	Table
	name string
	jobs []*job
}

// job is an update that waits, or is under way.
type job struct {
	who    Candidate
	slots  []uint16
	want   *Claim
	answer map[*site]bool // of those that were asked
	runs   bool
}

func (w *world) send(m func()) { w.messages = append(w.messages, m) }

// begin has a node try to begin an update.
func (w *world) begin(n *site, j *job) {
	if _, ok := n.Enter(j.slots); ok {
		w.run(n, j)
		return
	}
	want, answer := n.BeginClaim(j.who, j.slots, w.now), map[*site]bool{}
	j.want, j.answer = want, answer
	for _, o := range w.nodes {
		if o == n {
			continue
		}
		answer[o] = false
		w.send(func() {
			if slices.Contains(w.nodes, o) { // else it is dead, and n notices
				o.Request(j.who, j.slots, w.now, func() { w.send(func() { answer[o] = true }) })
			}
		})
	}
}

func (w *world) run(n *site, j *job) {
	j.runs = true
	for _, o := range w.nodes {
		for _, other := range o.jobs {
			if other != j && other.runs && o != n && slices.ContainsFunc(j.slots, func(s uint16) bool { return slices.Contains(other.slots, s) }) {
				w.Fatalf("%s and %s update one of %v and %v at the same time", n.name, o.name, j.slots, other.slots)
			}
		}
	}
}

// look goes on with a job, and reports whether that was possible.
func (w *world) look(n *site, j *job) bool {
	if j.runs {
		n.jobs = slices.DeleteFunc(n.jobs, func(o *job) bool { return o == j })
		n.Exit(j.slots)
		w.done++
		return true
	}
	for o, given := range j.answer {
		if !given && slices.Contains(w.nodes, o) {
			return false
		}
	}
	if n.FinishClaim(j.want, true, w.now) {
		w.run(n, j)
	} else {
		w.begin(n, j)
	}
	return true
}

// No two nodes update a slot at the same time, whoever dies, and every update of a node that lives has its turn.
func TestOneLeads(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		w, slots := &world{T: t}, rapid.SliceOfNDistinct(rapid.Uint16Range(0, 2), 1, 3, rapid.ID)
		for i := range rapid.IntRange(2, 4).Draw(t, "nodes") {
			w.nodes = append(w.nodes, &site{name: fmt.Sprint("n", i+1)})
		}
		begun := 0
		for range rapid.IntRange(1, 150).Draw(t, "steps") {
			w.now += rapid.Int64Range(0, 2).Draw(t, "time")
			at := rapid.IntRange(0, len(w.nodes)-1).Draw(t, "node")
			n := w.nodes[at]
			switch what := rapid.IntRange(0, 20).Draw(t, "what"); {
			case what == 0: // it dies, and starts again
				begun -= len(n.jobs)
				w.nodes[at] = &site{name: n.name}
			case what < 5:
				j := &job{who: Candidate{n.name, w.now}, slots: slots.Draw(t, "slots")}
				n.jobs = append(n.jobs, j)
				begun++
				w.begin(n, j)
			case what < 13 && len(w.messages) > 0:
				i := rapid.IntRange(0, len(w.messages)-1).Draw(t, "message")
				m := w.messages[i]
				if !rapid.Bool().Draw(t, "again") {
					w.messages = slices.Delete(w.messages, i, i+1)
				}
				m()
			case len(n.jobs) > 0:
				w.look(n, n.jobs[rapid.IntRange(0, len(n.jobs)-1).Draw(t, "job")])
			}
		}
		for steps := 0; w.done < begun; steps++ {
			if steps > 1000 {
				t.Fatalf("%d of %d updates never have their turn", begun-w.done, begun)
			}
			for _, m := range w.messages {
				w.messages = w.messages[1:]
				m()
			}
			w.now++
			for _, n := range w.nodes {
				for _, j := range slices.Clone(n.jobs) {
					w.look(n, j)
				}
			}
		}
	})
}
