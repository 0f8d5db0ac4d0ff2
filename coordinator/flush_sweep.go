package coordinator

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/command/proto"
	"github.com/dynaring/dynaring/coordinator/dblock"
	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/coordinator/txn"
	"github.com/dynaring/dynaring/replica"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/storage/version"
	"github.com/dynaring/dynaring/storage/version/hlc"
	"github.com/dynaring/dynaring/storage/wakeup"
)

// This file deletes the keys of a flush that has committed, and then its redo record. Any member may do that, also
// beside another one, and however late.

// Sweeper lists the keys that a flush has to delete. *Coordinator implements it.
type Sweeper interface {
	// CheckSweep returns why a Sweep at R = r would fail before it begins.
	CheckSweep(r int, in []ring.Range) error
	// CountLocal returns about how many of the keys this node holds.
	CountLocal(dbs wire.DBs, in []ring.Range) int
	// Sweep calls handle, page by page, with every cell of the databases in the ranges of slots
	// (nil: in all slots) that is live on some reachable replica. Each cell is merged from its
	// replicas, and has no value. Sweep may retry a page on which handle has failed.
	Sweep(ctx context.Context, asked route.Quorum, dbs wire.DBs, in []ring.Range, handle func(cells []wire.KeyedCell) error) error
}

// Flusher is what a [Pipeline] needs to flush.
type Flusher struct {
	Sweeper Sweeper
	// Invalidate empties the caches of some clients, on all nodes. by is as in [Pipeline].
	Invalidate func(who wire.ClientSet, by uint64)
	// InOtherSites returns the names of the members of all other sites.
	InOtherSites func() []string
}

// The deletion of a redo record is tried recordTries times, with recordPause between them.
const (
	recordTries = 4
	recordPause = 100 * time.Millisecond
)

// errSwept: another member has finished the flush.
var errSwept = errors.New("the redo record is gone")

// flushSweep is one member's sweep.
type flushSweep struct {
	*Flusher
	p       *Pipeline
	asked   route.Quorum
	by      uint64 // the client
	record  *flushRecord
	key     *wire.Key // of the record; nil: it is not stored
	oneSite error     // command.ErrOneSite, once a deletion has missed the second site
	// writtenBy spares the keys that other sites have written since, while this one may have been down for days; 0: none.
	writtenBy hlc.Timestamp
}

func (p *Pipeline) newFlushSweep(c *dblock.Claim, r *flushRecord) *flushSweep {
	s := &flushSweep{Flusher: p.Flusher, asked: p.Quorum, by: p.By, record: r}
	s.p = &Pipeline{Cluster: p.Cluster, Env: p.Env, Proto: proto.RESP2, Quorum: p.Quorum, By: wire.ByFlush}
	if c != nil {
		s.key = new(flushRecordKey(*c))
	}
	return s
}

// FinishFlush is the [dblock.Finisher]. It reads and writes majorities at least: an owner that has missed the end of a flush
// still holds its redo record.
func (p *Pipeline) FinishFlush(ctx context.Context, c dblock.Claim) error {
	s := p.newFlushSweep(&c, nil)
	majority := ring.Majority(p.Env.Owners())
	s.p.R, s.p.W = majority, majority
	stored, err := s.p.AskAnyType(ctx, command.Request{DB: s.key.DB, Args: [][]byte{[]byte(command.FlushRecord), s.key.Key}})
	if err != nil || stored[0].IsNull() {
		return err
	}
	if s.record, err = decodeFlushRecord(stored[0].Bytes()); err != nil { // a client of another site has overwritten it, so no retry would help
		p.Env.Log.Error("an interrupted flush has left some keys: repeat it", "begun at", c.Node, "err", err)
		return nil
	}
	if len(s.InOtherSites()) > 0 {
		s.writtenBy = hlc.TimestampAt(s.record.committed + replica.ClockMargin.Milliseconds())
	}
	p.Env.Log.Info("finishing an interrupted flush", "begun at", c.Node)
	return s.run(ctx)
}

func (s *flushSweep) run(ctx context.Context) error {
	s.Invalidate(wire.TrackingClients, s.by) // once, instead of key by key
	defer s.Invalidate(wire.BroadcastClients, s.by)
	for _, scope := range s.record.scopes {
		if err := s.sweepScope(ctx, scope); err == errSwept {
			return s.oneSite
		} else if err != nil {
			return err
		}
	}
	if s.key == nil {
		return s.oneSite
	}
	return cmp.Or(s.deleteRecord(ctx), s.oneSite)
}

// deleteRecord outlasts the failure of the record's leader.
func (s *flushSweep) deleteRecord(ctx context.Context) error {
	s.p.TwoSites = false
	for try := 1; ; try++ {
		_, err := s.p.Ask(ctx, delRequest(*s.key))
		if err == nil || try == recordTries || wakeup.Sleep(ctx, recordPause) != nil {
			return err
		}
	}
}

func (s *flushSweep) sweepScope(ctx context.Context, scope FlushScope) error {
	return s.eachPage(ctx, scope, errSwept, func(cells []wire.KeyedCell) error {
		err := s.deletePage(ctx, cells)
		if errors.Is(err, command.ErrOneSite) { // that decides the reply, so the rest need not wait
			s.oneSite, s.p.TwoSites = command.ErrOneSite, false
		}
		return err
	})
}

// eachPage is [Sweeper.Sweep], but ends at once when handle fails with final.
func (s *flushSweep) eachPage(ctx context.Context, scope FlushScope, final error, handle func([]wire.KeyedCell) error) error {
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	err := s.Sweeper.Sweep(ctx, s.asked, scope.DBs, scope.Slots, func(cells []wire.KeyedCell) error {
		err := handle(cells)
		if err == final {
			stop(err)
		}
		return err
	})
	if context.Cause(ctx) == final {
		return final
	}
	return err
}

