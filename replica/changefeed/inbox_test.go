package changefeed

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dynaring/dynaring/replica/wire"
)

// withSubscriber runs test with the owners a, b and c, and with their subscriber d.
func withSubscriber(t *testing.T, test func(t *testing.T, a, b, c, d *node)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		net, stop := start("a", "b", "c", "d")
		defer stop()
		d := net.nodes["d"]
		d.set(func() { d.wants.Changes = true })
		d.Subscribe()
		test(t, net.nodes["a"], net.nodes["b"], net.nodes["c"], d)
	})
}

func change(source wire.Source, to uint64) wire.Change {
	return wire.Change{Key: wire.Key{Key: []byte("k")}, Source: source, From: to - 1, To: to}
}

// replicate reports a write of the first node, and then the copies of the others. It returns how long the writer waits.
func replicate(to uint64, nodes ...*node) time.Duration {
	took := make(chan time.Duration)
	go func() { took <- nodes[0].report(change(wire.Origin, to)) }()
	for _, n := range nodes[1:] {
		time.Sleep(10 * time.Millisecond)
		n.report(change(wire.Replicated, to))
	}
	return <-took
}

func TestWriterWaitsForMajority(t *testing.T) {
	withSubscriber(t, func(t *testing.T, a, b, c, d *node) {
		if took := replicate(1, a, b, c); took != 11*time.Millisecond {
			t.Errorf("the writer waits for %v, and not until the second owner has reported", took)
		}
		d.report(change(wire.Hint, 9))
		time.Sleep(time.Minute)
		d.hears(t, "three owners and a hint", "k")

		if took := replicate(2, a); took != time.Millisecond+maxDelay {
			t.Errorf("the writer waits for %v for copies that do not come", took)
		}
		d.hears(t, "one owner", "k")
		b.report(change(wire.Replicated, 2))
		d.hears(t, "the second owner is late", "k")
		c.report(change(wire.Replicated, 2))
		d.hears(t, "the third one")
	})
}

func TestLateRepairIsAnnounced(t *testing.T) {
	withSubscriber(t, func(t *testing.T, a, b, c, d *node) {
		replicate(1, a, b)
		time.Sleep(time.Minute)
		if took := c.report(change(wire.Replicated, 1)); took != time.Millisecond {
			t.Errorf("a repair waits for %v", took)
		}
		time.Sleep(2 * maxDelay)
		d.hears(t, "a write and its repair", "k", "k")
	})
}

func TestExpiryWaitsForAllOwners(t *testing.T) {
	withSubscriber(t, func(t *testing.T, a, b, c, d *node) {
		d.report(change(wire.Expiry, 5))
		a.report(change(wire.Expiry, 5))
		b.report(change(wire.Expiry, 5))
		d.hears(t, "an owner still shows the key")
		c.report(change(wire.Expiry, 5))
		d.hears(t, "no owner shows it", "k")

		a.report(change(wire.Expiry, 7))
		b.report(change(wire.Expiry, 7))
		time.Sleep(time.Second)
		d.hears(t, "a clock is behind", "k")
		c.report(change(wire.Expiry, 7))
		d.hears(t, "and has caught up", "k")
	})
}

func TestWeakReadIsAnnouncedAgain(t *testing.T) {
	withSubscriber(t, func(t *testing.T, a, b, c, d *node) {
		replicate(1, a, b)
		c.WeakRead(0)
		c.report(change(wire.Replicated, 1))
		d.hears(t, "a read at the owner that lags", "k", "k")
		time.Sleep(readMemory)
		c.WeakRead(1)
		replicate(2, a, b, c)
		d.hears(t, "a read long ago, and one of another slot", "k")
	})
}

func TestSloppyReadEndsDeduplication(t *testing.T) {
	for _, reader := range []string{"c", "d"} {
		t.Run(reader, func(t *testing.T) {
			withSubscriber(t, func(t *testing.T, a, b, c, d *node) {
				d.net.nodes[reader].SloppyRead()
				time.Sleep(2 * heartbeat)
				d.hears(t, "a sloppy read", "all")
				replicate(1, a, b, c)
				d.report(change(wire.Hint, 1))
				d.hears(t, "soon after it", "k", "k", "k", "k")
				time.Sleep(readMemory)
				replicate(2, a, b, c)
				d.hears(t, "long after it", "k")
			})
		})
	}
}

// A node that may have lost what it has reported no longer counts toward a majority.
func TestRestartForgetsVotes(t *testing.T) {
	withSubscriber(t, func(t *testing.T, a, b, c, d *node) {
		replicate(1, a, b)
		b.removeSubscribers(func(*subscriber) bool { return true })
		time.Sleep(2 * heartbeat)
		c.report(change(wire.Replicated, 1))
		time.Sleep(2 * maxDelay)
		d.hears(t, "a write, a restart and a copy", "k", "all", "k")
	})
}

// A state that is evicted by newer ones is announced first, and its report is answered.
func TestStatesAreBounded(t *testing.T) {
	t.Parallel()
	d := deduper{up: func(string) bool { return true }}
	owners, announced, answered := []string{"a", "b", "c"}, 0, 0
	const writes = maxStates + 100
	for i := range writes {
		c := wire.Change{Key: wire.Key{Key: fmt.Append(nil, i)}, To: 1, Source: wire.Origin}
		d.add(time.Time{}, "a", []wire.Change{c}, func(uint16) []string { return owners }, func() {})
		changes, answers := d.drainOutput()
		announced, answered = announced+len(changes), answered+len(answers)
	}
	if len(d.states) > maxStates+1 || announced != writes-len(d.states) || answered != announced {
		t.Errorf("of %d states %d are kept, %d announced and %d answered", writes, len(d.states), announced, answered)
	}
}
