package readiness

import (
	"slices"
	"testing"

	"pgregory.net/rapid"
)

// cluster is some trackers that exchange heartbeats without a network.
type cluster struct {
	nodes        map[string]*tracker
	observed     map[string]Level
	cut          map[string]bool // from all others
	cutFor       map[string]int  // rounds
	disconnected map[string]int  // in how many rounds
}

var names = []string{"n1", "n2", "n3", "n4"}

func newCluster() *cluster {
	c := &cluster{map[string]*tracker{}, map[string]Level{}, map[string]bool{}, map[string]int{}, map[string]int{}}
	for _, name := range names {
		c.nodes[name], c.observed[name] = &tracker{self: name, peers: map[string]Level{}}, Ready
	}
	c.run(1)
	return c
}

func (c *cluster) run(rounds int) {
	for range rounds {
		for _, name := range names {
			if c.cutFor[name]++; !c.cut[name] {
				c.cutFor[name] = 0
			}
		}
		for name, t := range c.nodes {
			isHeard := func(other string) bool { return max(c.cutFor[name], c.cutFor[other]) <= silentRounds }
			t.beginRound(c.observed[name], slices.DeleteFunc(slices.Clone(names), isHeard))
		}
		for name, t := range c.nodes {
			for other, from := range c.nodes {
				if h, ok := decodeHeartbeat(from.own.encode()); ok && other != name && !c.cut[name] && !c.cut[other] {
					t.hear(other, h)
				}
			}
			if t.endRound() {
				c.disconnected[name]++
			}
		}
	}
}

func (c *cluster) wantReady(t *testing.T, at string, want ...string) {
	t.Helper()
	if got := c.nodes[at].ready(); !slices.Equal(got, want) {
		t.Errorf("%s names %v, want %v", at, got, want)
	}
}

func TestCutOffNodeDisconnectsUntilNobodyNamesIt(t *testing.T) {
	t.Parallel()
	c := newCluster()
	c.nodes["n2"].own.inUse = true // one Sentinel was asked
	c.run(1)
	c.cut["n1"], c.observed["n1"] = true, Out
	for slices.Contains(c.nodes["n2"].ready(), "n1") {
		c.run(1)
	}
	before := c.disconnected["n1"]
	if c.run(2); before == 0 || c.disconnected["n1"] != before+2 {
		t.Errorf("it disconnected in %d rounds while it was named, and in %d of the next two", before, c.disconnected["n1"]-before)
	}
	c.wantReady(t, "n1")
	c.wantReady(t, "n2", "n2", "n3", "n4")
	if c.run(100); c.disconnected["n1"] != disconnectRounds || len(c.disconnected) != 1 {
		t.Errorf("rounds with disconnects: %v, want %d at n1 alone", c.disconnected, disconnectRounds)
	}
}

func TestNobodyIsDisconnectedWhileSentinelsAreUnused(t *testing.T) {
	t.Parallel()
	c := newCluster()
	c.cut["n1"], c.observed["n1"] = true, Out
	if c.run(100); len(c.disconnected) > 0 {
		t.Errorf("rounds with disconnects: %v", c.disconnected)
	}
}

func TestShortTroubleMovesNoClient(t *testing.T) {
	t.Parallel()
	c := newCluster()
	for range 3 {
		c.observed["n1"], c.cut["n2"] = Out, true
		c.run(confirmRounds - 1)
		c.wantReady(t, "n3", names...)
		c.observed["n1"], c.cut["n2"] = Ready, false
		c.run(1)
	}
}

// Whatever happened before, connected nodes soon name the same nodes: those of the highest level,
// even if that is Impaired.
func TestSentinelsAgree(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		c := newCluster()
		for range rapid.IntRange(1, 20).Draw(t, "steps") {
			name := rapid.SampledFrom(names).Draw(t, "node")
			c.observed[name] = rapid.SampledFrom([]Level{Out, Impaired, Ready}).Draw(t, "level")
			c.cut[name] = rapid.Bool().Draw(t, "cut")
			c.run(rapid.IntRange(0, 2*silentRounds).Draw(t, "rounds"))
		}
		c.run(silentRounds + 1)
		connected := slices.DeleteFunc(slices.Clone(names), func(name string) bool { return c.cut[name] })
		best := Impaired
		for _, name := range connected {
			best = max(best, c.observed[name])
		}
		want := slices.DeleteFunc(slices.Clone(connected), func(name string) bool { return c.observed[name] != best })
		for _, name := range connected {
			if got := c.nodes[name].ready(); !slices.Equal(got, want) {
				t.Fatalf("%s names %v, want %v", name, got, want)
			}
		}
	})
}

// A node that is cut off must not conclude that it is the only one left.
func TestCutOffNodeNeverNamesOnlyItself(t *testing.T) {
	t.Parallel()
	for noticedAfter := range silentRounds + 1 {
		c := newCluster()
		c.cut["n1"] = true
		c.run(noticedAfter)
		c.observed["n1"] = Out
		for range 2 * silentRounds {
			if c.run(1); slices.Equal(c.nodes["n1"].ready(), []string{"n1"}) {
				t.Errorf("having noticed the cut after %d rounds, n1 names itself to all clients", noticedAfter)
			}
		}
	}
}
