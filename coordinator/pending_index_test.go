package coordinator

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/command/proto"
	"github.com/dynaring/dynaring/coordinator/txn"
	"github.com/dynaring/dynaring/storage/testenv"
)

// The answers about single consumers, which come from an index, agree on all nodes with the
// whole list of pending entries, which does not: whatever was written, rolled back, or has
// expired.
func TestPendingIndexAgreesWithList(t *testing.T) {
	testenv.Medium(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c, random := newMeteredCluster(t), rand.New(rand.NewPCG(1, 2))
		anyNode := func() *node { return c.nodes[c.names[random.IntN(3)]] }
		last := 0
		add := func(n int) {
			for range n {
				last++
				c.do(anyNode(), fmt.Sprint("XADD s ", last, " field ", strings.Repeat("v", 100)))
			}
		}
		begin := func() {
			add(40)
			c.do(anyNode(), "XGROUP CREATE s g 0")
			c.do(anyNode(), "XGROUP CREATE s other 0")
			c.do(anyNode(), "XREADGROUP GROUP other c0 COUNT 5 STREAMS s >")
		}
		begin()
		for step := range 200 {
			consumer, id := fmt.Sprint("c", random.IntN(4)), last-random.IntN(40)
			switch n := anyNode(); random.IntN(9) {
			case 0, 1:
				add(2)
				c.do(n, "XREADGROUP GROUP g "+consumer+" COUNT 5 STREAMS s >")
			case 2:
				c.do(n, fmt.Sprint("XACK s g ", id, " ", id-1))
			case 3:
				c.do(n, fmt.Sprint("XCLAIM s g ", consumer, " 0 ", id, " ", id-2))
			case 4:
				c.do(n, fmt.Sprint("XAUTOCLAIM s g ", consumer, " 0 ", id, " COUNT 3"))
			case 5:
				c.do(n, "XREADGROUP GROUP g "+consumer+" COUNT 2 STREAMS s 0")
				time.Sleep(time.Millisecond)
				c.checkClaim(anyNode(), consumer)
			case 6:
				c.do(n, fmt.Sprint("XDEL s ", id))
			case 7:
				c.do(n, "XGROUP DELCONSUMER s g "+consumer)
			case 8:
				c.rollBack(n, "xautoclaim s g "+consumer+" 0 0", "xpending s g", "xgroup delconsumer s g "+consumer)
			}
			if step == 100 {
				c.do(anyNode(), "PEXPIRE s 10")
				time.Sleep(time.Second)
				begin()
			}
			c.checkPending(anyNode(), random.IntN(3) == 0)
		}
	})
}

// checkClaim checks that XREADGROUP CLAIM takes the entries that XPENDING shows as idle longest.
func (c *meteredCluster) checkClaim(n *node, consumer string) {
	c.t.Helper()
	pending := c.do(n, "XPENDING s g - + 1000")
	existing := slices.DeleteFunc(pending.List(), func(p command.Reply) bool {
		return len(flat(c.do(n, fmt.Sprintf("XRANGE s %s %[1]s", flat(p)[0])))) == 0
	})
	if len(existing) < 2 {
		return
	}
	slices.SortStableFunc(existing, func(a, b command.Reply) int { return cmp.Compare(b.List()[2].Int(), a.List()[2].Int()) })
	got := flat(c.do(n, "XREADGROUP GROUP g "+consumer+" COUNT 2 CLAIM 0 STREAMS s >"))
	if first, second := flat(existing[0])[0], flat(existing[1])[0]; got[1] != first || !slices.Contains(got[2:], second) {
		c.t.Fatalf("CLAIM has taken %.20q, want %s and %s", got, first, second)
	}
}

// rollBack runs commands in a transaction that does not commit.
func (c *meteredCluster) rollBack(n *node, commands ...string) {
	p, rolledBack := &Pipeline{Cluster: n.Coordinator, Env: c.envs[n], Proto: proto.RESP2}, errors.New("rolled back")
	err := p.Transact(context.Background(), txn.Options{}, func(*txn.Txn) error {
		for _, text := range commands {
			if _, err := p.Ask(context.Background(), command.Request{Args: argsOf(text)}); err != nil {
				return err
			}
		}
		return rolledBack
	})
	if err != rolledBack {
		c.t.Fatal(err)
	}
}

func (c *meteredCluster) checkPending(n *node, inMulti bool) {
	c.t.Helper()
	all, of := flat(c.do(n, "XPENDING s g - + 1000")), map[string][]string{}
	for entry := range slices.Chunk(all, 4) { // id, consumer, idle time, deliveries
		of[entry[1]] = append(of[entry[1]], entry...)
	}
	summary := []string{fmt.Sprint(len(all) / 4)}
	if len(all) > 0 {
		summary = append(summary, all[0], all[len(all)-4])
	}
	for _, consumer := range slices.Sorted(maps.Keys(of)) {
		summary = append(summary, consumer, fmt.Sprint(len(of[consumer])/4))
		c.expect(n, inMulti, "XPENDING s g - + 1000 "+consumer, of[consumer])
		own := of[consumer][4:]
		c.expect(n, inMulti, "XPENDING s g ("+of[consumer][0]+" + 2 "+consumer, own[:min(8, len(own))])
	}
	c.expect(n, inMulti, "XPENDING s g", summary)

	// Of XINFO STREAM FULL: the group's first entries, and each consumer's.
	ids := func(entries []command.Reply) (found []string) {
		for _, e := range entries {
			found = append(found, flat(e)[0])
		}
		return found
	}
	first := func(entries []string) (found []string) {
		for entry := range slices.Chunk(entries[:min(8, len(entries))], 4) {
			found = append(found, entry[0])
		}
		return found
	}
	info := c.must(c.try(n, argsOf("XINFO STREAM s FULL COUNT 2"), inMulti))
	group := info.List()[len(info.List())-1].List()[0].List()
	if got := ids(group[11].List()); group[9].Int() != int64(len(all)/4) || !slices.Equal(got, first(all)) {
		c.t.Fatalf("XINFO shows %d pending entries, from %q on; XPENDING shows %q", group[9].Int(), got, all)
	}
	groups := c.must(c.try(n, argsOf("XINFO GROUPS s"), inMulti))
	if totals := groups.List()[0].List(); totals[3].Int() != int64(len(group[13].List())) || totals[5].Int() != group[9].Int() {
		c.t.Fatalf("XINFO GROUPS shows %q; XINFO STREAM shows %d consumers and %d pending entries", flat(groups), len(group[13].List()), group[9].Int())
	}
	for _, consumer := range group[13].List() {
		about := consumer.List()
		own := of[string(about[1].Bytes())]
		if got := ids(about[9].List()); about[7].Int() != int64(len(own)/4) || !slices.Equal(got, first(own)) {
			c.t.Fatalf("XINFO shows %q; XPENDING shows %q", flat(consumer), own)
		}
	}
}
