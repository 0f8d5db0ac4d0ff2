package gossip

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/storage/testenv"
)

// firstOptions are those of the i-th node of a cluster whose first nodes are n1, n2 and n3.
func (b *bubble) firstOptions(i int, seeds ...int) Options {
	o := b.options(i, seeds...)
	o.FirstNodes, o.Zone, o.Want.Layout = []string{"n1", "n2", "n3"}, fmt.Sprint("zone", i%3), ring.LayoutEven
	return o
}

// startFirst starts nodes with the same first nodes and seeds.
func (b *bubble) startFirst(numbers []int, seeds ...int) (nodes []*node) {
	for _, i := range numbers {
		nodes = append(nodes, b.start(i, b.firstOptions(i, seeds...)))
	}
	return nodes
}

// wipe crashes the i-th node, and starts it again with an empty disk.
func (b *bubble) wipe(i int, n *node) *node {
	n.crash()
	o := n.opts
	o.Store, o.Self.Actor = &memStore{}, o.Self.Actor+1000
	return b.start(i, o)
}

// staysNew checks that none of the nodes gets a cluster, and that each says why.
func staysNew(t *testing.T, why string, nodes ...*node) {
	t.Helper()
	time.Sleep(30 * time.Second)
	for _, n := range nodes {
		if text := n.Waiting(); n.View().Ring != nil || !strings.Contains(text, why) {
			t.Fatalf("%s has the cluster %x and waits for %q, want none and %q", n.opts.Self.Name, n.View().History.Cluster(), text, why)
		}
	}
}

func mustAgree(t *testing.T, nodes ...*node) {
	t.Helper()
	within(t, time.Minute, "all agree", func() bool { return agree(nodes...) })
}

func TestFirstNodesWaitForAll(t *testing.T) {
	t.Parallel()
	inBubble(t, func(b *bubble) {
		nodes := b.startFirst([]int{1, 2, 4, 5}, 1, 2, 3, 4, 5)
		staysNew(t, "first nodes are missing: n3.", nodes...)
		if err, missing := nodes[0].init(time.Minute), (*FirstNodesError)(nil); !errors.As(err, &missing) {
			t.Errorf("init without n3: %v", err)
		}
		o := b.firstOptions(3, 1, 2, 3, 4, 5)
		o.FirstNodes, o.Weight = []string{"n3", "n1", "n2"}, 2
		nodes = append(nodes, b.start(3, o))
		mustAgree(t, nodes...)
		first, _ := ring.NewHistory(nodes[0].View().History.Events()[:5]...)
		r, _ := ring.Replay(first)
		if n3, _ := r.Member("n3"); n3.Weight != 2 || n3.Zone != "zone0" || !slices.Equal(r.Names(), []string{"n1", "n2", "n3"}) {
			t.Errorf("the first ring has %+v", r.Members())
		}
		stopAll(nodes...)
	})
}

func TestFirstNodesFindEachOtherThroughOneSeed(t *testing.T) {
	t.Parallel()
	inBubble(t, func(b *bubble) {
		nodes := b.startFirst([]int{1, 2, 3}, 2)
		mustAgree(t, nodes...)
		stopAll(nodes...)
	})
}

// On slow links, some other node begins an attempt during each ballot, and must not pre-empt it.
func TestManyFirstNodesDoNotDuel(t *testing.T) {
	t.Parallel()
	testenv.Medium(t)
	inBubble(t, func(b *bubble) {
		var numbers []int
		var names []string
		for i := 1; i <= 20; i++ {
			for _, j := range numbers {
				b.net.SetDelay(host(i), host(j), 300*time.Millisecond, 400*time.Millisecond)
			}
			numbers, names = append(numbers, i), append(names, fmt.Sprint("n", i))
		}
		var nodes []*node
		for _, i := range numbers {
			o := b.firstOptions(i, numbers...)
			o.FirstNodes = names
			nodes = append(nodes, b.start(i, o))
			time.Sleep(300 * time.Millisecond)
		}
		t.Log(within(t, 20*time.Second, "one founds the cluster", func() bool {
			return slices.ContainsFunc(nodes, func(n *node) bool { return n.View().Ring != nil })
		}))
		mustAgree(t, nodes...)
		stopAll(nodes...)
	})
}

