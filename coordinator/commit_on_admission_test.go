package coordinator

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/coordinator/txn"
	"github.com/dynaring/dynaring/coordinator/txn/receipt"
	"github.com/dynaring/dynaring/ring/peer"
)

// This file tests transactions that commit by the admission of their copies: rules 3 and 7 of package commitpoint.

// Only writes in one slot, at their leader, do without a record first.
func TestWhichCommitsSendARecord(t *testing.T) {
	t.Parallel()
	withEpochs(t, 3, func(r *epochRig) {
		for i, c := range []struct {
			name        string
			draw        drawFunc
			at          *node
			sendsRecord bool
		}{
			{"one write at the leader", (*epochRig).drawWithoutRecord, r.leader, false},
			{"one write at another node", (*epochRig).drawWithoutRecord, r.third, false},
			{"one slot at the leader", (*epochRig).drawWithRecord, r.leader, false},
			{"one slot at another node", (*epochRig).drawWithRecord, r.third, true},
			{"two slots at the leader", (*epochRig).drawAcrossSlots, r.leader, true},
		} {
			r.want(c.name, c.draw(r, c.at), fmt.Sprint(":", i+2))
			r.calm()
			r.atRest()
			if sent := r.count(peer.KindCommitRecord); (sent > 0) != c.sendsRecord {
				t.Errorf("%s: %d messages with a record", c.name, sent)
			}
		}
	})
}

func TestCommitKeepsItsLocksUntilTheAdmission(t *testing.T) {
	t.Parallel()
	withEpochs(t, 3, func(r *epochRig) {
		r.fateOf(r.leader, overtaken, peer.KindApply)
		reply := r.begin((*epochRig).drawWithRecord, r.leader)
		got := fmt.Sprint(text(r.leader.holds(ticket)), " ", r.leader.replica.CommitRecords().Len(), " ", r.leader.locks.AnyLocked())
		r.want("the leader's value, records and locks", got, "1 0 true")
		r.want("the client", <-reply, ":2")
	})
}

// The members refuse the copies of a replaced leader. Its transaction runs again, and counts once.
func TestRefusedCommitRunsAgain(t *testing.T) {
	t.Parallel()
	withEpochs(t, 3, func(r *epochRig) {
		r.fateOf(r.leader, overtaken, peer.KindApply)
		reply := r.begin((*epochRig).drawWithRecord, r.leader)
		r.whileAbsent(r.leader, func() { r.want("the successor's client", r.draw(r.second), ":2") })
		r.want("the old leader's client", <-reply, ":3")
		r.wantAtAllOwners(ticket, "3")
		r.wantAtAllOwners(stub, "1")
		r.atRest()
	})
}

// The leader hears of no admission, and drops the commit. The members complete it, so it does not run again.
func TestDroppedCommitIsCompleted(t *testing.T) {
	t.Parallel()
	withEpochs(t, 3, func(r *epochRig) {
		r.fateOf(r.leader, fate{loseReply: true}, peer.KindApply)
		r.want("the client", r.drawWithRecord(r.leader), ":2")
		r.want("the leader's drops", fmt.Sprint(r.leader.Stats().Dropped), "1")
		r.wantAtAllOwners(ticket, "2")
		r.wantAtAllOwners(stub, "1")
		r.atRest()
	})
}

// The leader crashes when one member has admitted the copy. The successor sees the whole transaction.
func TestAdmittedCommitOutlivesItsLeader(t *testing.T) {
	t.Parallel()
	withEpochs(t, 5, func(r *epochRig) {
		r.setCopyFate(oneCopyArrives)
		reply := r.begin((*epochRig).drawWithRecord, r.leader)
		r.crash(r.leader)
		r.want("the successor's client", r.pipeline(r.second, "GET "+stub, "INCR "+ticket), "$1 1, :3")
		r.want("the old leader's client", codeOf(<-reply), "UNCERTAIN")
	})
}

// delegated returns a request of the third owner to the leader, as [txn.Manager.NewDelegated] does for a hot slot.
func (r *epochRig) delegated() *txn.Delegated {
	return &txn.Delegated{Slot: key(ticket).Slot, Request: receipt.Request{
		ID:       receipt.ID{Origin: r.third.name, Time: uint64(r.third.replica.Timestamp()), Nonce: 1},
		Delegate: r.leader.name, Holders: []receipt.Holder{{Name: r.second.name, Start: 1}, {Name: r.third.name, Start: 1}}, R: 2, W: 2,
		Epoch: uint64(r.third.Leadership.Epochs().Revoked(r.leader.name) + 1),
	}}
}

