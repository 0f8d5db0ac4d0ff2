package coordinator

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/forward"
	"github.com/dynaring/dynaring/coordinator/leadership"
	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/coordinator/txn"
	"github.com/dynaring/dynaring/coordinator/txn/locktable"
	"github.com/dynaring/dynaring/ring/peer"
)

// This file tests what packages quorum, txn and route contribute to the rules of package leadership.

// overtaken is the fate of a message that arrives after a failover, but is answered before any timer would doubt it.
var overtaken = fate{delay: 100 * time.Millisecond}

// Rule 2: fallbacks, which know nothing, do not replace the owners that only the leader misses.
func TestUpdateReadsOwnersBesideCutLinks(t *testing.T) {
	t.Parallel()
	withEpochs(t, 5, func(r *epochRig) {
		r.setFate(func(_, to string, kind uint8) fate {
			return fate{loseRequest: to != r.third.name && kind != peer.KindLeadership}
		})
		r.second.write(put(ticket, "10"))
		time.Sleep(time.Second)
		r.mu.Lock()
		r.cutFromOwners()
		r.mu.Unlock()
		r.setFate(func(from, _ string, kind uint8) fate {
			if kind == peer.KindRead && !r.isOwner(from) { // a fallback would ask the owners itself
				return fate{refuse: peer.ErrUnreachable}
			}
			return fate{}
		})
		reply := r.begin((*epochRig).draw, r.leader)
		r.setFate(nil)
		r.want("the client", <-reply, ":11")
	})
}

// Rule 2: the links fail between the read and the copies. Hints alone do not acknowledge the update.
func TestCopiesReachOwnersBesideCutLinks(t *testing.T) {
	t.Parallel()
	for name, draw := range allDraws {
		t.Run(name, func(t *testing.T) {
			withEpochs(t, 5, func(r *epochRig) {
				r.setFate(func(from, _ string, kind uint8) fate {
					if from != r.leader.name || kind != peer.KindApply {
						return fate{}
					}
					r.cutFromOwners()
					return fate{refuse: peer.ErrUnreachable}
				})
				r.want("the client", draw(r, r.leader), ":2")
				r.wantAtAnotherOwner("2")
			})
		})
	}
}

// Rule 2: fallbacks do replace owners that the probers miss too.
func TestFallbacksReplaceAbsentOwners(t *testing.T) {
	t.Parallel()
	for name, draw := range allDraws {
		t.Run(name, func(t *testing.T) {
			withEpochs(t, 5, func(r *epochRig) {
				r.crash(r.second)
				r.crash(r.third)
				r.want("the client", draw(r, r.leader), ":2")
			})
		})
	}
}

// Rule 2: an update waits for an owner that is slower than the fallbacks, and for no longer.
func TestOwnerIsSlowerThanFallbacks(t *testing.T) {
	t.Parallel()
	for name, draw := range allDraws {
		for _, oneIsDown := range []bool{false, true} {
			for _, delay := range []time.Duration{3 * time.Millisecond, 150 * time.Millisecond} {
				t.Run(fmt.Sprint(name, "/down=", oneIsDown, "/", delay), func(t *testing.T) {
					withEpochs(t, 5, func(r *epochRig) {
						r.setDown(r.third.name, oneIsDown)
						time.Sleep(time.Second)
						r.setFate(func(_, to string, kind uint8) fate {
							if r.isOwner(to) && (kind == peer.KindApply || kind == peer.KindRead) {
								return fate{delay: delay}
							}
							return fate{}
						})
						began := time.Now()
						r.want("the client", draw(r, r.leader), ":2")
						if took := time.Since(began); took > 6*delay+20*time.Millisecond {
							r.t.Errorf("it has taken %v", took)
						}
					})
				})
			}
		}
	}
}

