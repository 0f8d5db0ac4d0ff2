package unconfirmed

import (
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"
)

// This file models one-phase commit on the real Set. A leader writes one slot, and replicates to two
// owners over connections that keep their order, but may break. It loses its disk at any moment. Each
// write is a bit; a write to a key carries all earlier writes to that key, as an APPEND does.

const keys = 3

// cells are the writes that a node has of each key.
type cells [keys]uint64

func (c *cells) merge(other cells) {
	for k := range c {
		c[k] |= other[k]
	}
}

// message is cells on their way to an owner. txn is set if they are a whole transaction.
type message struct {
	cells cells
	txn   *Txn
}

type model struct {
	*rand.Rand
	without string // the rule that is left out
	set     Set
	leader  cells
	owners  [2]cells
	links   [2][]message
	txns    []message
	writes  int
}

// write applies a write to some keys at the leader, and replicates it.
func (m *model) write(some ...int) {
	b := m.set.Barrier()
	if b.AddStalled(0); !b.IsEmpty() && m.without != "writes wait for stalled transactions" {
		return
	}
	var msg message
	for _, k := range some {
		m.leader[k] |= 1 << m.writes
		msg.cells[k] = m.leader[k]
	}
	if m.writes++; len(some) > 1 {
		msg.txn = new(Txn)
		m.set.Add(msg.txn, 0)
		m.txns = append(m.txns, msg)
	}
	for i := range m.links {
		m.links[i] = append(m.links[i], msg)
	}
}

// repair brings an owner one key, over another connection.
func (m *model) repair(to, key int) {
	cell, b := m.leader[key], m.set.Barrier()
	if m.without != "repair waits for all transactions" {
		b.AddSlot(0)
	}
	b.Then(time.Second, func(open bool) {
		if open {
			m.owners[to][key] |= cell
		}
	})
}

// deliver has an owner store the next message. Its acknowledgement may be lost.
func (m *model) deliver(to int) {
	at := 0
	if m.without == "connections keep their order" {
		at = m.IntN(len(m.links[to]))
	}
	msg := m.links[to][at]
	m.links[to] = append(m.links[to][:at:at], m.links[to][at+1:]...)
	switch m.owners[to].merge(msg.cells); {
	case msg.txn == nil:
	case m.IntN(4) > 0:
		m.set.Confirm(msg.txn)
	default:
		m.set.Stall(msg.txn)
	}
}

// disconnect loses the messages on a connection.
func (m *model) disconnect(to int) {
	for _, msg := range m.links[to] {
		if msg.txn != nil {
			m.set.Stall(msg.txn)
		}
	}
	m.links[to] = nil
}

// resend sends a stalled transaction to an owner again, behind those that it may build on.
func (m *model) resend(to int) {
	msg := m.txns[m.IntN(len(m.txns))]
	if !msg.txn.stalled || msg.txn.confirmed {
		return
	}
	if m.without == "transactions are sent again in their order" || m.set.Before(msg.txn).IsEmpty() {
		m.links[to] = append(m.links[to], msg)
	}
}

// isTorn reports whether the loss of the leader's disk would leave a part of a transaction.
func (m *model) isTorn() bool {
	left := m.owners[0]
	left.merge(m.owners[1])
	var lost, kept uint64
	for k := range left {
		lost, kept = lost|m.leader[k]&^left[k], kept|left[k]
	}
	return lost&kept != 0
}

// play runs one random schedule, and reports whether a transaction could be torn at any step.
func play(seed uint64, without string) (torn bool) {
	m := &model{Rand: rand.New(rand.NewPCG(seed, 0)), without: without}
	m.write(0, 1)
	for step := 0; step < 60 && !torn; step++ {
		switch to, k := m.IntN(2), m.IntN(keys); m.IntN(9) {
		case 0, 1:
			m.write(k, (k+1)%keys)
		case 2:
			m.write(k)
		case 3:
			m.repair(to, k)
		case 4:
			m.disconnect(to)
		case 5:
			m.resend(to)
		default:
			if len(m.links[to]) > 0 {
				m.deliver(to)
			}
		}
		torn = m.isTorn()
	}
	return torn
}

func TestModel(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		for first, n := rand.Uint64(), uint64(0); n < 20_000; n++ {
			if play(first+n, "") {
				t.Fatalf("seed %d: a transaction is torn", first+n)
			}
		}
	})
}

func TestModelNeedsItsRules(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		for _, rule := range []string{
			"writes wait for stalled transactions", "repair waits for all transactions",
			"connections keep their order", "transactions are sent again in their order",
		} {
			for seed := uint64(0); !play(seed, rule); seed++ {
				if seed == 1000 {
					t.Fatalf("nothing is torn without the rule that %s", rule)
				}
			}
		}
	})
}