func (s *flushSweep) deletePage(ctx context.Context, cells []wire.KeyedCell) error {
	if cells = slices.DeleteFunc(slices.Clone(cells), s.spares); len(cells) == 0 {
		return nil
	}
	readBy, err := s.confirmPage(ctx)
	if err != nil {
		return err
	}
	var counted []wire.Key
	var drops, wipes []command.Request
	for _, kc := range cells {
		seen := kc.Cell.Context()
		wipes = append(wipes, command.WipeRequest(kc.Key, &seen, readBy))
		if !kc.Cell.HasCounterFields() {
			continue
		}
		suitsDel := s.p.Env.CheckKey(kc.Key.Key) == nil
		if suitsDel && s.key != nil && kc.Cell.Size() > s.p.Env.BytesPerStep() { // one transaction would hold all of it
			if err := s.deleteInSteps(ctx, kc.Key); err != nil {
				return err
			}
		}
		if suitsDel {
			counted = append(counted, kc.Key)
		}
		if !suitsDel || kc.Cell.CounterFields() != nil { // a fallback holds increments for an owner that is down
			token := []byte(command.Token(&seen, kc.Key))
			drops = append(drops, command.Request{DB: kc.Key.DB, Args: command.DropArgs(kc.Key.Key, token, kc.Cell)})
		}
	}
	if err := s.deleteCounted(ctx, counted); err != nil {
		return err
	}
	_, err = s.p.Ask(ctx, append(drops, wipes...)...)
	return err
}

// spares reports whether a key outlasts the sweep. The redo record of another site does, which needs it for its own sweep.
func (s *flushSweep) spares(kc wire.KeyedCell) bool {
	if s.writtenBy != 0 && kc.Cell.Context().Past.Latest() > s.writtenBy {
		return true
	}
	node, isRecord := command.FlushingNode(kc.Key.Key)
	return isRecord && slices.Contains(s.InOtherSites(), node) || !s.record.sweeps(kc.Key)
}

// confirmPage fences a sweep that another member has overtaken. Clients wait while the redo record exists, so if it still does, the
// page has no write from after the flush. readBy is a time before any such write, in Unix ms; 0: there is no record.
func (s *flushSweep) confirmPage(ctx context.Context) (readBy int64, _ error) {
	if s.key == nil {
		return 0, nil
	}
	readBy = s.p.Env.Now().UnixMilli()
	return readBy, s.checkRecord(ctx)
}

// checkRecord fails with errSwept if the redo record is gone. It asks the leader, as a read at R = 1 could miss the record or its deletion.
func (s *flushSweep) checkRecord(ctx context.Context) error {
	exists := command.Request{DB: s.key.DB, Args: [][]byte{[]byte("exists"), s.key.Key}}
	replies, err := s.p.ask(ctx, askOptions{where: atLeader}, []command.Request{exists})
	if err == nil && replies[0].Int() == 0 {
		return errSwept
	}
	return err
}

// askFenced is Ask for requests that would also delete later writes. They commit under the slot lock of the redo record, if that still exists.
func (s *flushSweep) askFenced(ctx context.Context, requests ...command.Request) (replies []command.Reply, err error) {
	if s.key == nil || len(requests) == 0 {
		return s.p.Ask(ctx, requests...)
	}
	err = s.p.Transact(ctx, txn.Options{Slots: []uint16{s.key.Slot}, FinishesFlush: true}, func(*txn.Txn) (err error) {
		if replies, err = s.p.Ask(ctx, requests...); err != nil {
			return err
		}
		return s.checkRecord(ctx)
	})
	return replies, err
}

// deleteCounted deletes hashes that have counter fields. The causal context of such a hash does
// not cover the increments of its fields, so DEL has to read them: with R = N if that many
// owners or fallbacks answer, else with the sweep's R.
func (s *flushSweep) deleteCounted(ctx context.Context, keys []wire.Key) error {
	r := s.p.R
	s.p.R = s.p.Env.Owners()
	err := s.deleteAnySize(ctx, keys)
	if s.p.R = r; err != nil {
		err = s.deleteAnySize(ctx, keys)
	}
	return err
}

// deleteAnySize deletes keys together or, if that is refused for its size, in halves.
func (s *flushSweep) deleteAnySize(ctx context.Context, keys []wire.Key) error {
	deletions := make([]command.Request, len(keys))
	for i, key := range keys {
		deletions[i] = delRequest(key)
	}
	switch _, err := s.askFenced(ctx, deletions...); {
	case !isTooLarge(err) || s.key == nil:
		return err
	case len(keys) == 1:
		return s.deleteInSteps(ctx, keys[0])
	}
	if err := s.deleteAnySize(ctx, keys[:len(keys)/2]); err != nil {
		return err
	}
	return s.deleteAnySize(ctx, keys[len(keys)/2:])
}

// deleteInSteps needs the fence only for its first step. The others go by the key's intent.
func (s *flushSweep) deleteInSteps(ctx context.Context, key wire.Key) error {
	replies, err := s.askFenced(ctx, command.TrimRequest(key, &version.Intent{Site: s.p.Env.SiteName(), Rest: delRequest(key).Args}))
	if err != nil {
		return err
	}
	_, first := command.ParseTrimmed(&replies[0])
	last, err := s.p.finishTrim(ctx, key, first)
	if err == nil && last.Count == command.FailedCount {
		return errEndedEarly
	}
	return err
}