// Rule 2: a copy that times out on a silent link is no refusal by its owner.
func TestSilentLinksAreNoRefusal(t *testing.T) {
	t.Parallel()
	for name, draw := range allDraws {
		for _, noticed := range []time.Duration{peer.SuspectAfter, 2 * peer.SuspectAfter} {
			t.Run(fmt.Sprint(name, "/", noticed), func(t *testing.T) {
				withEpochs(t, 5, func(r *epochRig) {
					silent := false
					r.setFate(func(from, to string, kind uint8) fate {
						silent = silent || kind == peer.KindApply
						return fate{loseRequest: silent && from == r.leader.name && r.isOwner(to)}
					})
					time.AfterFunc(noticed, func() {
						r.mu.Lock()
						defer r.mu.Unlock()
						r.cutFromOwners()
					})
					for i := 2; i < 9; i++ {
						r.want("the client", draw(r, r.leader), fmt.Sprint(":", i))
						r.wantAtAnotherOwner(fmt.Sprint(i))
						time.Sleep(100 * time.Millisecond)
					}
				})
			})
		}
	}
}

// Rule 5: an update whose copies arrive after the revocation runs again. If its leader has stored it first, it is
// uncertain, but only if the successor has updated its slot.
func TestLateCopies(t *testing.T) {
	t.Parallel()
	direct := func(r *epochRig) { r.fateOf(r.leader, overtaken, peer.KindApply) }
	for name, c := range map[string]struct {
		draw        drawFunc
		delayCopies func(*epochRig)
	}{
		"one phase":        {(*epochRig).draw, direct},
		"without a record": {(*epochRig).drawWithoutRecord, direct},
		"through a relay":  {(*epochRig).draw, (*epochRig).delayCopiesAtRelay},
	} {
		t.Run(name+"/updated slot", func(t *testing.T) {
			withEpochs(t, 3, func(r *epochRig) {
				c.delayCopies(r)
				reply := r.begin(c.draw, r.leader)
				r.whileAbsent(r.leader, func() { r.want("the successor's client", r.draw(r.second), ":2") })
				code, _, _ := strings.Cut(<-reply, " ")
				r.want("the old leader's client", code, ":3")
			})
		})
		t.Run(name+"/quiet slot", func(t *testing.T) {
			withEpochs(t, 3, func(r *epochRig) {
				c.delayCopies(r)
				epoch, reply := r.leader.Leadership.Epoch(), r.begin(c.draw, r.leader)
				r.whileAbsent(r.leader, func() { r.do(r.second, "INCR "+r.keyLedBy(r.second)) })
				r.want("the old leader's client", <-reply, ":2")
				if r.leader.Leadership.Epoch() == epoch {
					r.t.Error("the answers to its copies have not ended the leader's epoch")
				}
				r.want("the next client", r.draw(r.second), ":3")
			})
		})
	}
}

// Rule 5: a leader that hears of its revocation by its read writes nothing, so its client is served.
func TestReadEndsARevokedEpoch(t *testing.T) {
	t.Parallel()
	withEpochs(t, 3, func(r *epochRig) {
		r.idle()
		r.whileAbsent(r.leader, func() { r.want("the successor's client", r.draw(r.second), ":2") })
		r.want("the old leader's client", r.draw(r.leader), ":3")
	})
}

// A replaced leader stores nothing, so its client finds the lock taken.
func TestReplacedLeaderTakesNoLock(t *testing.T) {
	t.Parallel()
	const take = "set {t}lock old NX"
	for name, draw := range map[string]drawFunc{
		"alone":          func(r *epochRig, n *node) string { return r.do(n, take) },
		"in a commit":    func(r *epochRig, n *node) string { return r.inTwoPhases(n, take) },
		"after an edit":  func(r *epochRig, n *node) string { return r.inOnePhase(n, "sadd {t}set a", take) },
		"in a workspace": func(r *epochRig, n *node) string { return r.transact(n, txn.Options{Workspace: true}, take) },
	} {
		t.Run(name, func(t *testing.T) {
			withEpochs(t, 3, func(r *epochRig) {
				r.whileAbsent(r.leader, func() { r.want("the successor's client", r.do(r.second, "SET {t}lock new NX"), "+OK") })
				r.want("the old leader's client", draw(r, r.leader), "$-1")
				r.wantAtAllOwners("{t}lock", "new")
			})
		})
	}
}

