package replica

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dynaring/dynaring/replica/wire"
)

func TestOnlyUpdatesOfHeldKeysWait(t *testing.T) {
	inBubble(t, func(t *testing.T, g *rig) {
		held := g.hold(put(keyA, "1"))
		same, neighbour := g.hold(appendTo(keyA, "2")), g.hold(put(keyB, "3"))
		requireState(t, isStored, g.unheld(put(keyInSlot(keyA.Slot, "other"), "4")))
		time.Sleep(time.Second) // an update that needs an admission never passes
		requireState(t, isWaiting, same)
		requireState(t, hasRun, neighbour)
		held.decide(true)
		neighbour.decide(true)
		same.decide(true)
		g.requireValue(keyA, "12")
	})
}

// A write may depend on any key that its batch has read.
func TestKeysThatAHeldBatchHasReadAreHeld(t *testing.T) {
	inBubble(t, func(t *testing.T, g *rig) {
		held := g.hold(Update{Key: keyA, Operation: idle}, put(keyB, "1"))
		later := g.hold(put(keyA, "2"))
		requireState(t, isWaiting, later)
		held.decide(true)
		requireState(t, hasRun, later)
	})
}

// An update that waits for one key keeps later ones from its other keys, or those could overtake and starve it.
func TestParkedUpdatesKeepTheirOrder(t *testing.T) {
	inBubble(t, func(t *testing.T, g *rig) {
		held, unrelated := g.hold(appendTo(keyA, "0")), g.hold(put(keyInSlot(9, "unrelated"), "x"))
		parked := []*watchedBatch{
			g.hold(appendTo(keyA, "1"), appendTo(keyB, "1")),
			g.hold(appendTo(keyB, "2"), appendTo(keyElsewhere, "2")),
			g.hold(appendTo(keyElsewhere, "3")),
			g.hold(appendTo(keyA, "4")),
		}
		unrelated.decide(true) // so that all are parked again
		requireState(t, isWaiting, parked...)
		held.decide(true)
		requireState(t, hasRun, parked...)
		for _, b := range parked {
			b.decide(true)
		}
		g.requireValue(keyA, "014")
		g.requireValue(keyB, "12")
		g.requireValue(keyElsewhere, "23")

		// No key stays wanted.
		requireState(t, hasRun, g.hold(put(keyA, "5")), g.hold(put(keyB, "6")))
	})
}

func TestUnheldUpdateFollowsAQuickAdmission(t *testing.T) {
	inBubble(t, func(t *testing.T, g *rig) {
		actor, held := g.store.Actor(), g.hold(put(keyA, "1"))
		dput, next := g.unheld(appendTo(keyA, "2")), g.hold(appendTo(keyA, "3"))
		held.decide(true)
		requireState(t, isStored, dput) // a hot key does not starve it
		next.decide(true)
		if g.requireValue(keyA, "123"); g.store.Actor() != actor {
			t.Error("an incarnation is retired without need")
		}
	})
}

// A DPUT needs no other node, so it does not wait long for one. Its dot must differ from that of the held write.
func TestUnheldUpdatePassesAnOldGroup(t *testing.T) {
	inBubble(t, func(t *testing.T, g *rig) {
		held := g.hold(incr(keyA, 1))
		time.Sleep(maxUnheldWait / 2)
		first, second, led := g.unheld(incr(keyA, 10)), g.unheld(incr(keyA, 100)), g.hold(incr(keyA, 1000))
		time.Sleep(maxUnheldWait/2 - time.Millisecond)
		requireState(t, isWaiting, first, second)
		time.Sleep(time.Millisecond)
		requireState(t, isStored, first, second)
		requireState(t, isWaiting, led)
		g.requireValue(keyA, "110")

		third := g.unheld(incr(keyA, 10000))
		requireState(t, isStored, third)
		if actor := first.Ops[0].Dot.Actor; actor == held.Ops[0].Dot.Actor || actor != third.Ops[0].Dot.Actor {
			t.Errorf("want one new incarnation, got the dots %v, %v and %v", held.Ops[0].Dot, first.Ops[0].Dot, third.Ops[0].Dot)
		}
		held.decide(true)
		led.decide(true)
		g.requireValue(keyA, "11111")
	})
}

