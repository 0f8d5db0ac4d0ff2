package sim

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/dynaring/dynaring/storage/testenv"
)

// clockSteps are how far a wall clock is set wrong, in either direction.
var clockSteps = []time.Duration{30 * time.Second, 5 * time.Hour, 20 * 365 * 24 * time.Hour}

// agingKey is a key of some type that lives through many expiries. Its commands have # for a new element.
type agingKey struct {
	name, add, count string
	elements         int
}

func agingKeys() []*agingKey {
	return []*agingKey{
		{name: "hash", add: "HSET hash # v", count: "HLEN hash"},
		{name: "counters", add: "HINCRBY counters # 1", count: "HLEN counters"},
		{name: "set", add: "SADD set #", count: "SCARD set"},
		{name: "zset", add: "ZADD zset 1 #", count: "ZCARD zset"},
		{name: "list", add: "RPUSH list #", count: "LLEN list"},
		{name: "stream", add: "XADD stream * f #", count: "XLEN stream"},
		{name: "{t}script", add: "EVAL redis.call('SET',KEYS[1],1)return(redis.call('SADD',KEYS[2],ARGV[1])) 2 {t} {t}script #", count: "SCARD {t}script"},
		{name: "string", add: "APPEND string x", count: "STRLEN string"},
	}
}

// exercise adds to a key, and checks that all of it can be read. Before that, it may let the key expire.
func (s *siteRun) exercise(rng *rand.Rand, k *agingKey) {
	s.t.Helper()
	node := func() string { return s.Names()[rng.IntN(len(s.Names()))] }
	if k.elements > 0 && rng.IntN(2) == 0 {
		s.want(node(), "PEXPIRE "+k.name+" 100", "(integer) 1")
		time.Sleep(200 * time.Millisecond)
		s.want(node(), "EXISTS "+k.name, "(integer) 0")
		k.elements = 0
	}
	added := 1 + 70*rng.IntN(2) // enough to split a collection
	s.each(node(), added, strings.Replace(k.add, "#", fmt.Sprintf("%0128d.#", rng.Uint64()), 1))
	if k.elements += added; s.do(node(), k.count) != fmt.Sprint("(integer) ", k.elements) {
		s.t.Fatalf("%s answers %s, want %d", k.count, s.do(node(), k.count), k.elements)
	}
}

// restart stops some nodes, and then starts them in their order.
func (s *siteRun) restart(nodes ...string) {
	s.t.Helper()
	for _, node := range nodes {
		succeed(s.t, s.Stop(node))
		s.client(node).Close()
	}
	for _, node := range nodes {
		succeed(s.t, s.Start(node))
		time.Sleep(2 * time.Second)
	}
	succeed(s.t, s.AwaitReady())
}

// Steps of a minority's clocks, with or without restarts, hide no write, expire nothing early, and do not hold
// up tombstone collection. A single node is its own majority, so there keys may expire early.
func TestClockSteps(t *testing.T) {
	for _, seed := range chosenSeeds([]uint64{1, 2, 3}) {
		nodes := 1 + 2*int(seed%3)
		t.Run(fmt.Sprintf("seed=%d,nodes=%d", seed, nodes), func(t *testing.T) {
			if nodes == 5 {
				testenv.Long(t)
			}
			inSite(t, nodes, nil, func(s *siteRun) { s.stepClocks(rand.New(rand.NewPCG(seed, 0))) })
		})
	}
}

func (s *siteRun) stepClocks(rng *rand.Rand) {
	const sessions = 30
	all, keys := s.Names(), agingKeys()
	wrong := all[:max(1, len(all)/2)]
	s.each("eu1", sessions, "HSETEX session# EX 7200 FIELDS 1 token t")
	s.each("eu1", sessions, "SET visits# 0 EX 7200")
	for round := 1; round <= 12; round++ {
		skew := clockSteps[rng.IntN(len(clockSteps))] * time.Duration(rng.IntN(3)-1)
		restarted := [][]string{nil, wrong, all}[rng.IntN(3)]
		s.t.Logf("the clocks of %v are off by %v, and %v restart", wrong, skew, restarted)
		for _, node := range wrong {
			s.Node(node).SetSkew(skew)
		}
		s.restart(restarted...)
		for i := 0; i < sessions && len(all) > 1; i++ {
			s.want("eu1", fmt.Sprintf("INCR visits%d", i), fmt.Sprint("(integer) ", round))
			s.want("eu1", fmt.Sprintf("HGET session%d token", i), "t")
		}
		time.Sleep(time.Second) // a single node follows its clock
		for _, k := range keys {
			s.exercise(rng, k)
		}
	}
	before := s.collected("eu")
	s.each("eu1", sessions, "SET deleted# v")
	s.each("eu1", sessions, "DEL deleted#")
	s.awaitCollected(before+sessions, "eu")
}