// An edit shares the time of a write before it in its transaction, and that time is after its collection's expiry.
func TestTransactionRevivesAnExpiredSet(t *testing.T) {
	t.Parallel()
	withEpochs(t, 3, func(r *epochRig) {
		r.do(r.leader, "SADD {t}set old")
		r.do(r.leader, "PEXPIRE {t}set 100")
		time.Sleep(time.Second)
		r.want("the transaction", r.inOnePhase(r.leader, "set {t}lock 1 NX", "sadd {t}set new"), ":1")
		r.want("a reader", r.do(r.second, "SCARD {t}set"), ":1")
	})
}

// A coordinator that has waited long for one copy of its record does not wait as long again for the spare one.
func TestLateRecordCopyIsNotWaitedForTwice(t *testing.T) {
	t.Parallel()
	withEpochs(t, 3, func(r *epochRig) {
		const late = 400 * time.Millisecond
		r.setFate(func(_, to string, kind uint8) fate {
			if kind != peer.KindCommitRecord {
				return fate{}
			}
			return fate{delayReply: late, loseRequest: to == r.third.name}
		})
		began := time.Now()
		r.want("the client", r.drawAcrossSlots(r.leader), ":2")
		if took := time.Since(began); took < late || took > late+2*route.MaxHedgeDelay {
			t.Errorf("the commit has taken %v", took)
		}
	})
}

// delayCopiesAtRelay lets only that copy of the leader arrive which the third owner relays to the second.
func (r *epochRig) delayCopiesAtRelay() {
	r.cut(r.leader.name, r.second.name, true)
	time.Sleep(time.Second)
	r.want("the question for the relay", r.leader.RelayTo(r.second.name), r.third.name)
	r.setFate(func(from, _ string, kind uint8) fate {
		if kind == peer.KindApply && from == r.third.name {
			return overtaken
		}
		return fate{loseRequest: kind == peer.KindApply && from == r.leader.name}
	})
}

// Rule 6: a transaction whose record all members refuse runs again, and its client sees no error.
func TestRefusedRecordRunsAgain(t *testing.T) {
	t.Parallel()
	withEpochs(t, 3, func(r *epochRig) {
		r.fateOf(r.leader, overtaken, peer.KindCommitRecord)
		reply := r.begin((*epochRig).drawAcrossSlots, r.leader)
		r.whileAbsent(r.leader, func() { r.want("the successor's client", r.draw(r.second), ":2") })
		r.want("the old leader's client", <-reply, ":3")
		r.want("a reader of the stub", r.do(r.second, "GET "+stub), "$1 1")
	})
}

// Rule 6: no revocation could stop a record that only its coordinator has.
func TestCoordinatorStoresItsRecordLast(t *testing.T) {
	t.Parallel()
	withEpochs(t, 3, func(r *epochRig) {
		r.crash(r.third) // so the quorum needs the coordinator's copy
		r.fateOf(r.leader, overtaken, peer.KindCommitRecord)
		reply := r.begin((*epochRig).drawAcrossSlots, r.leader)
		if r.leader.replica.CommitRecords().Len() > 0 {
			r.t.Error("the coordinator has the only copy of its record")
		}
		r.want("the client", <-reply, ":2")
	})
}

// Rule 6: a record that arrives after its coordinator has given up does not commit behind later updates.
func TestAbandonedRecordIsRefused(t *testing.T) {
	t.Parallel()
	withEpochs(t, 3, func(r *epochRig) {
		const delay = 10 * time.Second
		r.fateOf(r.third, fate{delay: delay}, peer.KindCommitRecord)
		r.want("the first client", r.drawWithRecord(r.third), txn.ErrUncertain.Error())
		r.setFate(nil)
		time.Sleep(2 * txn.LockTTL)
		r.want("the next client", r.draw(r.leader), ":2")
		time.Sleep(2 * delay)
		r.want("a reader of the stub", r.do(r.second, "GET "+stub), "$-1")
	})
}

