package coordinator

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/storage/testenv"
)

// previousRelease is the gate of a cluster in which some member has not been upgraded.
type previousRelease struct{}

func (previousRelease) Upgraded(v peer.Version) bool { return v <= peer.Oldest }
func (previousRelease) Require(peer.Version)         {}

// eachWay calls check for keys in several slots, in one slot, and in a transaction, through different nodes. Then it does so
// beside a member of the previous release, where commands read whole keys. tag begins the names of the keys, which fill has made.
func eachWay(t *testing.T, fill []string, check func(c *meteredCluster, n *node, tag string, inMulti bool)) {
	testenv.Medium(t)
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := newMeteredCluster(t)
		for _, text := range fill {
			for _, tag := range []string{"", "{tag}"} {
				c.do(c.nodes["n1"], strings.Replace(text, " ", " "+tag, 1))
			}
		}
		check(c, c.nodes["n1"], "", false)
		check(c, c.nodes["n2"], "{tag}", false)
		check(c, c.nodes["n3"], "{tag}", true)
		for _, env := range c.envs {
			env.Gate = previousRelease{}
		}
		slice := c.table.Named("dynaring.slice")
		slice.Handler, slice.Needs = nil, nil // that member does not know it
		check(c, c.nodes["n1"], "", false)
	})
}

// LIMIT cuts the reply that SORT has without it.
func TestSortStopsAtLimit(t *testing.T) {
	const n = 120
	fill := []string{
		"RPUSH list" + members(0, n, false), "ZADD zset" + members(0, n, true), "SADD set" + members(0, n, false),
		"RPUSH short c a b", "ZADD zshort 3 a 2 b 1 c", "SET string x",
	}
	limits := [][2]int{{0, 0}, {0, 1}, {-5, 2}, {50, 30}, {1, -1}, {n - 1, 5}, {n, 1}, {math.MaxInt, math.MaxInt}, {2, math.MaxInt}}
	eachWay(t, fill, func(c *meteredCluster, via *node, tag string, inMulti bool) {
		for _, key := range []string{"list", "zset", "set", "short", "zshort", "absent"} {
			for _, order := range []string{"ASC", "DESC GET #"} {
				start := fmt.Sprint("SORT ", tag, key, " BY nosort ", order)
				all := flat(c.do(via, start))
				for _, limit := range limits {
					want := all[min(max(limit[0], 0), len(all)):]
					if limit[1] >= 0 {
						want = want[:min(limit[1], len(want))]
					}
					c.expect(via, inMulti, fmt.Sprint(start, " LIMIT ", limit[0], " ", limit[1]), want)
				}
			}
		}
		want := strings.Fields(members(n-7, n-2, false))
		slices.Reverse(want)
		for _, to := range []string{"out", "copy"} { // the second is its own source
			c.do(via, fmt.Sprint("COPY ", tag, "list ", tag, "copy REPLACE"))
			c.expect(via, inMulti, fmt.Sprint("SORT ", tag, "copy BY nosort DESC LIMIT 2 5 STORE ", tag, to), []string{"5"})
			c.expect(via, false, fmt.Sprint("LRANGE ", tag, to, " 0 -1"), want)
		}
		if _, err := c.try(via, argsOf("SORT "+tag+"string BY nosort LIMIT 0 1"), inMulti); !strings.Contains(fmt.Sprint(err), "WRONGTYPE") {
			t.Errorf("SORT of a string: %v", err)
		}
	})
}

// The count is exact wherever the common members are: in the first prefix, in a later one, or in none.
func TestCardinalityStopsAtLimit(t *testing.T) {
	const n = 1100 // enough for two prefixes
	fill := []string{
		"SADD set" + members(0, n, false), "ZADD zset" + members(0, n, true), "SADD later" + members(40, n+100, false),
		"SADD last" + members(n-3, 2*n, false), "SADD few" + members(0, 5, false), "SET string x",
	}
	eachWay(t, fill, func(c *meteredCluster, via *node, tag string, inMulti bool) {
		for text, want := range map[string]int{
			"SINTERCARD 1 $set LIMIT 3": 3, "SINTERCARD 2 $set $set LIMIT 2000": n, "SINTERCARD 2 $set $later LIMIT 8": 8,
			"SINTERCARD 2 $set $last LIMIT 4": 3, "SINTERCARD 3 $set $few $set LIMIT 6": 5, "SINTERCARD 2 $set $absent LIMIT 1": 0,
			"ZINTERCARD 2 $zset $later LIMIT 8": 8, "ZINTERCARD 3 $zset $set $last LIMIT 2": 2, "ZINTERCARD 3 $zset $last $zset LIMIT 4": 3,
		} {
			c.expect(via, inMulti, strings.ReplaceAll(text, "$", tag), []string{fmt.Sprint(want)})
		}
		for _, text := range []string{"SINTERCARD 2 $set $zset LIMIT 1", "ZINTERCARD 3 $zset $set $string LIMIT 1"} {
			if _, err := c.try(via, argsOf(strings.ReplaceAll(text, "$", tag)), inMulti); !strings.Contains(fmt.Sprint(err), "WRONGTYPE") {
				t.Errorf("%s: %v", text, err)
			}
		}
	})
}

// ANY answers the first matches of the search without it, although members outside the area lie between them.
func TestSearchStopsAtAny(t *testing.T) {
	var places strings.Builder
	for i := range 400 {
		fmt.Fprint(&places, " ", 13+float64(i%20)/20, " ", 52+float64(i/20)/20, " ", costMember(i))
	}
	eachWay(t, []string{"GEOADD places" + places.String()}, func(c *meteredCluster, via *node, tag string, inMulti bool) {
		for _, area := range []string{"FROMLONLAT 13.4 52.4 BYRADIUS 20 km", "FROMMEMBER " + costMember(210) + " BYBOX 30 20 km"} {
			search := fmt.Sprint(tag, "places ", area)
			all := flat(c.do(via, "GEOSEARCH "+search))
			for _, count := range []int{1, len(all) / 2, len(all) - 1, len(all) + 1} {
				want, limit := all[:min(count, len(all))], fmt.Sprint(" COUNT ", count, " ANY")
				c.expect(via, inMulti, "GEOSEARCH "+search+limit, want)
				c.expect(via, inMulti, "GEOSEARCHSTORE "+tag+"out "+search+limit, []string{fmt.Sprint(len(want))})
			}
		}
	})
}
