package main

import (
	"context"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/dynaring/dynaring/siblings"
)

// cluster is a model that guarantees no more than strict keys do. An uncertain write stays hidden until
// the test lets it surface, and then replaces only what it has seen.
type cluster struct {
	writes []write
	hidden []int // indexes of writes
	// uncertain decides on each write. It may run other clients, which then come between a read and its write.
	uncertain func() bool
}

type write struct {
	key, value string
	seen       []string // indexes of writes
}

// visible returns the indexes of the writes of a key that are not hidden, and the values that none of them has replaced.
func (c *cluster) visible(key string) (seen []string, values []any) {
	for i, w := range slices.Backward(c.writes) {
		if w.key == key && !slices.Contains(c.hidden, i) && !slices.Contains(seen, strconv.Itoa(i)) {
			seen, values = append(append(seen, strconv.Itoa(i)), w.seen...), append(values, w.value)
		}
	}
	return slices.Compact(slices.Sorted(slices.Values(seen))), values
}

func (c *cluster) Process(_ context.Context, cmd redis.Cmder) error {
	args := cmd.Args()
	key := args[1].(string)
	if cmd.Name() == "dget" {
		seen, values := c.visible(key)
		cmd.(*redis.Cmd).SetVal([]any{strings.Join(seen, " "), values})
		return nil
	}
	w := write{key: key, value: args[2].(string)}
	if seen, ok := args[len(args)-1].(string); ok && len(args) > 3 {
		w.seen = strings.Fields(seen)
	}
	uncertain := c.uncertain()
	if seen, _ := c.visible(key); slices.Contains(args, "ifcontext") && !slices.Equal(seen, w.seen) {
		return redis.Nil
	}
	if c.writes = append(c.writes, w); uncertain {
		c.hidden = append(c.hidden, len(c.writes)-1)
		return io.EOF
	}
	return nil
}

// hideWrite makes the nth write from now on uncertain.
func (c *cluster) hideWrite(n int) { c.uncertain = func() bool { n--; return n == 0 } }

// openShop returns a shop with a supply of milk.
func openShop(t *testing.T, supply int) (*Shop, *cluster) {
	c := &cluster{uncertain: func() bool { return false }}
	shop := NewShop(c)
	want(t, shop.Supply(t.Context(), "milk", supply), nil)
	return shop, c
}

func buyMilk(t *testing.T, shop *Shop, order string) error {
	return shop.Checkout(t.Context(), "ann", order, map[string]int{"milk": 1})
}

func TestUncertainOrderYieldsToAConfirmedOne(t *testing.T) {
	t.Parallel()
	shop, c := openShop(t, 1)
	c.hideWrite(1)
	want(t, buyMilk(t, shop, "a"), siblings.ErrUncertain)
	want(t, buyMilk(t, shop, "b"), nil)
	c.hidden = nil
	want(t, buyMilk(t, shop, "b"), nil)
	want(t, buyMilk(t, shop, "a"), errSoldOut)
	want(t, shop.Supply(t.Context(), "milk", 2), nil)
	want(t, buyMilk(t, shop, "c"), nil) // a has given its unit up
}

func TestAttemptThatSurfacesAfterItsRepeatCountsOnce(t *testing.T) {
	t.Parallel()
	for write := 1; write <= 3; write++ { // the reservation, the sale and the cart
		shop, c := openShop(t, 2)
		c.hideWrite(write)
		want(t, buyMilk(t, shop, "a"), siblings.ErrUncertain)
		want(t, buyMilk(t, shop, "a"), nil)
		c.hidden = nil
		want(t, buyMilk(t, shop, "b"), nil)
		want(t, buyMilk(t, shop, "c"), errSoldOut)
	}
}

func TestFindingTheSaleIsNoConfirmation(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		shop, c := openShop(t, 1)
		c.hideWrite(2)
		want(t, buyMilk(t, shop, "a"), siblings.ErrUncertain)
		want(t, buyMilk(t, shop, "b"), errSoldOut)
		time.Sleep(reservationLifetime + time.Second)
		want(t, buyMilk(t, shop, "b"), nil)
		c.hidden = nil
		want(t, buyMilk(t, shop, "a"), errSoldOut)
	})
}

func TestOrderWithASoldOutItemTakesNothing(t *testing.T) {
	t.Parallel()
	shop, _ := openShop(t, 1)
	want(t, shop.Checkout(t.Context(), "ann", "a", map[string]int{"milk": 1, "tea": 1}), errSoldOut)
	want(t, buyMilk(t, shop, "b"), nil)
}

func TestReusedOrderIDIsRefused(t *testing.T) {
	t.Parallel()
	shop, _ := openShop(t, 2)
	want(t, shop.Supply(t.Context(), "bread", 1), nil)
	want(t, buyMilk(t, shop, "a"), nil)
	want(t, shop.Checkout(t.Context(), "ann", "a", map[string]int{"bread": 1, "milk": 2}), errOrderReused)
	want(t, shop.Checkout(t.Context(), "bob", "a", map[string]int{"milk": 1}), errOrderReused)
	want(t, buyMilk(t, shop, "a"), nil)
	want(t, shop.Checkout(t.Context(), "bob", "b", map[string]int{"bread": 1, "milk": 1}), nil) // the refused orders keep nothing
}

// Orders are repeated at any time, also after their confirmation and beside themselves, while
// reservations lapse and uncertain writes surface.
func TestConfirmedOrdersNeverExceedTheSupply(t *testing.T) {
	t.Parallel()
	const supply = 3
	soldOut := 0
	for seed := range uint64(300) {
		synctest.Test(t, func(t *testing.T) {
			random := rand.New(rand.NewPCG(seed, 0))
			shop, c := openShop(t, supply)
			confirmed := map[int]bool{}
			step := func() {
				switch order := random.IntN(2 * supply); random.IntN(6) {
				case 0:
					time.Sleep(reservationLifetime + time.Second)
				case 1:
					c.hidden = slices.DeleteFunc(c.hidden, func(int) bool { return random.IntN(2) == 0 })
				default:
					if buyMilk(t, shop, fmt.Sprint(order)) == nil {
						confirmed[order] = true
					}
				}
			}
			c.uncertain = func() bool {
				if random.IntN(5) == 0 {
					step()
				}
				return random.IntN(4) == 0
			}
			for range 30 {
				step()
			}
			if len(confirmed) > supply {
				t.Errorf("seed %d has confirmed the orders %v", seed, slices.Sorted(maps.Keys(confirmed)))
			}
			if len(confirmed) == supply {
				soldOut++
			}
		})
	}
	if soldOut < 100 {
		t.Errorf("only %d runs have confirmed the whole supply", soldOut)
	}
}