// Rule 7: a leader that does not know that it was replaced still renews its locks. They no longer count.
func TestLocksOfRevokedLeader(t *testing.T) {
	t.Parallel()
	withEpochs(t, 3, func(r *epochRig) {
		reply := r.drawLocked(r.third, func() {
			r.whileAbsent(r.leader, func() { r.want("the successor's client", r.draw(r.second), ":2") })
		})
		r.want("the transaction", reply, ":3")
	})
}

// Rule 8: an update has read its key, and waits for a lock. The lock's transaction commits without the leader, so the
// update has to read again.
func TestUpdateBehindLostLock(t *testing.T) {
	t.Parallel()
	withEpochs(t, 3, func(r *epochRig) {
		var waiter <-chan string
		reply := r.drawLocked(r.third, func() {
			r.setFate(func(_, to string, kind uint8) fate {
				if to == r.leader.name && kind != peer.KindLeadership {
					return fate{refuse: peer.ErrUnreachable}
				}
				return fate{}
			})
			time.Sleep(txn.LockTTL / 2)
			waiter = r.begin((*epochRig).draw, r.leader)
		}, stub)
		r.want("the transaction", reply, ":2")
		r.want("the update", <-waiter, ":3")
	})
}

// Rule 8: the leader has ended a lock long before its lease. No epoch is revoked, so only the barrier warns the coordinator.
func TestLocksAreRenewedAfterBarrier(t *testing.T) {
	t.Parallel()
	withEpochs(t, 3, func(r *epochRig) {
		reply := r.drawLocked(r.third, func() {
			r.disconnect(r.leader.name, r.third.name, peer.Gone)
			time.Sleep(txn.LockTTL / 8)
			r.cut(r.leader.name, r.third.name, false)
			r.want("the update", r.draw(r.leader), ":2")
		})
		r.want("the transaction", reply, ":3")
	})
}

// Rule 4: the leader crashes during another node's long commit. Its successor waits with that commit's slot, and no other.
func TestLongCommitHoldsUpOnlyItsSlots(t *testing.T) {
	t.Parallel()
	withEpochs(t, 3, func(r *epochRig) {
		const delay = 700 * time.Millisecond
		r.fateOf(r.third, fate{delay: delay}, peer.KindCommitRecord)
		reply := r.begin((*epochRig).drawWithRecord, r.third)
		r.crash(r.leader)
		began, sameSlot := time.Now(), r.begin((*epochRig).draw, r.second)
		r.want("a client of another slot", r.do(r.second, "INCR "+r.keyLedBy(r.leader)), ":1")
		if took := time.Since(began); took > delay/2 {
			r.t.Errorf("another slot has waited for %v", took)
		}
		r.want("the transaction", <-reply, ":2")
		r.want("a client of the same slot", <-sameSlot, ":3")
	})
}

// The leader has committed, and its answer is lost in the coordinator's hiccup. The leader's next update has seen the commit,
// so that is not uncertain.
func TestUnansweredCommitSucceeds(t *testing.T) {
	t.Parallel()
	withEpochs(t, 3, func(r *epochRig) {
		loseAnswer := func() { r.fateOf(r.third, fate{cut: true, delay: overtaken.delay}, peer.KindTxn) }
		reply := r.begin(func(r *epochRig, n *node) string { return r.drawLocked(n, loseAnswer) }, r.third)
		r.setFate(nil)
		time.Sleep(overtaken.delay)
		r.whileAbsent(r.third, func() {
			r.do(r.leader, "INCR "+r.keyLedBy(r.leader)) // a new claim, which revokes the coordinator's epoch
			r.want("the update", r.draw(r.leader), ":3")
		})
		r.want("the transaction", <-reply, ":2")
	})
}

