package coordinator

import (
	"cmp"
	"context"
	"slices"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/dblock"
	"github.com/dynaring/dynaring/coordinator/txn"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring"
)

// This file makes a flush part of a transaction (docs/design/flush.md). The transaction runs under an exclusive lock on the
// databases, and commits a redo record with its other writes. The sweep then deletes the keys, before the lock is released.

const errUnfinishedFlush = command.Fault("UNCERTAIN the flush has begun, but too few nodes answer: the cluster finishes it before it serves the database again")

// flush is the state of a transaction that flushes. It implements [txn.Flush].
type flush struct {
	p    *Pipeline
	dbs  dblock.Set   // that it may flush
	lock *dblock.Lock // of dbs

	// Of the current attempt.
	record flushRecord
}

// Flush deletes all keys of a scope, as a transaction or as a part of the running one.
func (p *Pipeline) Flush(ctx context.Context, scope FlushScope) error {
	if p.txn == nil {
		if err := p.flushSmall(ctx, scope); err != errNeedsSweep {
			return err
		}
	}
	return p.Transact(ctx, txn.Options{}, func(*txn.Txn) error {
		dbs := dblock.SetOf(scope.DBs)
		if p.flush == nil || p.flush.dbs.Union(dbs) != p.flush.dbs {
			if err := p.Flusher.Sweeper.CheckSweep(p.R, scope.Slots); err != nil {
				return err
			}
			return needsLock{dbs: dbs, exclusive: true}
		}
		return p.flush.add(scope)
	})
}

// HoldsFlushLock reports whether the running transaction has locked databases in order to flush them.
func (p *Pipeline) HoldsFlushLock() bool { return p.flush != nil }

// HasFlushed reports whether the running transaction has flushed a database. The stored keys then no longer count.
func (p *Pipeline) HasFlushed(db uint8) bool {
	return p.flush != nil && slices.ContainsFunc(p.flush.record.scopes, func(s FlushScope) bool { return s.DBs.Has(db) })
}

// transactFlush runs a transaction that has turned out to flush some databases.
func (p *Pipeline) transactFlush(ctx context.Context, o txn.Options, body func(*txn.Txn) error, dbs dblock.Set) error {
	lock, err := p.Share.Lock(ctx, dbs)
	if err != nil {
		return err
	}
	defer lock.Abandon()
	f := &flush{p: p, dbs: dbs, lock: lock}
	err = f.commit(ctx, o, body)
	p.Share.Release() // of the other databases
	switch {
	case len(f.record.scopes) == 0 || !txn.MayHaveCommitted(err):
		f.lock.Release()
		return err
	case err == txn.ErrUncertain: // recovery finds out
		return err
	}
	return cmp.Or(f.sweep(ctx, err == command.ErrOneSite), err)
}

func (f *flush) commit(ctx context.Context, o txn.Options, body func(*txn.Txn) error) error {
	f.p.flush = f
	defer func() { f.p.flush = nil }()
	o.Flush, o.MergeBytes, o.Ship = f, 0, nil
	return f.p.runTxn(ctx, o, func(t *txn.Txn) error {
		f.record = flushRecord{kept: map[keyDigest]bool{}}
		if err := body(t); err != nil || len(f.record.scopes) == 0 {
			return err
		}
		key := flushRecordKey(f.lock.Claim)
		f.record.keep(key)
		f.record.committed = f.p.Env.Now().UnixMilli()
		return f.exec([]command.Request{{DB: key.DB, Args: [][]byte{[]byte(command.FlushRecord), key.Key, f.record.encode()}}})
	})
}

// sweep deletes the keys after the commit. If it fails, the databases stay locked.
func (f *flush) sweep(ctx context.Context, isInOneSite bool) error {
	s := f.p.newFlushSweep(&f.lock.Claim, &f.record)
	s.p.TwoSites = s.p.TwoSites && !isInOneSite
	err := s.run(ctx)
	if err != nil && err != command.ErrOneSite {
		f.p.Env.Log.Warn("a flush is left to recovery", "err", err)
		return errUnfinishedFlush
	}
	f.lock.Release()
	return err
}

// add flushes a scope in the transaction. It deletes the transaction's earlier writes itself, because after a crash the
// sweep could come before them.
func (f *flush) add(scope FlushScope) error {
	if err := f.p.txn.Exec(nil); err != nil { // no later call may commit in one phase
		return err
	}
	written, err := f.p.txn.Written(scope.DBs, 0, ring.Slots-1)
	if err != nil {
		return err
	}
	f.record.scopes = append(f.record.scopes, scope)
	return f.takeOver(slices.DeleteFunc(written, func(k wire.Key) bool { return !scope.has(k) }))
}

// BeforeCalls implements [txn.Flush]. A key that the sweep has yet to delete must seem absent.
func (f *flush) BeforeCalls(calls []command.Call) error {
	var keys []wire.Key
	for i := range calls {
		if key := calls[i].Key; f.record.sweeps(key) {
			f.record.keep(key)
			keys = append(keys, key)
		}
	}
	return f.takeOver(keys)
}

// takeOver deletes keys in the transaction, in place of the sweep.
func (f *flush) takeOver(keys []wire.Key) error {
	deletions := make([]command.Request, len(keys))
	for i, key := range keys {
		f.record.keep(key)
		deletions[i] = delRequest(key)
	}
	return f.exec(deletions)
}

// exec runs the flush's own commands in the transaction, beside the calls that the pipeline has planned.
func (f *flush) exec(requests []command.Request) error {
	planned, by := f.p.Calls, f.p.By
	defer func() { f.p.Calls, f.p.By = planned, by }()
	f.p.Calls, f.p.By = nil, wire.ByFlush
	if _, err := f.p.Ask(context.Background(), requests...); err != nil { // the transaction has its own context
		return f.p.txn.Abort(err)
	}
	return nil
}

// BeforeCommit implements [txn.Flush]. The transaction holds the slot lock of the redo record by now. So a
// recovery either revokes the lock in time, or reads the record after the commit.
func (f *flush) BeforeCommit() error {
	if len(f.record.scopes) == 0 {
		return nil
	}
	return f.lock.Prepare()
}

func delRequest(k wire.Key) command.Request {
	return command.Request{DB: k.DB, Args: [][]byte{[]byte("del"), k.Key}}
}
