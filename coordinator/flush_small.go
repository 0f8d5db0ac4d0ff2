package coordinator

import (
	"context"
	"errors"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/dblock"
	"github.com/dynaring/dynaring/coordinator/txn"
	"github.com/dynaring/dynaring/replica/wire"
)

// This file flushes a database that is empty or small, as test suites do before each test. One transaction deletes all keys,
// so the flush needs no redo record, and no member has to store the lock.

// maxSmallFlush bounds the keys of that transaction, whose slot locks hold up all databases.
const maxSmallFlush = 1024

// errNeedsSweep: nothing was deleted.
var errNeedsSweep = errors.New("the flush needs a redo record and a sweep")

// flushSmall flushes a scope outside a transaction, or fails with errNeedsSweep.
func (p *Pipeline) flushSmall(ctx context.Context, scope FlushScope) error {
	if p.Flusher.Sweeper.CountLocal(scope.DBs, scope.Slots) > maxSmallFlush/2 { // the other nodes may hold as many again
		return errNeedsSweep
	}
	if err := p.Flusher.Sweeper.CheckSweep(p.R, scope.Slots); err != nil {
		return err
	}
	lock, err := p.Share.Lock(ctx, dblock.SetOf(scope.DBs))
	if err != nil {
		return err
	}
	defer lock.Release()
	s := p.newFlushSweep(nil, nil)
	wipes, err := s.listWipes(ctx, scope)
	if err != nil {
		return err
	}
	s.Invalidate(wire.TrackingClients, s.by) // first, or they would be told of each key too
	if err = s.commitWipes(ctx, wipes, lock); !txn.MayHaveCommitted(err) {
		return errNeedsSweep // which needs fewer slot locks and leaders
	}
	s.Invalidate(wire.BroadcastClients, s.by)
	return err
}

// listWipes returns the requests that delete all keys of a scope.
func (s *flushSweep) listWipes(ctx context.Context, scope FlushScope) (wipes []command.Request, _ error) {
	err := s.eachPage(ctx, scope, errNeedsSweep, func(cells []wire.KeyedCell) error {
		if len(wipes)+len(cells) > maxSmallFlush {
			return errNeedsSweep
		}
		for _, kc := range cells {
			if kc.Cell.HasCounterFields() || command.IsFlushRecord(kc.Key.Key) {
				return errNeedsSweep
			}
			wipes = append(wipes, command.WipeRequest(kc.Key, new(kc.Cell.Context()), s.p.Env.Now().UnixMilli()))
		}
		return nil
	})
	return wipes, err
}

// commitWipes commits only while the lock is certain to have kept all clients out. From then on, the slot locks do that.
func (s *flushSweep) commitWipes(ctx context.Context, wipes []command.Request, lock *dblock.Lock) error {
	if len(wipes) == 0 {
		return lock.CheckLease()
	}
	return s.p.Transact(ctx, txn.Options{Wait: txn.TryLock}, func(*txn.Txn) error {
		if _, err := s.p.Ask(ctx, wipes...); err != nil {
			return err
		}
		return lock.CheckLease()
	})
}