// A node without a prober gets no epoch. That is enough at W = 1, and only there.
func TestLoneNodeUpdatesAtW1(t *testing.T) {
	t.Parallel()
	bubble(t, 3, Options{R: 1}, func(r *rig) {
		n, began := r.nodes["n1"], time.Now()
		r.setDown(n.name, true)
		got, err := n.runW(1, command.RMW, "INCR", "k")
		if took := time.Since(began); got != "1" || err != nil || took >= route.PollInterval {
			t.Errorf("at W = 1: %q, %v, after %v", got, err, took)
		}
		_, err = n.runW(2, command.RMW, "INCR", "k")
		if stored := text(n.holds("k")); err == nil || stored != "1" {
			t.Errorf("at W = 2: %v, and the key is %s", err, stored)
		}
		if s := n.Stats(); s.Unordered != 1 || s.Failovers != 0 || s.RevokedEpochs != 0 {
			t.Errorf("%d unordered keys, %d failovers, %d revoked epochs", s.Unordered, s.Failovers, s.RevokedEpochs)
		}
	})
}

// The counters stay at 0 beside a cut link, and count one failover however many slots it covers.
func TestLeadershipCounters(t *testing.T) {
	t.Parallel()
	withEpochs(t, 3, func(r *epochRig) {
		type counters struct{ failovers, revokedEpochs, unordered uint64 }
		check := func(when string, want counters, commands ...string) {
			for _, line := range commands {
				r.do(r.second, line)
			}
			var got counters
			for _, n := range r.nodes {
				s := n.Stats()
				got = counters{got.failovers + s.Failovers, got.revokedEpochs + s.RevokedEpochs, got.unordered + s.Unordered}
			}
			if got != want {
				t.Errorf("%s: %+v, want %+v", when, got, want)
			}
		}
		get, set, incr := "GET "+ticket, "SET "+stub+" 1", "INCR "+ticket
		check("without a fault", counters{}, get, set, incr)
		r.cut(r.second.name, r.leader.name, true)
		r.cut(r.leader.name, r.second.name, true)
		time.Sleep(time.Second)
		check("beside a cut link", counters{}, get, set, incr)
		r.crash(r.leader)
		time.Sleep(time.Second)
		check("after the failover", counters{1, 1, 0}, get, set, incr, "INCR "+r.keyLedBy(r.second))
	})
}

// Rule 7: a transaction that only reads has lost its lock between two reads. It runs again, and sees no half of a transaction.
func TestReaderChecksItsLocks(t *testing.T) {
	t.Parallel()
	withEpochs(t, 3, func(r *epochRig) {
		other := r.keyLedBy(r.second)
		r.do(r.second, "SET "+other+" 1")
		betweenReads := sync.OnceFunc(func() {
			r.whileAbsent(r.leader, func() {
				r.draw(r.second)
				r.do(r.second, "INCR "+other)
			})
		})
		var seen []string
		w := r.watcher(r.third)
		err := w.Transact(context.Background(), txn.Options{}, func(*txn.Txn) error {
			seen = nil
			for _, name := range []string{ticket, other} {
				replies, err := w.Ask(context.Background(), requestOf("get", name))
				if err != nil {
					return err
				}
				seen = append(seen, strings.Fields(string(replies[0].Append(nil, w.Proto)))[1])
				betweenReads()
			}
			return nil
		})
		r.want("the reader", fmt.Sprint(seen, err), "[2 2] <nil>")
	})
}

// Of two members neither has a prober, so neither replaces the other. A coordinator need not wait with its record.
func TestTwoNodesStoreRecordTogether(t *testing.T) {
	t.Parallel()
	bubble(t, 2, Options{}, func(base *rig) {
		r := &epochRig{rig: base, do: base.client()}
		n := r.nodes["n1"]
		r.want("the first client", r.drawWithRecord(n), ":1")
		time.Sleep(time.Second)
		r.fateOf(n, overtaken, peer.KindCommitRecord)
		reply := r.begin((*epochRig).drawWithRecord, n)
		if n.replica.CommitRecords().Len() != 1 {
			r.t.Error("the coordinator waits for the other node's copy")
		}
		r.want("the client", <-reply, ":2")
	})
}

