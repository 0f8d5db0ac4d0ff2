package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/dynaring/dynaring/siblings"
)

const (
	cartPrefix  = "cart:"
	stockPrefix = "stock:" // must be strict
)

var errCartFull = fmt.Errorf("the cart has %d lines, and takes no other item", maxLines)

// Shop keeps carts and stock in one cluster. All its methods are idempotent.
type Shop struct {
	carts  siblings.Store[Cart]
	stocks siblings.Store[Stock]
}

// NewShop takes a plain, failover or cluster client.
func NewShop(client siblings.Client) *Shop {
	return &Shop{
		carts:  siblings.Store[Cart]{Client: client, Resolve: mergeCarts, TTL: lineLifetime, WriteUnread: true},
		stocks: siblings.Store[Stock]{Client: client, Resolve: mergeStocks},
	}
}

// Put sets the quantity of an item in a cart. Zero removes the item.
func (s *Shop) Put(ctx context.Context, customer, item string, quantity int) error {
	_, err := s.carts.Update(ctx, cartPrefix+customer, func(cart *Cart) error {
		cart.prune(time.Now())
		if _, ok := (*cart)[item]; !ok && len(*cart) >= maxLines {
			return errCartFull
		}
		cart.set(item, quantity, time.Now())
		return nil
	})
	return err
}

// Items returns the quantities in a cart.
func (s *Shop) Items(ctx context.Context, customer string) (map[string]int, error) {
	cart, err := s.carts.Get(ctx, cartPrefix+customer)
	return cart.items(time.Now()), err
}

// Supply raises the total of an item's units, which includes the sold ones.
func (s *Shop) Supply(ctx context.Context, item string, total int) error {
	_, err := s.stocks.UpdateExclusive(ctx, stockPrefix+item, func(stock *Stock) error {
		if total < stock.Supply {
			return fmt.Errorf("the supply is %d, and cannot fall", stock.Supply)
		}
		stock.Supply = total
		return nil
	})
	return err
}

// Checkout sells the items of an order, and removes them from the cart. The order is confirmed once
// a call has returned nil. After an error other than errSoldOut or errOrderReused, call it again with the same order.
func (s *Shop) Checkout(ctx context.Context, customer, order string, items map[string]int) error {
	err := s.takeAll(ctx, order, items, Claim{Customer: customer, Until: time.Now().Add(reservationLifetime).UnixMilli()})
	if err == nil {
		err = s.takeAll(ctx, order, items, Claim{Customer: customer, Sold: true})
	}
	if errors.Is(err, errSoldOut) || errors.Is(err, errOrderReused) {
		s.releaseAll(ctx, order, items)
	}
	if err != nil {
		return err
	}
	return s.removeAll(ctx, customer, items)
}

// takeAll writes a claim to each item's stock, even if the claim is there already. Only an
// acknowledged write is sure to have seen all earlier sales, and to be seen by all later ones.
func (s *Shop) takeAll(ctx context.Context, order string, items map[string]int, claim Claim) error {
	for _, item := range slices.Sorted(maps.Keys(items)) {
		claim.Quantity = items[item]
		_, err := s.stocks.UpdateExclusive(ctx, stockPrefix+item, func(stock *Stock) error {
			return stock.take(order, claim, time.Now())
		})
		if err != nil {
			return fmt.Errorf("%s: %w", item, err)
		}
	}
	return nil
}

// releaseAll ignores errors, because a reservation also lapses by itself.
func (s *Shop) releaseAll(ctx context.Context, order string, items map[string]int) {
	for item := range items {
		_, _ = s.stocks.UpdateExclusive(ctx, stockPrefix+item, func(stock *Stock) error { return stock.release(order) })
	}
}

func (s *Shop) removeAll(ctx context.Context, customer string, items map[string]int) error {
	_, err := s.carts.Update(ctx, cartPrefix+customer, func(cart *Cart) error {
		cart.prune(time.Now())
		for item := range items {
			cart.set(item, 0, time.Now())
		}
		return nil
	})
	return err
}
