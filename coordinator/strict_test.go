package coordinator

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/coordinator/strict"
	"github.com/dynaring/dynaring/coordinator/txn/receipt"
	"github.com/dynaring/dynaring/replica"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/storage/version"
	"github.com/dynaring/dynaring/storage/version/vclock"
)

// This file tests that each way to acknowledge a write counts the votes of package vote. Leadership keeps two leaders apart under
// nearly all faults, so the tests play the second leader themselves.

// withStrictTicket is withEpochs with a ticket that is strict, and that its leader has a lease on.
func withStrictTicket(t *testing.T, nodes int, test func(r *epochRig)) {
	withEpochsAnd(t, nodes, Options{Strict: new(strict.Keys)}, func(r *epochRig) {
		r.setStrict(ticket)
		r.takeLease()
		test(r)
	})
}

func (r *epochRig) setStrict(prefixes string) {
	p, err := strict.Parse(prefixes)
	if err != nil {
		r.t.Fatal(err)
	}
	r.leader.opts.Strict.Set(p) // all nodes share it
}

func (r *epochRig) takeLease() {
	for leased := r.leader.Stats().LeasedReads; r.leader.Stats().LeasedReads == leased; time.Sleep(100 * time.Millisecond) {
		r.do(r.leader, "INCRBY "+ticket+" 0")
	}
}

// rivalDraws has a second leader increment the ticket with the votes of some owners, unnoticed by all others.
func (r *epochRig) rivalDraws(voters ...*node) { r.wantVotes(r.strictIncrement(), voters...) }

// strictIncrement returns another leader's increment of the ticket.
func (r *epochRig) strictIncrement() wire.KeyedCell {
	base := r.second.holds(ticket)
	_, delta, _, _ := base.Increment(version.Mint{Actor: vclock.Actor{ID: 99}, Time: stamp(), Now: time.Now().UnixMilli()}, 1)
	ballot := &wire.Ballot{ID: 99, Groups: r.list(ticket).HashGroups(), Seen: base.Summarize()}
	return wire.KeyedCell{Key: key(ticket), Cell: delta.Cell(), Ballot: ballot}
}

func (r *epochRig) wantVotes(write wire.KeyedCell, voters ...*node) {
	for _, n := range voters {
		voted := make(chan error, 1)
		n.replica.Apply(&replica.ApplyBatch{Cells: []wire.KeyedCell{write}, Done: func(err error) { voted <- err }})
		if err := <-voted; err != nil {
			r.t.Fatalf("%s does not vote: %v", n.name, err)
		}
	}
}

// forEachDraw runs a test for each way to commit, through the leader, another owner, and a node that is none.
func forEachDraw(t *testing.T, test func(r *epochRig, draw func() string)) {
	for name, draw := range allDraws {
		for _, origin := range []string{"leader", "owner", "other"} {
			t.Run(name+"/"+origin, func(t *testing.T) {
				withStrictTicket(t, 5, func(r *epochRig) {
					n := map[string]*node{"leader": r.leader, "owner": r.third, "other": r.nonOwner()}[origin]
					test(r, func() string { return draw(r, n) })
				})
			})
		}
	}
}

func (r *epochRig) wantUncertain(reply string) {
	r.t.Helper()
	if !strings.Contains(reply, "UNCERTAIN") {
		r.t.Errorf("the client gets %q, although its write has no majority", reply)
	}
}

func TestStrictWriteThatHasMissedARivalIsUncertain(t *testing.T) {
	t.Parallel()
	forEachDraw(t, func(r *epochRig, draw func() string) {
		r.rivalDraws(r.second, r.third)
		r.wantUncertain(draw())
		r.want("the next client", draw(), ":4")
	})
}

func TestRivalWithoutAMajorityFailsNoStrictWrite(t *testing.T) {
	t.Parallel()
	forEachDraw(t, func(r *epochRig, draw func() string) {
		r.rivalDraws(r.third)
		r.want("the client", draw(), ":2")
	})
}

// The leader votes for the rival while its own write is held, or prepared.
func TestLeaderDoesNotVoteForTwoWrites(t *testing.T) {
	t.Parallel()
	forEachDraw(t, func(r *epochRig, draw func() string) {
		r.setFate(func(_, _ string, kind uint8) fate {
			if kind == peer.KindApply || kind == peer.KindCommitRecord || kind == peer.KindTxn {
				return overtaken
			}
			return fate{}
		})
		reply := r.begin(func(*epochRig, *node) string { return draw() }, nil)
		for r.leader.replica.Held(key(ticket).Slot) == nil && !r.leader.Participant.IsPrepared(key(ticket)) {
			time.Sleep(time.Millisecond)
		}
		r.rivalDraws(r.leader, r.second)
		r.wantUncertain(<-reply)
	})
}

// A receipt proves a strict write only with the votes of a majority.
func TestReceiptOfAStrictWriteNeedsVotes(t *testing.T) {
	t.Parallel()
	for _, hasRival := range []bool{false, true} {
		t.Run(fmt.Sprint("rival=", hasRival), func(t *testing.T) {
			withStrictTicket(t, 5, func(r *epochRig) {
				if hasRival {
					r.rivalDraws(r.second)
				}
				reply := r.whileLeaderCrashes(oneCopyArrives, func() string { return r.draw(r.third) })
				if hasRival {
					r.wantUncertain(reply)
				} else {
					r.want("the client", reply, ":2")
				}
			})
		})
	}
}