// Rule 5: a new leader's quorum includes the coordinator that it has skipped, whose own copy is late. The read tells that
// node of its revocation, so the copy does not complete a quorum unnoticed.
func TestSuccessorReadsFromSkippedNode(t *testing.T) {
	t.Parallel()
	for _, leads := range []bool{false, true} {
		t.Run(fmt.Sprint("coordinator leads=", leads), func(t *testing.T) {
			withEpochs(t, 3, func(r *epochRig) {
				skipped, bystander := r.third, r.leader
				if leads {
					skipped, bystander = r.leader, r.third
				}
				holdUpCopies := func() {
					r.stallLane(skipped, overtaken.delay)
					r.setFate(func(from, to string, kind uint8) fate {
						if from == skipped.name && to == r.second.name {
							return overtaken
						}
						return fate{}
					})
				}
				reply := r.begin(func(r *epochRig, n *node) string { return r.drawLocked(n, holdUpCopies) }, skipped)
				r.second.Degrade(bystander.name, command.ErrSlowDisk) // so the second owner leads, and reads from the third node

				var number string
				w := r.watcher(r.second)
				err := w.Transact(context.Background(), txn.Options{}, func(*txn.Txn) (err error) {
					r.whileAbsent(skipped, func() { _, err = w.Ask(context.Background(), requestOf("get", stub)) })
					if err == nil {
						number, err = w.increment(ticket)
					}
					return err
				})
				want := [2]string{":2 <nil>", txn.ErrUncertain.Error()}
				if leads { // the bystander has admitted the copy, and spreads it before the failover
					want = [2]string{":3 <nil>", ":2"}
				}
				r.want("the successor's client", fmt.Sprint(number, " ", err), want[0])
				r.want("the skipped node's client", <-reply, want[1])
			})
		})
	}
}

// The members run their failovers without a node that has left. So that node ends its commits before, and begins no more.
func TestSuspendCommits(t *testing.T) {
	t.Parallel()
	withEpochs(t, 3, func(r *epochRig) {
		r.fateOf(r.third, overtaken, peer.KindCommitRecord)
		underWay := r.begin((*epochRig).drawWithRecord, r.third)
		if err := r.third.SuspendCommits(context.Background()); err != nil {
			r.t.Fatal(err)
		}
		r.wantAtAnotherOwner("2")
		r.want("the commit that was under way", <-underWay, ":2")
		r.setFate(nil)
		later := r.begin((*epochRig).drawWithRecord, r.third)
		time.Sleep(time.Second)
		r.want("another node's client", r.draw(r.second), ":3")
		r.third.ResumeCommits()
		r.want("the later transaction", <-later, ":4")
	})
}

// Rule 4: a failover leaves out a node whose join the members have not heard of. That node commits only once they have, and
// then knows what they have revoked.
func TestNewcomerWaitsWithItsCommit(t *testing.T) {
	t.Parallel()
	withNewcomer(t, func(r *epochRig, newcomer *node, spreadRing func()) {
		reply := r.drawLocked(newcomer, func() {
			r.whileAbsent(r.leader, func() { r.want("the successor's client", r.draw(r.second), ":2") })
			time.AfterFunc(time.Second/2, spreadRing)
		})
		r.want("the newcomer's client", reply, ":3")
	})
}

// At a founding, a node's first failover can precede its connections, and the probers may not know all members yet. That is no fault.
func TestNewcomerWaitsForItsConnections(t *testing.T) {
	t.Parallel()
	withNewcomer(t, func(r *epochRig, newcomer *node, spreadRing func()) {
		r.connectLater(newcomer, r.leader)
		for _, prober := range []*node{r.second, r.third} {
			r.disconnect(prober.name, r.leader.name, peer.Gone)
			time.AfterFunc(time.Second/2, func() { r.cut(prober.name, r.leader.name, false) })
		}
		spreadRing()
		time.Sleep(time.Second)
		revoked := newcomer.Leadership.Counters.RevokedEpochs.Load()
		r.want("its revocations, and whether it is still a newcomer", fmt.Sprint(revoked, newcomer.Leadership.IsNewcomer()), "0 false")
	})
}

