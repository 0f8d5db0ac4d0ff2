package coordinator

import (
	"context"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/dblock"
)

// This file keeps a client's commands out of the databases that a flush has locked. The pipeline takes its share of a
// database when it first uses it. Its owner releases the share after the command, and before it waits for the client.

// needsLock aborts an attempt of a transaction that lacks the lock of some databases. It must not wait for that
// while it holds slot locks, which are those of all databases.
type needsLock struct {
	dbs       dblock.Set
	exclusive bool
}

func (needsLock) Error() string { return "the transaction has to wait for a database" }

// UseDB comes before anything that uses a database's keys without calls of this pipeline. It waits for a flush. In a
// transaction it fails instead, with a [txn.AbortError], and the transaction runs again.
func (p *Pipeline) UseDB(ctx context.Context, db uint8) error {
	if p.txn != nil {
		return p.useInTxn(db)
	}
	var dbs dblock.Set
	dbs.Add(db)
	return p.Share.Use(ctx, dbs)
}

func (p *Pipeline) useInTxn(db uint8) error {
	if p.flush != nil && p.flush.dbs.Has(db) || p.Share.TryUse(db) {
		return nil
	}
	var need needsLock
	need.dbs.Add(db)
	return p.txn.Abort(need)
}

// useAllInTxn is useInTxn for the databases of calls, and checkStrict for their keys.
func (p *Pipeline) useAllInTxn(calls []command.Call) error {
	err := p.checkStrict(calls)
	for i := 0; i < len(calls) && err == nil; i++ {
		err = p.useInTxn(calls[i].Key.DB)
	}
	return err
}

// plannedDBs returns the databases of the planned calls.
func (p *Pipeline) plannedDBs() (dbs dblock.Set) {
	for i := range p.Calls {
		dbs.Add(p.Calls[i].Key.DB)
	}
	return dbs
}

// usePlannedDBs reports whether the planned calls may run. If not, they have failed.
func (p *Pipeline) usePlannedDBs(ctx context.Context) bool {
	if p.Share.Table == nil || p.txn != nil { // a transaction has used them in Add
		return true
	}
	err := p.Share.Use(ctx, p.plannedDBs())
	for i := 0; err != nil && i < len(p.Calls); i++ {
		p.Calls[i].Err = err
	}
	return err == nil
}
