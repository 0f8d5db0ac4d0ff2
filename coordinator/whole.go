package coordinator

import (
	"context"
	"slices"
	"time"

	"github.com/dynaring/dynaring/coordinator/command"
)

// This file is how a pipeline uses transactions over several slots (transact.go).

// Whole carries out do as a transaction over several slots: what the calls in it do, in as many runs as it likes, takes
// effect together when it returns, or not at all if it fails. do may be carried out several times.
func (p *Pipeline) Whole(ctx context.Context, terms Terms, do func() error) error {
	if known := p.World.Upgraded; known != nil && !known() {
		return ErrNotWhole
	}
	if p.trial != nil { // a part of another one
		p.Undone = do()
		return p.Undone
	}
	for began := time.Now(); ; {
		p.trial, p.BySlot = p.Quorums.Begin(p.W, terms), false
		err := do()
		if err == nil {
			err = p.trial.Decide(ctx, p.BySlot)
		}
		t := p.trial
		p.trial = nil
		if err == nil || err == ErrUnsure {
			return err
		}
		t.Drop()
		switch {
		case err != ErrAgain:
			return err
		case time.Since(began) >= maxWait || ctx.Err() != nil:
			return ErrBusy
		}
		terms.Slots = t.Slots()
		time.Sleep(time.Millisecond)
	}
}

// IsTrial reports whether the calls are a part of a transaction that is not decided yet.
func (p *Pipeline) IsTrial() bool { return p.trial != nil }

// try has the calls tried out, as a part of a transaction.
func (p *Pipeline) try(ctx context.Context) {
	x, of := Exec{Proto: p.Proto, R: p.R, W: p.W, By: p.By, Commands: make([]Command, 0, len(p.Calls))}, make([]int, 0, len(p.Calls))
	x.Grows = slices.ContainsFunc(p.Calls, func(c command.Call) bool { return c.Grows() })
	x.Uses = make([]Use, len(p.Calls))
	for i := range p.Calls {
		c := &p.Calls[i]
		if x.Uses[i] = (Use{c.Key, c.Class == Blind && c.Seen() == nil}); c.More == 0 { // the last call of a command stands for all of them
			x.Commands = append(x.Commands, Command{Slot: c.Key.Slot, DB: c.DB, Class: RMW, Args: c.Args, Together: true, Key: c.Key})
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
func changed(x *Exec) bool {
	return slices.ContainsFunc(x.Commands, func(cmd Command) bool {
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
	if p.Undone = err; err == ErrNotWhole {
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

// onSlots carries out a command on several keys together, whose keys are in several slots, as a part of a transaction.
// If it answers a command.Fault, it has done nothing, and the transaction may go on.
func (p *Pipeline) onSlots(ctx context.Context, cmd *command.Command, words command.Words) (reply command.Reply, err error) {
	if _, err := p.World.Apart(cmd, words, p.World.Now().UnixMilli()); err != nil {
		return reply, err
	}
	switch cmd.Name {
	case "xread", "xreadgroup":
		return p.readStreams(ctx, cmd, words)
	case "smove":
		return p.passMember(ctx, words)
	case "lmove", "rpoplpush", "blmove", "brpoplpush":
		return p.passElement(ctx, cmd, words)
	case "lmpop", "zmpop":
		return p.popFirst(ctx, cmd, words)
	case "georadius", "georadiusbymember":
		if cmd.OnlyReads(words.Args) {
			return p.readOnly(ctx, cmd, words)
		}
	}
	reply, done, err := p.apart(ctx, cmd, words)
	if err == nil && !done { // nobody else can have created a key
		err = ErrAgain
		p.Undone = err
	}
	return reply, err
}

// on returns a command on a key of the same database.
func on(words command.Words, name string, args ...[]byte) command.Words {
	return command.Words{DB: words.DB, Args: append([][]byte{[]byte(name)}, args...)}
}

// passMember is SMOVE.
func (p *Pipeline) passMember(ctx context.Context, words command.Words) (reply command.Reply, err error) {
	src, dst, member := words.Args[1], words.Args[2], words.Args[3]
	found, err := p.ask(ctx, true, []command.Words{on(words, "scard", src), on(words, "sismember", src, member), on(words, "scard", dst)})
	switch {
	case err != nil:
		return reply, err
	case found[0].IsNull():
		return reply, command.ErrWrongType
	case found[0].Int() == 0:
		return command.Bool(false), nil // whatever the other key is
	case found[2].IsNull():
		return reply, command.ErrWrongType
	case found[1].Int() == 0:
		return command.Bool(false), nil
	}
	_, err = p.Ask(ctx, on(words, "srem", src, member), on(words, "sadd", dst, member))
	return command.Bool(true), err
}

// passElement is LMOVE and its like.
func (p *Pipeline) passElement(ctx context.Context, cmd *command.Command, words command.Words) (reply command.Reply, err error) {
	src, dst := words.Args[1], words.Args[2]
	from, to := command.EndsOf(words.Args)
	first := on(words, command.End, src, from)
	if cmd.Waits() {
		first = on(words, command.Next, src, from, words.Args[len(words.Args)-1])
	}
	found, err := p.ask(ctx, true, []command.Words{on(words, "llen", src), first, on(words, "llen", dst)})
	switch {
	case err != nil:
		return reply, err
	case found[0].IsNull():
		return reply, command.ErrWrongType
	case found[1].IsNull():
		return reply, nil
	case found[2].IsNull():
		return reply, command.ErrWrongType
	}
	place, value, push := found[1].List()[0].Bytes(), found[1].List()[1], "rpush"
	if command.Is(to, "LEFT") {
		push = "lpush"
	}
	_, err = p.Ask(ctx, on(words, command.Pluck, src, place, from), on(words, push, dst, value.Bytes()))
	return value, err
}
