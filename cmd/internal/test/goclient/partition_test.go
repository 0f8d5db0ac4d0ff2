package goclient

import (
	"errors"
	"fmt"
	"maps"
	"net/http"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/dynaring/dynaring/cmd/internal/test/launch"
	"github.com/dynaring/dynaring/cmd/internal/test/netlab"
	"github.com/dynaring/dynaring/siblings"
)

// TestPartition parts five nodes into two and three, each side with its own clients. The cart's
// program is that in Go on the small side, and that in Python on the large one.
func TestPartition(t *testing.T) {
	t.Parallel()
	c, lab := startLab(t, 5)
	small, large := c.only(c.nodes[:2]...), c.only(c.nodes[2:]...)
	smallShop, largeShop := newCart(t, small, "Go"), newCart(t, large, "Python")
	run := func(shop cart, want string, args ...any) { // the cart's commands are idempotent
		t.Helper()
		eventually(t, "the cart's program", func() error { return shop.check(fmt.Sprintln(args...), want) })
	}
	key := "tally:" + c.nameOwnedBy(t, "tally:", "n3", "n4", "n5")
	customer := c.nameOwnedBy(t, "cart:", "n3", "n4", "n5")
	smallItem, largeItem := c.nameOwnedBy(t, "stock:", "n1", "n2", "n3"), c.nameOwnedBy(t, "stock:", "n1", "n4", "n5")
	run(smallShop, "", "put", customer, "milk 1")
	run(smallShop, "", "put", customer, "tea 1")
	run(smallShop, "", "supply", smallItem, 1)
	run(smallShop, "", "supply", largeItem, 1)

	lab.Between(lab.Hosts[:2], lab.Hosts[2:5], netlab.Condition{Cut: true})
	eventually(t, "the small side is not ready", func() error { return small.checkProbe("/ready", http.StatusServiceUnavailable) })
	must(t, small.checkProbe("/health", http.StatusOK))

	smallClients := small.clients(t)
	// The Sentinels of a minority name no master.
	maps.DeleteFunc(smallClients, func(name string, _ redis.UniversalClient) bool { return strings.HasPrefix(name, "sentinel") })
	written := tally{}
	for side, clients := range map[string]map[string]redis.UniversalClient{"small": smallClients, "large": large.clients(t)} {
		for name, client := range clients {
			s, change := newStore(client), side+"/"+name
			s.WriteUnread, written[change] = true, 1
			eventually(t, change+" writes", func() error {
				_, err := s.Update(t.Context(), key, func(value *tally) error {
					*value = mergeTallies([]tally{*value, {change: 1}})
					return nil
				})
				return err
			})
		}
	}
	run(smallShop, "! NOQUORUM", "show", customer)
	run(smallShop, "", "put", customer, "bread 2")
	run(smallShop, "", "remove", customer, "milk")
	run(largeShop, "", "put", customer, "eggs 6")
	run(largeShop, "", "remove", customer, "tea")

	// Each item is sold on the side that has two of its owners, although both sides have one.
	run(smallShop, "o1 is confirmed", "checkout bob o1", smallItem+"=1")
	run(largeShop, "! NOQUORUM", "checkout eve o2", smallItem+"=1")
	run(largeShop, "o3 is confirmed", "checkout eve o3", largeItem+"=1")
	run(smallShop, "! NOQUORUM", "checkout bob o4", largeItem+"=1")
	for name, client := range smallClients {
		if _, err := newStore(client).UpdateExclusive(t.Context(), "stock:{stock:"+largeItem+"}", count("a")); err == nil || errors.Is(err, siblings.ErrUncertain) {
			t.Errorf("%s should be refused on the side with one owner, and gets %v", name, err)
		}
	}

	lab.Heal()
	c.awaitMembers(t)
	for name, client := range c.clients(t) {
		eventually(t, name+" reads the writes of both sides", func() error {
			if got, err := newStore(client).Get(t.Context(), key); err != nil || !maps.Equal(got, written) {
				return fmt.Errorf("got %v, %v", got, err)
			}
			return nil
		})
	}
	run(smallShop, "bread=2\neggs=6", "show", customer)
	run(largeShop, "bread=2\neggs=6", "show", customer)
	run(largeShop, "! sold out", "checkout eve o2", smallItem+"=1")
	run(smallShop, "! sold out", "checkout bob o4", largeItem+"=1")
	run(largeShop, "o1 is confirmed", "checkout bob o1", smallItem+"=1")
}

// checkProbe returns nil if a probe of the first node has a status.
func (c cluster) checkProbe(path string, want int) error {
	client := http.Client{Transport: &http.Transport{DialContext: c.dial, DisableKeepAlives: true}}
	response, err := client.Get("http://" + c.nodes[0].addr(launch.HTTPOffset) + path)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode != want {
		return fmt.Errorf("%s answers %s", path, response.Status)
	}
	return nil
}