// Rule 6: neither does such a node store a record, whose epoch may be revoked. The transaction does without it.
func TestNewcomerStoresNoRecord(t *testing.T) {
	t.Parallel()
	withNewcomer(t, func(r *epochRig, newcomer *node, spreadRing func()) {
		r.leader.setView(newcomer.View())
		r.setFate(func(_, to string, kind uint8) fate {
			if kind == peer.KindCommitRecord && to != newcomer.name {
				return overtaken
			}
			return fate{}
		})
		reply := r.begin((*epochRig).drawAcrossSlots, r.leader)
		time.Sleep(route.MaxHedgeDelay)
		if r.count(peer.KindCommitRecord) != 3 || newcomer.replica.CommitRecords().Len() > 0 {
			r.t.Errorf("%d nodes were asked, and the newcomer holds %d records", r.count(peer.KindCommitRecord), newcomer.replica.CommitRecords().Len())
		}
		r.want("the client", <-reply, ":2")
		spreadRing()
		time.Sleep(time.Second)
		r.want("whether it is still a newcomer", fmt.Sprint(newcomer.Leadership.IsNewcomer()), "false")
	})
}

// A coordinator that is cut off stops waiting for its record when that is no hiccup any more. The locks that it has granted
// itself end at once, so that its other clients do not wait for their lease.
func TestCutOffCoordinatorGivesUpInTime(t *testing.T) {
	t.Parallel()
	withEpochs(t, 3, func(r *epochRig) {
		r.fateOf(r.leader, fate{loseRequest: true}, peer.KindCommitRecord)
		reply := r.begin((*epochRig).drawAcrossSlots, r.leader)
		r.setDown(r.leader.name, true)
		began := time.Now()
		r.want("the client", <-reply, txn.ErrUncertain.Error())
		time.Sleep(txn.LockTTL / 10)
		if took := time.Since(began); took > txn.LockTTL/4 || r.leader.locks.AnyLocked() {
			r.t.Errorf("after %v, a slot is locked: %v", took, r.leader.locks.AnyLocked())
		}
	})
}

// A command whose node has fallen silent since it was routed goes to the next owner, and is not uncertain.
func TestOutdatedRoute(t *testing.T) {
	t.Parallel()
	withEpochs(t, 3, func(r *epochRig) {
		args := [][]byte{[]byte("INCR"), []byte(ticket)}
		x := &forward.Exec{Proto: 2, Commands: []forward.Command{{Slot: key(ticket).Slot, Class: command.RMW, Key: key(ticket), Args: args}}}
		r.whileAbsent(r.leader, func() { r.third.Forward(context.Background(), r.leader.name, x) })
		r.want("the client", fmt.Sprintf("%q %v", x.Commands[0].Reply, x.Commands[0].Err), `":2\r\n" <nil>`)
	})
}

// A coordinator that the leader suspects loses its locks with their lease, although its renewals still arrive.
func TestSuspectedCoordinatorRenewsInVain(t *testing.T) {
	t.Parallel()
	withEpochs(t, 3, func(r *epochRig) {
		reply := r.drawLocked(r.third, func() {
			r.whileAbsent(r.third, func() {
				began := time.Now()
				r.want("the leader's client", r.draw(r.leader), ":2")
				if took := time.Since(began); took > txn.LockTTL*5/4 {
					r.t.Errorf("it has waited for %v", took)
				}
			})
		})
		r.want("the transaction", reply, txn.ErrUncertain.Error()) // its locks have ended before their lease
		r.wantAtAllOwners(ticket, "2")
	})
}

