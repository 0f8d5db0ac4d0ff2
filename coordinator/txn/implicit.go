package txn

import (
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/replica/budget"
	"github.com/dynaring/dynaring/storage"
)

// This file is about implicit transactions, which no client has asked for. Nobody expects their costs, so they take little
// memory and time.

// Implicit says what such a transaction is for. The zero value is that of all others.
type Implicit uint8

const (
	// JoinedPipeline keeps the order of commands, which can also run one by one. So the transaction fails at any limit
	// that they might not meet by themselves, and waits only briefly for its locks. Options.Slots has all of its slots.
	JoinedPipeline Implicit = iota + 1
	// lockedRead is that of [ReadUnderLocks].
	lockedRead
)

// The budget of a joined pipeline.
const (
	// JoinTime is for how long it may begin further commands under its locks.
	JoinTime = 40 * time.Millisecond
	// JoinBytes bounds its arguments, writes and replies.
	JoinBytes = 8 << 20
	// implicitMemory enforces that in place of a higher --request-memory, where the size of a reply was not foreseen.
	implicitMemory budget.Limit = budget.PerCarriedByte * JoinBytes
)

// contendedFor is how long a slot counts as contended after a joined pipeline has found it locked.
const contendedFor = time.Second

// ErrContended says that a joined pipeline with TryLock has met another transaction, now or lately.
var ErrContended = errors.New("other transactions want the slots")

// runJoined runs a JoinedPipeline. With TryLock it does not even try beside recent contention: the pipelines that have given
// up hold no locks, so it would get them, and stall those.
func (t *Txn) runJoined(body func(*Txn) error) error {
	m, suspects := t.cluster.Merger(), t.opts.Suspects
	if t.opts.Wait == TryLock && m.contended.isRecent(t.opts.Slots) {
		return ErrContended
	}
	if suspects == nil {
		suspects = t.opts.Slots
	}
	usual := t.opts.Wait
	err := t.mergeOrRun(body)
	if err == errLocked && usual != TryLock { // it waits in the node's queue, where it shares a commit
		t.forgetWanted()
		t.wanted, t.opts.Wait, t.failures.metLock = nil, usual, true
		err = t.mergeOrRun(body)
	}
	if err == errLocked || err == ErrContended {
		m.contended.note(suspects)
		return ErrContended
	}
	if MayHaveCommitted(err) {
		m.Counters.JoinedPipelines.Add(1)
	}
	return err
}

// unlockBeforeNextTry waits a moment for the leaders to release the locks. The next try-lock could overtake the abort, and would take
// these locks for contention.
func (t *twoPhase) unlockBeforeNextTry() {
	var answers []<-chan struct{}
	for _, l := range t.leadersWhere(func(l *leader) bool { return l.asked }) {
		if answer := t.abortAtLeader(l); answer != nil {
			answers = append(answers, answer)
		}
	}
	late := time.After(route.PollInterval)
	for _, answer := range answers {
		select {
		case <-answer:
		case <-late:
			return
		}
	}
}

// MayJoinFewer reports whether a joined pipeline that has failed with err might succeed with fewer commands.
func MayJoinFewer(err error) bool {
	return err == route.ErrBusy || err == ErrTooLarge || err == command.ErrHugeReply || budget.IsRefusal(err)
}

// reportPrepared runs Options.OnPrepared.
func (t *twoPhase) reportPrepared() error {
	if t.opts.OnPrepared == nil {
		return nil
	}
	return t.opts.OnPrepared(time.Since(t.began))
}

// announceCopied is [quorum.Prepared.OnCopied].
func (t *twoPhase) announceCopied(isComplete bool) {
	if isComplete {
		t.announce()
	}
	t.unlockReaders()
}

// announce sends Options.Announcements. That is safe only if readers wait for the prepared keys, so no member may be failing.
func (t *twoPhase) announce() {
	isUnwell := func(s route.Status) bool { return !s.Health().IsWell() }
	all := t.opts.announcements()
	if len(all) == 0 || t.m.router.AnyStatus(t.m.router.Ring().Names(), isUnwell) {
		return
	}
	waits := make([]func() any, len(all))
	for i, start := range all {
		waits[i] = start()
	}
	for _, wait := range waits {
		wait()
	}
}

// announcementsOf returns the Announcements of a merged commit.
func announcementsOf(members []*member) (all []Announcement) {
	for _, m := range members {
		all = append(all, m.t.opts.announcements()...)
	}
	return all
}

// contention has the time of each slot's last conflict, in Unix ms. The times wrap around.
type contention [storage.Slots]atomic.Uint32

func (c *contention) note(slots []uint16) {
	now := uint32(time.Now().UnixMilli())
	for _, slot := range slots {
		c[slot].Store(now)
	}
}

func (c *contention) isRecent(slots []uint16) bool {
	now := uint32(time.Now().UnixMilli())
	return slices.ContainsFunc(slots, func(slot uint16) bool { return now-c[slot].Load() < uint32(contendedFor.Milliseconds()) })
}

// findLimit returns an error of the calls that they might not have outside of a transaction. Any other error is just a reply.
func findLimit(calls []*command.Call) error {
	for _, c := range calls {
		if err := c.Failed(); err != nil && c.More == 0 && (budget.IsRefusal(err) || route.IsNodeFault(err) || err == command.ErrHugeReply) {
			return err
		}
	}
	return nil
}