func TestFirstNodesWithMistakes(t *testing.T) {
	t.Parallel()
	for why, mistake := range map[string]func(*Options){
		"has --first-nodes n1,n3": func(o *Options) { o.FirstNodes = []string{"n1", "n3"} },
		"has --first-nodes n3":    func(o *Options) { o.FirstNodes = []string{"n3"} },
		"has no --first-nodes":    func(o *Options) { o.FirstNodes = nil },
		"other settings":          func(o *Options) { o.Want.N = 2 },
	} {
		t.Run(why, func(t *testing.T) {
			t.Parallel()
			inBubble(t, func(b *bubble) {
				var nodes []*node
				for i := 1; i <= 3; i++ {
					o := b.firstOptions(i, 1, 2, 3)
					if o.Explicit.N = true; i == 3 {
						mistake(&o)
					}
					nodes = append(nodes, b.start(i, o))
				}
				staysNew(t, why, nodes[:2]...)
				if err := nodes[2].init(time.Minute); err == nil {
					t.Error("init has founded a cluster")
				}
				nodes[2].stop()
				nodes[2] = b.start(3, b.firstOptions(3, 1, 2, 3))
				mustAgree(t, nodes...)
				stopAll(nodes...)
			})
		})
	}
}

func TestFirstNodesAreCountedByActor(t *testing.T) {
	t.Parallel()
	names := []string{"n1", "n2"}
	p := newPoll(nil)
	answer := func(addr, name string, actor uint64) {
		p.add(addr)
		p.answers[addr] = vote{to: addr, name: name, actor: actor, firstNodes: names}
	}
	answer("a", "n1", 1)
	answer("a.example", "n1", 1)
	answer("b", "n2", 2)
	if found, err := p.firstNodes(names); err != nil || len(found) != 2 {
		t.Errorf("a node at two addresses: %v, %v", found, err)
	}
	answer("c", "n2", 3)
	if _, err := p.firstNodes(names); err == nil || !strings.Contains(err.Error(), "b and c are both called n2") {
		t.Errorf("two nodes of one name: %v", err)
	}
}

func TestWipedFirstNodesFoundNoSecondCluster(t *testing.T) {
	t.Parallel()
	inBubble(t, func(b *bubble) {
		nodes := b.startFirst([]int{1, 2, 3, 4}, 1, 2, 3, 4)
		mustAgree(t, nodes...)
		cluster := nodes[0].View().History.Cluster()

		b.net.Partition([]string{host(1), host(2)}, []string{host(3), host(4)})
		nodes[0], nodes[1] = b.wipe(1, nodes[0]), b.wipe(2, nodes[1])
		staysNew(t, "missing: n3.", nodes[:2]...)
		b.net.Heal()
		mustAgree(t, nodes...)

		for i := range 3 { // only the later node knows the cluster now
			nodes[i] = b.wipe(i+1, nodes[i])
		}
		mustAgree(t, nodes...)
		if got := nodes[0].View().History.Cluster(); got != cluster {
			t.Errorf("the cluster was %x and is %x", cluster, got)
		}
		stopAll(nodes...)
	})
}

func TestOneFirstNode(t *testing.T) {
	t.Parallel()
	inBubble(t, func(b *bubble) {
		options := func(i int, seeds ...int) Options {
			o := b.options(i, seeds...)
			o.FirstNodes = []string{"n1"}
			return o
		}
		n2 := b.start(2, options(2))
		staysNew(t, "missing: n1.", n2)
		n2.stop()
		n1, n2 := b.start(1, options(1, 1, 2)), b.start(2, options(2, 1, 2))
		mustAgree(t, n1, n2)
		n1 = b.wipe(1, n1)
		mustAgree(t, n1, n2)
		stopAll(n1, n2)
	})
}

