package leadership

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/dynaring/dynaring/storage/testenv"
)

// This file models how package txn uses the Table on one slot (leadership.go and takeover.go there),
// while nodes crash and restart, or while a new cluster grows. Each call of has guards one clause.

var clauses = []string{"await-disconnect", "takeover-barrier", "grant-barrier", "outsiders", "named-rivals"}

var slot = []uint16{0}

// cluster is the model's state. Any pending event may happen next.
type cluster struct {
	*rand.Rand
	without   string // the clause that is left out
	processes []*process
	events    []func() bool    // one that returns false is not ready, and stays pending
	inFlight  map[*process]int // commits of this leader that have not reached a quorum yet
	now       int64
	updates   int
	violation string
}

// process is one run of a node.
type process struct {
	Table
	node      int
	dead      bool
	updating  bool
	owners    []int             // as its ring says
	outsiders []int             // have requested the slot, but are not among owners
	connected map[*process]bool // the processes that it can call
	takeover  bool              // is required
}

func (c *cluster) has(clause string) bool { return clause != c.without }
func (c *cluster) when(event func() bool) { c.events = append(c.events, event) }
func (c *cluster) later(event func())     { c.when(func() bool { event(); return true }) }

// start starts a node. Its connections come up one by one, each direction by itself.
func (c *cluster) start(node int, owners []int) {
	p := &process{node: node, owners: owners, connected: map[*process]bool{}}
	c.processes[node] = p
	for _, o := range c.processes {
		if o != nil && o != p && !o.dead {
			c.later(func() { c.connect(p, o) })
			c.later(func() { c.connect(o, p) })
		}
	}
	c.later(func() { c.update(p, nil) })
}

func (c *cluster) connect(from, to *process) {
	from.connected[to], from.takeover = true, true
	from.ResignAll(c.now)
}

// barrier calls then once the commits are stored that are in flight now.
func (c *cluster) barrier(clause string, then func()) {
	c.when(func() bool {
		for _, n := range c.inFlight {
			if n > 0 && c.has(clause) {
				return false
			}
		}
		then()
		return true
	})
}

// update has p run one read-modify-write, and then the next one.
func (c *cluster) update(p *process, named []int) {
	if p.dead {
		return
	}
	if _, ok := p.Enter(slot); ok {
		c.run(p)
		return
	}
	if p.takeover {
		p.takeover = false
		c.barrier("takeover-barrier", func() { c.update(p, named) })
		return
	}
	self := Candidate{fmt.Sprint(p.node), c.now}
	claim, rivals, pending, granted := p.BeginClaim(self, slot, c.now), slices.Concat(p.owners, p.outsiders, named), 0, true
	for _, node := range slices.Compact(slices.Sorted(slices.Values(rivals))) {
		if node == p.node {
			continue
		}
		pending++
		c.request(p, c.processes[node], self, func(ok bool, more []int) {
			pending, granted = pending-1, granted && ok
			for _, node := range more {
				if !slices.Contains(rivals, node) && c.has("named-rivals") {
					named, granted = append(named, node), false
				}
			}
		})
	}
	c.when(func() bool {
		switch {
		case pending > 0:
			return false
		case p.dead:
		case p.FinishClaim(claim, granted && !p.takeover, c.now):
			c.run(p)
		default:
			c.later(func() { c.update(p, named) })
		}
		return true
	})
}

// request has p request the slot from a rival, or find that the rival is absent.
func (c *cluster) request(p, rival *process, self Candidate, respond func(granted bool, rivals []int)) {
	sent, granted := false, false
	c.when(func() bool {
		switch {
		case granted:
			respond(true, slices.Concat(rival.owners, rival.outsiders))
		case rival.dead:
			current := c.processes[rival.node] == rival // else it has restarted, and is asked next time
			c.barrier("takeover-barrier", func() { respond(current, nil) })
		case !p.connected[rival]:
			respond(!c.has("await-disconnect"), nil)
		case !sent:
			sent = true
			if !slices.Contains(rival.owners, p.node) && c.has("outsiders") {
				rival.outsiders = append(rival.outsiders, p.node)
			}
			rival.Request(self, slot, c.now, func() { c.barrier("grant-barrier", func() { granted = true }) })
			return false
		default:
			return false
		}
		return true
	})
}

// run checks that p is alone and sees all earlier updates. It then commits as a participant does:
// the slot is free before the coordinator has brought the writes to a quorum.
func (c *cluster) run(p *process) {
	for _, o := range c.processes {
		if o != p && o.updating && !o.dead {
			c.violation = fmt.Sprintf("nodes %d and %d update the slot at the same time", p.node, o.node)
		}
	}
	for o, n := range c.inFlight {
		if o != p && n > 0 {
			c.violation = fmt.Sprintf("node %d misses a commit of node %d", p.node, o.node)
		}
	}
	p.updating = true
	c.later(func() {
		if p.dead {
			return
		}
		c.inFlight[p]++
		c.updates++
		c.later(func() { c.inFlight[p]-- })
		p.updating = false
		p.Exit(slot)
		c.later(func() { c.update(p, nil) })
	})
}

// play runs one random schedule on three nodes. With an even seed they crash, up to two at a time. With
// an odd seed node 0 has founded the cluster, and each node hears of the others' joins at some time.
func play(seed uint64, without string) *cluster {
	c := &cluster{Rand: rand.New(rand.NewPCG(seed, 1)), without: without, processes: make([]*process, 3), inFlight: map[*process]int{}}
	all, crashes := []int{0, 1, 2}, seed%2 == 0
	for _, node := range all {
		if crashes {
			c.start(node, all)
		} else {
			c.start(node, []int{0, node})
		}
	}
	for step := 0; step < 2000 && c.violation == ""; step++ {
		c.now += c.Int64N(2)
		switch p := c.processes[c.IntN(3)]; {
		case c.IntN(150) > 0:
			if i := c.IntN(len(c.events)); c.events[i]() {
				c.events = slices.Delete(c.events, i, i+1)
			}
		case !crashes:
			p.owners = append(p.owners, c.IntN(3))
			p.ResignAll(c.now)
		case p.dead:
			c.start(p.node, all)
		case slices.ContainsFunc(c.processes, func(o *process) bool { return o != p && !o.dead }):
			p.dead = true
		}
	}
	return c
}

// One node at a time updates the slot, and it sees every earlier update.
func TestModel(t *testing.T) {
	t.Parallel()
	seeds := uint64(5000)
	if !testenv.IsLong() {
		seeds = 400
	}
	updates := 0
	for first, n := rand.Uint64N(1<<40), uint64(0); n < seeds; n++ {
		c := play(first+n, "")
		if updates += c.updates; c.violation != "" {
			t.Fatalf("seed %d: %s", first+n, c.violation)
		}
	}
	if updates < 10*int(seeds) {
		t.Errorf("only %d updates in %d schedules", updates, seeds)
	}
}

// Leaving out any one clause leads to a violation.
func TestModelNeedsItsClauses(t *testing.T) {
	t.Parallel()
	for _, clause := range clauses {
		seed := uint64(0)
		for ; play(seed, clause).violation == ""; seed++ {
			if seed == 5000 {
				t.Fatalf("nothing is wrong without %q", clause)
			}
		}
		t.Logf("without %q, seed %d: %s", clause, seed, play(seed, clause).violation)
	}
}