// A queued lock request keeps its place while its coordinator is slow to ask again, and loses it once that is suspected.
func TestSuspectedCoordinatorLosesItsPlace(t *testing.T) {
	t.Parallel()
	withEpochs(t, 3, func(r *epochRig) {
		ask := func(from *node, id byte, kind txn.MessageKind, want locktable.State) {
			m := &txn.Message{ID: locktable.ID{id}, Kind: kind, Mark: 1, Slots: []uint16{key(ticket).Slot}, Timeout: time.Second}
			if a, err := from.Call(r.leader.name, m); err != nil || a.State != want {
				r.t.Fatalf("transaction %d has the state %d, want %d: %v", id, a.State, want, err)
			}
		}
		ask(r.second, 1, txn.MsgLock, locktable.Granted)
		ask(r.third, 2, txn.MsgLock, locktable.Waiting)
		_, _ = r.second.Call(r.leader.name, &txn.Message{ID: locktable.ID{1}, Kind: txn.MsgAbort, Timeout: time.Second})
		ask(r.second, 3, txn.MsgLock, locktable.Waiting)
		r.whileAbsent(r.third, func() { ask(r.second, 3, txn.MsgContinue, locktable.Granted) })
	})
}

// An ejected coordinator keeps the locks that it renews, even if its epoch is revoked. It loses the others before their usual TTL.
func TestEjectedCoordinatorHasToRenew(t *testing.T) {
	t.Parallel()
	for _, renews := range []bool{true, false} {
		t.Run(fmt.Sprint("renews=", renews), func(t *testing.T) {
			withEpochs(t, 3, func(r *epochRig) {
				var rival <-chan string
				reply := r.drawLocked(r.third, func() {
					r.ejected.Store(r.third.name, true)
					r.leader.Leadership.Step(leadership.PeerResigned{Node: r.third.name})
					r.leader.Leadership.Depose(r.third.name, time.Now().Add(time.Second))
					r.fateOf(r.third, fate{loseRequest: !renews}, peer.KindTxn)
					defer r.setFate(nil)
					rival = r.begin((*epochRig).draw, r.leader)
					time.Sleep(3 * txn.LockTTL / 4)
					if hasEnded := len(rival) > 0; hasEnded == renews {
						r.t.Errorf("the leader's client has its reply: %t", hasEnded)
					}
				})
				r.want("the leader's client", <-rival, ":2")
				r.want("the transaction, which runs again", reply, ":3")
			})
		})
	}
}

// To be ejected alone costs a coordinator neither its locks nor its turn.
func TestEjectedCoordinatorCommitsBeforeItsRival(t *testing.T) {
	t.Parallel()
	withEpochs(t, 3, func(r *epochRig) {
		var rival <-chan string
		reply := r.drawLocked(r.third, func() {
			r.ejected.Store(r.third.name, true)
			rival = r.begin((*epochRig).draw, r.leader)
			time.Sleep(3 * txn.LockTTL / 4)
			if len(rival) > 0 {
				r.t.Error("the leader's client has its reply while the key is locked")
			}
		})
		r.want("the leader's client", <-rival, ":3")
		r.want("the transaction", reply, ":2")
	})
}

// One member stores the record of an ejected coordinator, and the other refuses it. The coordinator runs the transaction
// again, and does not wait for its own disk.
func TestEjectedCoordinatorAvoidsItsHungDisk(t *testing.T) {
	t.Parallel()
	withEpochs(t, 3, func(r *epochRig) {
		r.setSync(r.third.name, 10*time.Second)
		r.want("a first client", r.draw(r.leader), ":2")
		time.Sleep(time.Second)
		r.ejected.Store(r.third.name, true)
		hasRefused := false
		r.setFate(func(_, to string, kind uint8) fate {
			if hasRefused || to != r.second.name || kind != peer.KindCommitRecord {
				return fate{}
			}
			hasRefused = true
			return fate{code: peer.CodeRevoked}
		})
		began := time.Now()
		r.want("the transaction", r.drawAcrossSlots(r.third), ":3")
		if took := time.Since(began); took > txn.LockTTL/4 || !hasRefused {
			r.t.Errorf("it has taken %v; a member has refused its record: %t", took, hasRefused)
		}
		r.setSync(r.third.name, 0)
	})
}