// Whatever links are cut, and whichever nodes crash or lose their disks, there is one cluster as
// long as one first node keeps its disk.
func TestFirstNodesThroughFaults(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	for seed := range uint64(10) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			inBubble(t, func(b *bubble) {
				rng := rand.New(rand.NewPCG(seed, 0))
				nodes, keepsDisk := b.startFirst([]int{1, 2, 3, 4}, 1, 2, 3, 4), rng.IntN(3)
				clusters := map[uint64]bool{0: true}
				for range 30 {
					i, j := rng.IntN(len(nodes)), rng.IntN(len(nodes))
					n := nodes[i]
					switch fault := rng.IntN(4); {
					case fault == 0:
						b.net.Cut(host(i+1), host(j+1))
					case fault == 1:
						b.net.Heal()
					case fault == 2 && i != keepsDisk:
						nodes[i] = b.wipe(i+1, n)
					default:
						n.crash()
						nodes[i] = b.start(i+1, n.opts)
					}
					clusters[n.View().History.Cluster()] = true
					time.Sleep(time.Duration(rng.IntN(2)*rng.IntN(1000)) * time.Millisecond)
				}
				b.net.Heal()
				mustAgree(t, nodes...)
				if clusters[nodes[0].View().History.Cluster()] = true; len(clusters) != 2 {
					t.Errorf("there were the clusters %v", clusters)
				}
				stopAll(nodes...)
			})
		})
	}
}

// Copies of the first nodes' directories must not found a cluster whose owners are the originals.
func TestUnjoinForgetsFirstMembers(t *testing.T) {
	t.Parallel()
	inBubble(t, func(b *bubble) {
		nodes := b.startFirst([]int{1, 2, 3}, 1, 2, 3)
		mustAgree(t, nodes...)
		stopAll(nodes...)
		if err := Unjoin(nodes[0].store); err != nil {
			t.Fatal(err)
		}
		o := b.options(1)
		o.Store, o.Self.Actor = nodes[0].store, 2001
		copied := b.start(1, o)
		copied.mustJoin()
		if names := copied.View().Ring.Names(); len(names) != 1 {
			t.Errorf("the members are %v", names)
		}
		copied.stop()
	})
}

func TestLeftoverJoinsNoOtherCluster(t *testing.T) {
	t.Parallel()
	inBubble(t, func(b *bubble) {
		n1, o := b.start(1, b.options(1)), b.options(2, 1)
		n1.mustJoin()
		o.FormerCluster = n1.View().History.Cluster() + 1
		if err := b.start(2, o).fails(); !errors.Is(err, ring.ErrForeignCluster) {
			t.Errorf("got %v", err)
		}
		n1.stop()
	})
}

// A default counts like a flag, whichever node proposes.
func TestFirstNodesNeedTheSameSettings(t *testing.T) {
	t.Parallel()
	for flag, change := range map[string]func(*Options){
		"--n 2":             func(o *Options) { o.Want.N, o.Explicit.N = 2, true },
		"--partitions 1024": func(o *Options) { o.Want.Partitions, o.Explicit.Partitions = 1024, true },
	} {
		t.Run(flag, func(t *testing.T) {
			t.Parallel()
			inBubble(t, func(b *bubble) {
				o := b.firstOptions(1, 1, 2, 3)
				change(&o)
				nodes := append(b.startFirst([]int{2, 3, 4}, 1, 2, 3), b.start(1, o))
				staysNew(t, flag, nodes...)
				nodes[3].stop()
				nodes[3] = b.start(1, b.firstOptions(1, 1, 2, 3))
				mustAgree(t, nodes...)
				stopAll(nodes...)
			})
		})
	}
}
