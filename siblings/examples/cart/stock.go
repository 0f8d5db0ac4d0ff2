package main

import (
	"errors"
	"maps"
	"time"
)

const (
	// maxUnits limits a supply, and so the claims in its key: each claim takes at least one unit.
	maxUnits = 1000
	// reservationLifetime is how long an unfinished checkout keeps its units.
	reservationLifetime = 15 * time.Minute
)

var (
	errSoldOut     = errors.New("sold out")
	errOrderReused = errors.New("another order has this ID")
)

// Stock is one item's supply, and the claims on it by the orders' IDs. A counter would not do: it
// cannot tell whether an uncertain write has taken an order's units already.
type Stock struct {
	Supply int              `json:"supply"` // all units, including the sold ones
	Claims map[string]Claim `json:"claims"`
}

// Claim is a reservation, which can be given up, or a sale, which is never undone.
type Claim struct {
	Customer string `json:"customer"`
	Quantity int    `json:"quantity"`
	Sold     bool   `json:"sold,omitzero"`
	Until    int64  `json:"until,omitzero"` // when the reservation lapses, in Unix milliseconds
}

// merge combines two claims of one order.
func (c Claim) merge(other Claim) Claim {
	return Claim{
		Customer: max(c.Customer, other.Customer), Quantity: max(c.Quantity, other.Quantity),
		Sold: c.Sold || other.Sold, Until: max(c.Until, other.Until),
	}
}

// mergeStocks keeps all claims. A strict key has siblings only after an uncertain write, whose claim
// can overdraw the stock.
func mergeStocks(stocks []Stock) Stock {
	var merged Stock
	for _, stock := range stocks {
		merged.Supply = max(merged.Supply, stock.Supply)
		for order, claim := range stock.Claims {
			merged.record(order, claim)
		}
	}
	return merged
}

func (s *Stock) record(order string, claim Claim) {
	if s.Claims == nil {
		s.Claims = map[string]Claim{}
	}
	s.Claims[order] = s.Claims[order].merge(claim)
}

// take records a claim, and fails if the stock is then overdrawn. It checks an order that it finds
// like a new one, because an uncertain write may have left it there without seeing the other orders.
// A sale does not yield to reservations, so that a confirmed order stays confirmed beside them.
func (s *Stock) take(order string, claim Claim, now time.Time) error {
	maps.DeleteFunc(s.Claims, func(_ string, c Claim) bool { return !c.Sold && c.Until < now.UnixMilli() })
	if old, ok := s.Claims[order]; ok && (old.Customer != claim.Customer || old.Quantity != claim.Quantity) {
		return errOrderReused
	}
	s.record(order, claim)
	taken := 0
	for _, other := range s.Claims {
		if other.Sold || !s.Claims[order].Sold {
			taken += other.Quantity
		}
	}
	if taken > s.Supply {
		return errSoldOut
	}
	return nil
}

var errNotReserved = errors.New("the order has no reservation")

// release gives up a reservation. A sale stays, because an earlier checkout may have confirmed it.
func (s *Stock) release(order string) error {
	if claim, ok := s.Claims[order]; !ok || claim.Sold {
		return errNotReserved
	}
	delete(s.Claims, order)
	return nil
}
