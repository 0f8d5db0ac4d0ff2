package coordinator

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/forward"
	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/coordinator/txn"
	"github.com/dynaring/dynaring/replica/wire"
)

// This file is how a pipeline uses transactions over several slots (transact.go).

// Whole carries out do as a transaction over several slots: what the calls in it do, in as many runs as it likes, takes
// effect together when it returns, or not at all if it fails. do may be carried out several times.
func (p *Pipeline) Whole(ctx context.Context, terms Terms, do func() error) error {
	if !p.Env.Upgraded(command.VersionLists) {
		return ErrTooLarge
	}
	if p.trial != nil { // a part of another one
		p.Undone = do()
		return p.Undone
	}
	terms.retried = p.Env.Upgraded(versionCopying)
	for began := time.Now(); ; {
		t := p.Quorums.Begin(p.W, terms)
		err := p.prepare(ctx, t, do)
		if err == nil {
			err = t.Decide(ctx, p.BySlot)
		}
		if err == nil || err == ErrUnsure {
			return err
		}
		t.Drop()
		switch {
		case err == errDiverged:
			terms.Exact, began = true, time.Now()
		case err != ErrRetry:
			return err
		case time.Since(began) >= txn.MaxWait || ctx.Err() != nil:
			return route.ErrBusy
		}
		terms.Slots = t.Slots()
		time.Sleep(time.Millisecond)
	}
}

// prepare runs do in the transaction t. If do panics, the transaction is aborted, so that its
// locks are released.
func (p *Pipeline) prepare(ctx context.Context, t Trial, do func() error) error {
	p.trial, p.BySlot = t, false
	returned := false
	defer func() {
		if p.trial = nil; !returned {
			t.Drop()
		}
	}()
	for {
		err := do()
		again, failed := false, error(nil)
		if err == nil || err == errMispredicted {
			again, failed = t.Verify(ctx)
		}
		if !again {
			returned = true
			return cmp.Or(failed, err)
		}
	}
}

// StopPredicting has to be called before a transaction acts outside of the cluster on what it has read. If it fails,
// the transaction has to return the error.
func (p *Pipeline) StopPredicting() error {
	if s, ok := p.trial.(*speculation); ok {
		p.Undone = s.stop()
		return p.Undone
	}
	return nil
}

// IsTrial reports whether the calls are a part of a transaction that is not decided yet.
func (p *Pipeline) IsTrial() bool { return p.trial != nil }

// Written returns the keys in some slots that this transaction has written to, sorted; none if there is no transaction.
func (p *Pipeline) Written(dbs wire.DBs, first, last uint16) (keys []wire.Key) {
	for slot := first; p.trial != nil && slot <= last; slot++ {
		keys = append(keys, p.trial.Written(slot)...)
	}
	keys = slices.DeleteFunc(keys, func(k wire.Key) bool { return !dbs.Has(k.DB) })
	slices.SortFunc(keys, wire.CompareKeys)
	return slices.CompactFunc(keys, func(k, l wire.Key) bool { return wire.CompareKeys(k, l) == 0 })
}

// try has the calls tried out, as a part of a transaction.
func (p *Pipeline) try(ctx context.Context) {
	x, of := forward.Exec{Proto: p.Proto, R: p.R, W: p.W, By: p.By, Commands: make([]forward.Command, 0, len(p.Calls))}, make([]int, 0, len(p.Calls))
	x.Grows = slices.ContainsFunc(p.Calls, func(c command.Call) bool { return c.Grows() })
	x.Uses = make([]forward.Use, len(p.Calls))
	for i := range p.Calls {
		c := &p.Calls[i]
		x.Uses[i] = forward.Use{Key: c.Key, Blind: c.Class == command.Blind && c.Seen() == nil, Copies: copiesKey(c)}
		if c.More == 0 { // the last call of a command stands for all of them
			x.Commands = append(x.Commands, forward.Command{Slot: c.Key.Slot, DB: c.DB, Class: command.RMW, Args: c.Args, Together: true, Key: c.Key})
			of = append(of, i)
		}
	}
	err := p.trial.Try(ctx, &x)
	if err == nil && changed(&x) {
		err = command.ErrChanged
	}
	p.Undone = err
	for i := range p.Calls {
		p.Calls[i].Err = err
	}
	for n, i := range of {
		if c := &p.Calls[i]; err == nil {
			c.Reply, c.Err = command.Encoded(x.Commands[n].Reply), x.Commands[n].Err
		}
	}
}

// changed reports whether a key has changed that the client watches.
func changed(x *forward.Exec) bool {
	return slices.ContainsFunc(x.Commands, func(cmd forward.Command) bool {
		return string(cmd.Args[0]) == command.Unchanged && (len(cmd.Reply) == 0 || cmd.Reply[0] == '-')
	})
}

// inOneSlot reports whether all calls are on keys of one slot.
func (p *Pipeline) inOneSlot() bool {
	return !slices.ContainsFunc(p.Calls, func(c command.Call) bool { return c.Key.Slot != p.Calls[0].Key.Slot })
}

// runWhole carries out the calls as one transaction. It returns false, and has done nothing, where that cannot be: then
// each slot has a turn of its own.
func (p *Pipeline) runWhole(ctx context.Context) bool {
	err := p.Whole(ctx, Terms{}, func() error {
		p.try(ctx)
		for i := range p.Calls {
			if err := p.Calls[i].Err; err != nil {
				return err
			}
		}
		return nil
	})
	// A copy within one slot is a transaction only to spare other clients. If its leader cannot run it, another owner may.
	var refused *route.NoQuorumError
	if p.Undone = err; err == ErrTooLarge || errors.As(err, &refused) && p.inOneSlot() {
		p.Undone = nil
		for i := range p.Calls {
			p.Calls[i].Err = nil
		}
		return false
	}
	for i := range p.Calls {
		if err != nil {
			p.Calls[i].Err = err
		}
	}
	return true
}