// A holder could complete a commit record, but the record has no ballots. So the script is handed back to its origin.
func TestDelegatedStrictScriptTakesNoRecord(t *testing.T) {
	t.Parallel()
	withStrictTicket(t, 3, func(r *epochRig) {
		d := r.delegated()
		d.Epoch = 0 // as for an origin that takes no receipts from copies
		if err := r.runDelegatedWith(d, route.Quorum{Strict: true}); err == nil {
			r.t.Error("the script commits")
		}
		r.wantFinding(d, receipt.Fenced, "")
		r.wantAtAllOwners(ticket, "1")
	})
}

// A fallback would admit a write that has no majority.
func TestStrictWriteGoesToNoFallback(t *testing.T) {
	t.Parallel()
	withStrictTicket(t, 5, func(r *epochRig) {
		r.setFate(func(from, to string, kind uint8) fate {
			if from == r.leader.name && kind == peer.KindApply {
				r.down[r.second.name], r.down[r.third.name] = true, true
				return fate{loseRequest: true}
			}
			return fate{}
		})
		reply := r.draw(r.leader)
		r.want("the client", fmt.Sprint(strings.HasPrefix(reply, ":"), " ", r.count(peer.KindHint)), "false 0")
		r.want("the leader", text(r.leader.holds(ticket)), "1")
	})
}

// The followers know of a handover, whose new owner may have compared with them already. The leader learns of it late, or never.
func TestStrictWriteNeedsThePresentOwners(t *testing.T) {
	t.Parallel()
	for name, draw := range allDraws {
		for _, learns := range []bool{true, false} {
			t.Run(fmt.Sprint(name, "/learns=", learns), func(t *testing.T) {
				withStrictTicket(t, 4, func(r *epochRig) {
					view := route.View{Ring: r.ringWithout(r.third)}
					for _, n := range r.nodes {
						if n != r.leader {
							n.setView(view)
						}
					}
					if !learns {
						r.wantUncertain(draw(r, r.leader))
						return
					}
					time.AfterFunc(200*time.Millisecond, func() { r.leader.setView(view) })
					r.want("the client", draw(r, r.leader), ":2")
				})
			})
		}
	}
}

// ringWithout returns the ring in which a node has been removed.
func (r *epochRig) ringWithout(n *node) *ring.Ring {
	by, _ := n.Ring().Member(r.second.name)
	return replay(r.t, append(settledEvents(r.t, 3, r.names...), ring.Event{Kind: ring.Remove, Name: n.name, By: by.Actor}))
}

// The key becomes strict between the transaction's read and its commit.
func TestTransactionThatMeetsTheSettingRunsAgain(t *testing.T) {
	t.Parallel()
	withStrictTicket(t, 3, func(r *epochRig) {
		r.setStrict("")
		reply := r.drawLocked(r.leader, func() {
			r.setStrict(ticket)
			r.rivalDraws(r.leader, r.second)
		})
		r.want("the client", reply, ":3")
	})
}

// A coordinator that has lost its leader stores the write without a ballot, and then collects the votes.
func TestOwnerThatRunsACommittedWriteVotesForIt(t *testing.T) {
	t.Parallel()
	withStrictTicket(t, 3, func(r *epochRig) {
		write := r.strictIncrement()
		if _, err := r.watcher(r.leader).Ask(context.Background(), command.StoreCellRequest(&write)); err != nil {
			r.t.Fatal(err)
		}
		r.wantVotes(write, r.leader, r.second, r.third)
	})
}

// Each step is a write of its own, and all have the ballot of the first.
func TestStrictTransactionOfManySteps(t *testing.T) {
	t.Parallel()
	withStrictTicket(t, 3, func(r *epochRig) {
		r.want("the client", r.inTwoPhases(r.third, slices.Repeat([]string{"incr " + ticket}, 1100)...), ":1101")
	})
}

func TestRefusedStrictCommandFailsNoOther(t *testing.T) {
	t.Parallel()
	withStrictTicket(t, 5, func(r *epochRig) {
		r.do(r.leader, "SET "+stub+" 1")
		r.downAll(r.second.name, r.third.name)
		r.want("the client", r.pipeline(r.leader, "DEL "+ticket, "DEL "+stub), "NOQUORUM, :1")
	})
}

// In one batch, they would travel in two copies, of which neither proves a reply.
func TestStrictAndOrdinaryWritesOfASlotSurviveAFailover(t *testing.T) {
	t.Parallel()
	withStrictTicket(t, 5, func(r *epochRig) {
		client := func() string { return r.pipeline(r.third, "INCR "+ticket, "INCR "+stub) }
		r.want("the client", r.whileLeaderCrashes(copiesArrive, client), ":2, :1")
	})
}

// A flush that begins would keep its database locked until it can delete the strict keys.
func TestSweepNeedsAMajorityBesideStrictKeys(t *testing.T) {
	t.Parallel()
	withStrictTicket(t, 3, func(r *epochRig) {
		r.downAll(r.second.name, r.third.name)
		if r.leader.CheckSweep(1, nil) == nil {
			r.t.Error("a sweep at R = 1 begins without a majority")
		}
		r.setStrict("")
		if err := r.leader.CheckSweep(1, nil); err != nil {
			r.t.Errorf("without strict keys: %v", err)
		}
	})
}