// runDelegated increments the stub and the ticket at the leader, for a request. Its outcome is the ticket's number.
func (r *epochRig) runDelegated(d *txn.Delegated) error { return r.runDelegatedWith(d, route.Quorum{}) }

func (r *epochRig) runDelegatedWith(d *txn.Delegated, q route.Quorum) error {
	w, o := r.watcher(r.leader), txn.Options{Workspace: true, Slots: []uint16{d.Slot}, MergeBytes: 1, Delegated: d}
	w.Quorum = q
	return w.Transact(context.Background(), o, func(*txn.Txn) error {
		if _, err := w.increment(stub); err != nil {
			return err
		}
		number, err := w.increment(ticket)
		d.Outcome = []byte(number)
		return err
	})
}

func (r *epochRig) wantFinding(d *txn.Delegated, verdict receipt.Verdict, outcome string) {
	r.t.Helper()
	if found := r.third.AskHolders(context.Background(), &d.Request); found.Verdict != verdict || string(found.Outcome) != outcome {
		r.t.Errorf("the origin finds %v %q, want %v %q", found.Verdict, found.Outcome, verdict, outcome)
	}
}

// The origin of a delegated script names the first epoch of the leader that it has not revoked.
func TestDelegatedRequestHasAnEpoch(t *testing.T) {
	t.Parallel()
	withEpochs(t, 3, func(r *epochRig) {
		slots := []uint16{key(ticket).Slot, key(stub).Slot}
		var scripts sync.WaitGroup
		for range 8 { // they heat the slot
			scripts.Go(func() { r.transact(r.third, txn.Options{Workspace: true, Slots: slots, MergeBytes: 1}, "incr "+stub) })
		}
		scripts.Wait()
		d := r.third.NewDelegated(slots, route.Quorum{})
		if d == nil {
			t.Fatal("the slot is not hot")
		}
		r.want("the request", fmt.Sprint(d.Epoch), fmt.Sprint(r.leader.Leadership.Epoch()))
	})
}

// The receipt of a delegated script is in its copy if its request has an epoch, and else in a record.
func TestDelegatedScriptHasAReceipt(t *testing.T) {
	t.Parallel()
	for _, hasEpoch := range []bool{false, true} {
		t.Run(fmt.Sprint("epoch=", hasEpoch), func(t *testing.T) {
			withEpochs(t, 3, func(r *epochRig) {
				d := r.delegated()
				if !hasEpoch {
					d.Epoch = 0
				}
				if err, records := r.runDelegated(d), r.count(peer.KindCommitRecord); err != nil || (records == 0) != hasEpoch {
					t.Errorf("%v, after %d messages with a record", err, records)
				}
				r.crash(r.leader)
				r.wantFinding(d, receipt.Committed, ":2")
				r.want("the next client", r.draw(r.third), ":3")
			})
		})
	}
}

// The origin's finding is true, whichever copies of its lost delegate arrive.
func TestDelegatedScriptIsSettled(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		copies          copyFate
		verdict         receipt.Verdict
		outcome, number string
	}{
		"one copy arrives": {oneCopyArrives, receipt.Committed, ":2", "2"},
		"no copy arrives":  {copiesAreLost, receipt.Fenced, "", "1"},
		"late copies":      {copiesAreLate, receipt.Fenced, "", "1"},
	} {
		t.Run(name, func(t *testing.T) {
			withEpochs(t, 3, func(r *epochRig) {
				d, ended := r.delegated(), make(chan error, 1)
				r.whileLeaderCrashes(c.copies, func() string {
					go func() { ended <- r.runDelegated(d) }()
					time.Sleep(10 * roundTrip)
					r.wantFinding(d, c.verdict, c.outcome)
					return ""
				})
				if err := <-ended; err == nil && c.verdict != receipt.Committed {
					t.Error("the delegate has committed")
				}
				r.wantAtAllOwners(ticket, c.number)
			})
		})
	}
}

// A request that reaches its delegate after the origin has given it up commits neither by its copies nor by a record.
func TestSettledScriptNeverCommits(t *testing.T) {
	t.Parallel()
	withEpochs(t, 3, func(r *epochRig) {
		d := r.delegated()
		r.wantFinding(d, receipt.Fenced, "")
		if r.runDelegated(d) == nil {
			t.Error("the delegate has committed")
		}
		r.wantAtAllOwners(ticket, "1")
		r.atRest()
	})
}