func TestTransactionWaitsForHeldSlots(t *testing.T) {
	for want, isAdmitted := range map[string]bool{"held+txn+parked": true, "+txn+parked": false} {
		t.Run(want, func(t *testing.T) {
			inBubble(t, func(t *testing.T, g *rig) {
				held, parked := g.hold(put(keyA, "held")), g.hold(appendTo(keyA, "+parked"))
				step, beside := g.watchBatch(nil, put(keyB, "txn")), g.NewTxn()
				step.Txn = g.NewTxn()
				g.submitWatched(step)
				g.transact(beside, put(keyElsewhere, "beside"))
				time.Sleep(time.Second)
				requireState(t, isWaiting, step)

				held.decide(isAdmitted)
				requireState(t, isStored, step) // it is prepared
				requireState(t, isWaiting, parked)
				g.transact(step.Txn, appendTo(keyA, "+txn"))
				if err := errors.Join(commitAndWait(step.Txn), step.Txn.Close(false), beside.Close(false)); err != nil {
					t.Fatal(err)
				}
				requireState(t, hasRun, parked)
				parked.decide(true)
				g.requireValue(keyA, want)
			})
		})
	}
}

func TestLockSlotsWaitsForHeldWrites(t *testing.T) {
	inBubble(t, func(t *testing.T, g *rig) {
		first, second := g.hold(put(keyA, "1")), g.hold(put(keyB, "2"))
		txn, locked := g.NewTxn(), make(chan error, 1)
		go func() { locked <- txn.LockSlots([]uint16{keyElsewhere.Slot, keyA.Slot}) }()
		synctest.Wait()
		later := g.hold(put(keyInSlot(keyA.Slot, "later"), "3"))
		if first.decide(true); len(locked) > 0 {
			t.Fatal("the slots are locked beside a held write")
		}
		if second.decide(true); <-locked != nil {
			t.Fatal("the slots are not locked")
		}
		requireState(t, isWaiting, later)
		if err := txn.Close(false); err != nil {
			t.Fatal(err)
		}
		requireState(t, hasRun, later)
	})
}

// leaderOf is a [serve.Leader] of all keys, or of none.
type leaderOf bool

func (l leaderOf) IsCurrent(wire.Key) bool         { return bool(l) }
func (leaderOf) MayBeRenewed(wire.Key, int64) bool { return false }

// An owner that has admitted a copy knows more than its leader shows. It gets its answer once that write is stored or dropped.
func TestOrderedReadWaitsForHeldWrites(t *testing.T) {
	inBubble(t, func(t *testing.T, g *rig) {
		ask := func(leads leaderOf, q wire.Query) answers {
			body, a := wire.AppendRead(nil, []wire.Query{q}, false), newAnswers()
			wire.SetOrder(body, wire.WithAge)
			g.ServeOrderedRead(body, leads, a)
			clear(body)
			synctest.Wait()
			return a
		}
		require := func(a answers, want wire.Status) {
			t.Helper()
			if synctest.Wait(); len(a.ch) == 0 {
				t.Fatal("the read has no answer")
			}
			if got, err := wire.DecodeOrderedAnswers(nil, (<-a.ch).body, 1, wire.WithAge); err != nil || got[0].Status != want {
				t.Fatalf("the answer is %v, want the status %v: %v", got, want, err)
			}
		}
		g.writeAll(put(keyA, "old"))
		for _, isAdmitted := range []bool{true, false} {
			stored, held := g.get(keyA), g.hold(put(keyA, "new"))
			ahead := wire.Query{Key: keyA, Digest: held.Ops[0].Next.Digest()}
			require(ask(true, wire.Query{Key: keyA, Digest: stored.Digest()}), wire.Same)
			require(ask(true, wire.Query{Key: keyElsewhere, Digest: 1}), wire.Absent)
			require(ask(false, ahead), wire.Found)

			waiting, next := ask(true, ahead), g.hold(put(keyA, "next"))
			if len(waiting.ch) > 0 {
				t.Fatal("the read has not waited")
			}
			held.decide(isAdmitted) // the read does not wait for the next write too
			require(waiting, map[bool]wire.Status{true: wire.Same, false: wire.Found}[isAdmitted])
			next.decide(false)
		}
	})
}
