package sim

import (
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dynaring/dynaring/cmd/internal/node/config"
	"github.com/dynaring/dynaring/ring/gossip/memnet"
	"github.com/dynaring/dynaring/storage/testenv"
)

func strictOptions(seed uint64, durability string) Options {
	o := Options{Seed: seed, Knobs: drawFastPaths(seed), SyncLow: 100 * time.Microsecond, SyncHigh: 2 * time.Millisecond, RealCaches: true}
	o.Configure = func(_ string, cfg *config.Config) { cfg.Partitions, cfg.Durability = 16, durability }
	return o
}

func randomTags(rng *rand.Rand) func() string {
	return func() string { return fmt.Sprintf("{%d}", rng.IntN(1e6)) }
}

// jitterLinks has copies overtake each other.
func (s *siteRun) jitterLinks(rng *rand.Rand) {
	for i, a := range s.Names() {
		for _, b := range s.Names()[:i] {
			s.Net.SetDelay(a, b, minDelay, []time.Duration{maxDelay, raceJitter, 4 * raceJitter}[rng.IntN(3)])
		}
	}
}

// Under any number of faults at once, of two acknowledged writes of a strict key one has seen the other (invariant: strict keys).
func TestStrictKeysUnderAnyFaults(t *testing.T) {
	testenv.Medium(t)
	for _, seed := range chosenSeeds([]uint64{1, 2, 3}) {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			rng := rand.New(rand.NewPCG(seed, 33))
			durability := []string{"always", "one", "interval"}[seed%3]
			inSiteWith(t, 3+rng.IntN(4), strictOptions(seed, durability), func(s *siteRun) {
				l := newStrictLoad(s, randomTags(rng))
				n := &nemesis{siteRun: s, rng: rng, pace: time.Duration(1+rng.IntN(6)) * time.Second / 2}
				s.jitterLinks(rng)
				l.runDuring(rng, s.Names(), 700*time.Millisecond, func() { n.run(25 * time.Second) })
				acknowledged := l.check()
				s.wantMet(acknowledged >= 2*len(l.keys), "some writes are acknowledged")
				s.t.Logf("%d of %d writes are acknowledged, and %d have met a conflict, beside:\n%s", acknowledged, l.lastID, l.conflicts(), strings.Join(n.done, "\n"))
			})
		})
	}
}

// nemesis piles faults on each other. It loses no disk.
type nemesis struct {
	*siteRun
	rng     *rand.Rand
	pace    time.Duration // the longest time between two faults
	frozen  []string
	changes int // of the members
	done    []string
}

func (n *nemesis) run(length time.Duration) {
	time.Sleep(time.Second)
	for began := time.Now(); time.Since(began) < length; time.Sleep(memnet.Between(n.rng, 0, n.pace)) {
		n.Reap()
		for _, fault := range n.draw() {
			n.done = append(n.done, fmt.Sprint(time.Since(began).Round(time.Millisecond), " ", fault))
			n.mustFault(n.t, fault)
		}
	}
	n.mustFault(n.t, n.recoveries()...)
	time.Sleep(3 * time.Second)
}

func (n *nemesis) draw() []string {
	nodes := slices.Clone(n.Names())
	n.rng.Shuffle(len(nodes), func(i, j int) { nodes[i], nodes[j] = nodes[j], nodes[i] })
	a, b, half := nodes[0], nodes[1], 1+n.rng.IntN(len(nodes)-1)
	isWell := n.Node(a).Running() && !slices.Contains(n.frozen, a)
	switch roll := n.rng.IntN(14); {
	case roll < 1:
		return []string{"cut " + strings.Join(nodes[:half], " ") + "|" + strings.Join(nodes[half:], " ")}
	case roll < 3:
		return []string{"heal", "cut " + strings.Join(nodes[:half], " ") + "|" + strings.Join(nodes[half:], " ")}
	case roll < 4: // one node is on both sides
		return []string{"heal", "cut " + a + "|" + strings.Join(nodes[2:], " ")}
	case roll < 6:
		return []string{"cut-one-way " + a + " " + b}
	case roll < 7:
		return []string{fmt.Sprintf("slow %s %s 1ms %dms", a, b, 1+n.rng.IntN(400))}
	case roll < 8:
		return []string{fmt.Sprintf("skew %s %dms", a, n.rng.IntN(20_000)-10_000)}
	case roll < 9 && isWell:
		n.frozen = append(n.frozen, a)
		return []string{"freeze " + a}
	case roll < 10 && isWell:
		return []string{"crash " + a + " silent"}
	case roll < 11 && isWell:
		return []string{"crash " + a, "start " + a}
	case roll < 12 && isWell && n.changes < 3:
		if n.changes++; len(nodes) > 3 && n.rng.IntN(2) == 0 {
			return []string{"change " + a + " leave " + a}
		}
		return []string{fmt.Sprint("start eux", n.changes)}
	}
	return n.recoveries()
}

// recoveries returns what ends all faults, except slow links and wrong clocks.
func (n *nemesis) recoveries() []string {
	all := []string{"heal"}
	for _, node := range n.frozen {
		all = append(all, "thaw "+node)
	}
	n.frozen = nil
	for _, node := range n.Names() {
		if !n.Node(node).Running() {
			all = append(all, "start "+node)
		}
	}
	return all
}

// Votes raise no false alarm: beside one fault, strict keys too give no error to the clients of the other nodes.
func TestStrictKeysBesideOneFault(t *testing.T) {
	testenv.Medium(t)
	for _, seed := range chosenSeeds([]uint64{1}) {
		for _, row := range []struct {
			name, begin, end string
			nodes            int
		}{
			{"none", "heal", "heal", 3},
			{"crash", "crash eu1", "start eu1", 3},
			{"pause", "freeze eu1", "thaw eu1", 5},
			{"cut", "cut eu1|eu2 eu3 eu4 eu5", "heal", 5},
			{"link", "cut eu1|eu2", "heal", 3},
			{"join", "start eu4", "heal", 3},
			{"leave", "change eu2 leave eu1", "heal", 4},
		} {
			t.Run(fmt.Sprintf("seed=%d/%s", seed, row.name), func(t *testing.T) {
				rng := rand.New(rand.NewPCG(seed, uint64(crc32.ChecksumIEEE([]byte(row.name)))))
				inSiteWith(t, row.nodes, strictOptions(seed, "always"), func(s *siteRun) {
					l, nodes := newStrictLoad(s, randomTags(rng)), s.Names()
					s.jitterLinks(rng)
					l.runDuring(rng, nodes, 150*time.Millisecond, func() {
						time.Sleep(memnet.Between(rng, time.Second, 2*time.Second))
						s.mustFault(s.t, row.begin)
						time.Sleep(4 * time.Second)
						s.mustFault(s.t, row.end)
						time.Sleep(time.Second)
					})
					s.wantMet(l.check() >= 20*len(l.keys), "many writes are acknowledged")
					l.wantNoErrors(allBut(nodes, "eu1"))
					s.Reap()
				})
			})
		}
	}
}
