package main

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"
)

var today = time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC)

func TestMergeIgnoresOrderAndRepetition(t *testing.T) {
	t.Parallel()
	random := rand.New(rand.NewPCG(1, 0))
	randomCart := func() (cart Cart) {
		for range random.IntN(4) {
			cart.set(fmt.Sprint(random.IntN(2)), random.IntN(3), today.Add(time.Duration(random.IntN(2))*time.Millisecond))
		}
		return cart
	}
	for range 1000 {
		a, b, c := randomCart(), randomCart(), randomCart()
		if x, y := mergeCarts([]Cart{a, b, c}), mergeCarts([]Cart{mergeCarts([]Cart{c, b}), a, b}); !maps.Equal(x, y) {
			t.Fatalf("%v, %v and %v merge to %v, and to %v", a, b, c, x, y)
		}
	}
}

// The remover's clock is an hour behind, and the other sibling surfaces at any time, also after the tombstone has gone.
func TestRemovedItemStaysRemoved(t *testing.T) {
	t.Parallel()
	var stale Cart
	stale.set("milk", 2, today)
	cart := maps.Clone(stale)
	cart.set("milk", 0, today.Add(-time.Hour))
	for now := today; now.Before(today.Add(2 * lineLifetime)); now = now.Add(time.Hour) {
		cart.prune(now.Add(12 * time.Hour)) // by a clock that is ahead
		if items := mergeCarts([]Cart{cart, stale}).items(now); len(items) > 0 {
			t.Fatalf("after %v, the cart has %v", now.Sub(today), items)
		}
	}
	if len(cart) > 0 {
		t.Errorf("the tombstone is still there: %v", cart)
	}
}

func TestCartIsBounded(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		shop, _ := openShop(t, 0)
		items := map[string]int{}
		for i := range maxLines {
			items[fmt.Sprint(i)] = 1
		}
		want(t, shop.removeAll(t.Context(), "ann", items), nil)
		want(t, shop.Put(t.Context(), "ann", "milk", 1), errCartFull)
		want(t, shop.Put(t.Context(), "ann", "7", 1), nil)
		time.Sleep(lineLifetime + time.Second)
		want(t, shop.Put(t.Context(), "ann", "milk", 1), nil)
	})
}

func want(t *testing.T, got, want error) {
	t.Helper()
	if !errors.Is(got, want) {
		t.Fatalf("got the error %v, want %v", got, want)
	}
}
