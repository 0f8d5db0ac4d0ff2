package quorum

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/dynaring/dynaring/coordinator/commitpoint"
	"github.com/dynaring/dynaring/coordinator/leadership"
	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/replica"
	"github.com/dynaring/dynaring/replica/pin"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/storage/codec"
	"github.com/dynaring/dynaring/storage/fulldisk"
	"github.com/dynaring/dynaring/storage/wakeup"
)

// This file ends the copies that this node has admitted: rules 6 and 7 of package commitpoint. Mostly a later copy of the same
// leader does that. A leader that sends none is asked, and the copies of one that is lost are spread to their owners.

const (
	// tailInterval is how often the tails are looked at, while there are any. Obsolete records are deleted as often, all
	// together, which saves their syncs.
	tailInterval = 100 * time.Millisecond
	// maxSpread bounds the attempts to spread some copies, during which no failover of their slots passes.
	maxSpread = wire.MaxBusy / 2
	// expiryInterval is how often idle logs of receipts are freed.
	expiryInterval = time.Minute
)

// tails guards this node's [commitpoint.Member].
type tails struct {
	sync.Mutex
	member      *commitpoint.Member
	spreads     []*spread    // that are running
	retired     []wire.TxnID // the obsolete records of this node's own copies
	isSuspended bool
	isWatched   bool          // runTails is awake, or about to be
	wake        chan struct{} // capacity 1
}

// watch wakes runTails. The mutex is held.
func (t *tails) watch() {
	if !t.isWatched {
		t.isWatched = true
		wakeup.Signal(t.wake)
	}
}

// spread is some copies on their way to a quorum of their owners.
type spread struct {
	spreadNeed
	copies []commitpoint.Copy
	cells  [][]wire.KeyedCell // of each
	slots  leadership.Slots
	done   chan struct{}
}

// spreadNeed is what the copies of a spread have in common, so that none fails for another's sake.
type spreadNeed struct {
	w        int
	purpose  fulldisk.Purpose
	isStrict bool
}

func (q *Quorums) retireRecord(id wire.TxnID) {
	t := &q.tails
	t.Lock()
	defer t.Unlock()
	t.retired = append(t.retired, id)
	t.watch()
}

// runTails works until ctx ends.
func (q *Quorums) runTails(ctx context.Context) {
	t := &q.tails
	expiry := time.NewTicker(expiryInterval)
	defer expiry.Stop()
	var before map[string]commitpoint.Seq
	for next := (<-chan time.Time)(nil); ; {
		select {
		case <-t.wake:
			next = time.After(tailInterval)
		case <-next:
			if before = q.checkTails(before); len(before) > 0 {
				next = time.After(tailInterval)
			}
		case <-expiry.C:
			t.Lock()
			t.member.ExpireReceipts(q.replica.Timestamp())
			t.Unlock()
		case <-ctx.Done():
			q.AwaitSpread(context.WithoutCancel(ctx))
			return
		}
	}
}

// checkTails asks the leaders whose oldest copies are those of the last time, and returns the present ones.
func (q *Quorums) checkTails(before map[string]commitpoint.Seq) (oldest map[string]commitpoint.Seq) {
	t := &q.tails
	t.Lock()
	oldest = t.member.Oldest()
	var quiet []string
	for leader, seq := range oldest {
		switch {
		case !q.router.Status(leader).IsReachable():
			t.member.Lose(leader)
		case seq == before[leader]:
			quiet = append(quiet, leader)
		}
	}
	t.isWatched = len(oldest) > 0
	t.Unlock()
	slices.Sort(quiet)
	for _, leader := range quiet {
		q.askProgress(leader)
	}
	q.startSpread()
	q.deleteObsolete()
	return oldest
}

// askProgress needs no answer: without one, the leader is soon suspected.
func (q *Quorums) askProgress(leader string) {
	q.peers.Call(leader, peer.Foreground, peer.KindProgress, nil, time.Now().Add(q.router.Timeout()), func(r peer.Reply) {
		d := codec.Read(r.Body)
		if progress := commitpoint.ReadProgress(&d); r.Err == nil && d.Done() {
			q.tails.Lock()
			defer q.tails.Unlock()
			q.tails.member.Advance(leader, progress)
			q.tails.watch()
		}
	})
}

func (q *Quorums) deleteObsolete() {
	t := &q.tails
	t.Lock()
	obsolete := append(t.member.TakeObsolete(), t.retired...)
	t.retired = nil
	t.Unlock()
	for _, id := range obsolete {
		q.replica.CommitRecords().Write(&replica.CommitRecordBatch{CommitRecord: wire.CommitRecord{ID: id}, Done: func(error) {}})
	}
}

