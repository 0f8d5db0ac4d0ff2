package coordinator

import (
	"context"
	"errors"
	"slices"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/coordinator/txn"
)

// This file makes a transaction with one strict key strict as a whole. What it writes to that key may depend on any of its reads, as on
// the IDs of the orders that it has served.

// errNotStrict aborts a transaction that has begun as an ordinary one, and meets a strict key.
var errNotStrict = errors.New("the transaction has to run again as a strict one")

// runTxn runs a transaction, unless it fails with needsLock. Work that is only joined does not become strict, because its other
// commands would share the refusal. Each of them then runs by itself.
func (p *Pipeline) runTxn(ctx context.Context, o txn.Options, body func(*txn.Txn) error) error {
	o.Strict = o.Strict || slices.ContainsFunc(o.Watch, func(w txn.Watched) bool { return p.Env.Strict.Has(w.Key) })
	err := p.runTxnOnce(ctx, o, body)
	if err == errNotStrict && o.CommitsAlone() {
		o.Strict = true
		return p.runTxnOnce(ctx, o, body)
	}
	return err
}

// checkStrict aborts the running transaction if it is an ordinary one, and some of its calls are on strict keys.
func (p *Pipeline) checkStrict(calls []command.Call) error {
	for i := 0; i < len(calls) && !p.inStrictTxn; i++ {
		if p.Env.Strict.Has(calls[i].Key.Key) {
			return p.txn.Abort(errNotStrict)
		}
	}
	return nil
}

// hasStrictKey reports whether the first command among some calls has a strict key, and may have ordinary neighbours.
func (p *Pipeline) hasStrictKey(calls []command.Call) bool {
	if !p.Env.Strict.Any() || p.quorum().Strict {
		return false
	}
	for i := 0; i == 0 || i < len(calls) && calls[i].Continues; i++ {
		if p.Env.Strict.Has(calls[i].Key.Key) {
			return true
		}
	}
	return false
}

// quorum returns the quorum of the calls that set none.
func (p *Pipeline) quorum() route.Quorum {
	q := p.Quorum
	q.Strict = q.Strict || p.inStrictTxn
	return q
}