// AwaitSpread spreads the copies of revoked epochs, and waits for all that are being spread. It returns the slots of those that
// outlast ctx.
func (q *Quorums) AwaitSpread(ctx context.Context) (unfinished leadership.Slots) {
	for _, s := range q.startSpread() {
		select {
		case <-s.done:
		case <-ctx.Done():
			unfinished = leadership.SlotsOf(unfinished, s.slots)
		}
	}
	q.deleteObsolete() // or a failover would recover them
	return unfinished
}

// SuspendAdmissions refuses all further stamps, until ResumeAdmissions, and stores all tails at their quorums. It fails if ctx ends first.
func (q *Quorums) SuspendAdmissions(ctx context.Context) error {
	t := &q.tails
	t.Lock()
	t.isSuspended = true
	for leader := range t.member.Oldest() {
		t.member.Lose(leader)
	}
	t.Unlock()
	if len(q.AwaitSpread(ctx)) > 0 {
		return ctx.Err()
	}
	return nil
}

// ResumeAdmissions undoes SuspendAdmissions.
func (q *Quorums) ResumeAdmissions() {
	q.tails.Lock()
	defer q.tails.Unlock()
	q.tails.isSuspended = false
}

// startSpread begins to spread what is due, and returns all spreads that are running.
func (q *Quorums) startSpread() []*spread {
	t := &q.tails
	t.Lock()
	defer t.Unlock()
	t.member.Revoke(q.leadership.Epochs().Revoked)
	first := len(t.spreads)
	for _, c := range t.member.TakeToSpread() {
		encoded, _ := wire.CutStamp(c.Request)
		stamp, _ := commitpoint.DecodeStamp(encoded) // as on its arrival
		cells, purpose := cellsOf(c)
		need := spreadNeed{int(stamp.W), purpose, wire.HasBallots(cells)}
		at := slices.IndexFunc(t.spreads[first:], func(s *spread) bool { return s.spreadNeed == need })
		if at < 0 {
			at, t.spreads = len(t.spreads)-first, append(t.spreads, &spread{spreadNeed: need, done: make(chan struct{})})
		}
		s := t.spreads[first+at]
		s.copies, s.cells = append(s.copies, c), append(s.cells, cells)
		for i := range cells {
			s.slots = append(s.slots, cells[i].Key.Slot)
		}
	}
	for _, s := range t.spreads[first:] {
		s.slots = leadership.SlotsOf(s.slots)
		q.Counters.Spread.Add(uint64(len(s.copies)))
		go q.runSpread(s)
	}
	return slices.Clone(t.spreads)
}

func (q *Quorums) runSpread(s *spread) {
	var cells []wire.KeyedCell
	isFresh := make([]bool, len(s.copies))
	for i, c := range s.copies {
		defer q.replica.PinKeys(pin.KeysOf(s.cells[i]))() // before the check of their age (invariant: no resurrection)
		if isFresh[i] = !q.replica.IsStale(c.Sent); isFresh[i] {
			cells = append(cells, s.cells[i]...)
		}
	}
	hasQuorum := len(cells) == 0 || q.spreadCells(cells, s.w, s.purpose) && q.CollectVotes(context.Background(), cells, s.w, time.Now())
	t := &q.tails
	t.Lock()
	defer t.Unlock()
	for i, c := range s.copies {
		t.member.Spread(c, hasQuorum && isFresh[i])
	}
	t.spreads = slices.DeleteFunc(t.spreads, func(other *spread) bool { return other == s })
	t.watch()
	close(s.done)
}

// spreadCells stores committed cells at w nodes, and ships them. It soon gives up beside full disks, which may need deletes in
// these very slots (invariant: no dead end), and if the lost leader was needed for the quorum.
func (q *Quorums) spreadCells(cells []wire.KeyedCell, w int, purpose fulldisk.Purpose) bool {
	cells = slices.Clone(cells)
	for i := range cells { // only the leader's replica had the base, and the next leader needs the write with or without votes
		cells[i].Base, cells[i].Ballot = nil, nil
	}
	began := time.Now()
	if q.ships(q.router.Ring()) {
		q.ship(Shipment{Cells: slices.Clone(cells), Made: began, Together: true}, nil)
	}
	cannotStore := func(s route.Status) bool { return s.Disk == route.CannotStore }
	for {
		if all := q.preparedAtOwners(cells, purpose, time.Now()); len(all) > 0 {
			for i := range all {
				all[i].NeedsOwners, all[i].optional = true, true
			}
			if q.replicate(context.Background(), route.Quorum{W: w}, all, nil, time.Now(), false).OK {
				return !q.replica.OnlyCoordinatorSyncs() || q.replica.Sync() == nil
			}
		}
		names := q.router.Ring().Names()
		isInVain := q.router.AnyStatus(names, cannotStore) || w > 2 && q.router.CountReachable(w, names) < w
		if time.Since(began) >= maxSpread || isInVain {
			q.log.Info("cannot store the last writes of a lost leader at a quorum: repair will spread them", "keys", len(cells))
			return false
		}
		time.Sleep(route.PollInterval)
	}
}
