package coordinator

import (
	"context"
	"slices"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/waitq"
)

// This file is commands that treat several keys together, such as RENAME. They are a transaction: of one turn
// where their keys are in one slot (together.go), else over several slots (whole.go), in which they are made of commands on
// one key each. If they write too much for a transaction, the same commands run without one.

// maxAgain is how often such a command begins again because another client has created a key
// that it did not find.
const maxAgain = 100

const (
	errCreated      = command.Fault("ERR another client created the key at the same time, again and again: nothing was done")
	errLargeElement = command.Fault("ERR the element is larger than --whole-limit, and the lists are in different hash slots: nothing was done")
	errPartly       = command.Fault("UNCERTAIN only a part of the command is known to be done: its keys are in several hash slots, and too few nodes answered")
)

// Several carries out a command on several keys together, by itself: no calls may be planned.
func (p *Pipeline) Several(ctx context.Context, cmd *command.Command, words command.Request) (reply command.Reply, err error) {
	defer p.Reset()
	if !cmd.OnlyReads(words.Args) && cmd.InOneSlot(words.Args) && !command.ReadsTwice(words.Args) {
		if _, err := p.Add(cmd, words, p.Env.Now().UnixMilli()); err != nil {
			return command.Reply{}, err
		}
		p.Together = true
		p.Run(ctx)
		p.Together = false
		c := command.Outcome(p.Calls)
		return c.Reply, c.Err
	}
	a, err := p.Env.PlanCrossSlot(cmd, words, p.Env.Now().UnixMilli()) // it checks the words
	if err != nil {
		return reply, err
	}
	changesOne := cmd.Name == "lmpop" || cmd.Name == "zmpop"
	if p.trial == nil && !cmd.OnlyReads(words.Args) && !changesOne {
		err = p.Whole(ctx, Terms{}, func() (err error) {
			reply, err = p.Several(ctx, cmd, words)
			return err
		})
		if err != ErrTooLarge {
			return reply, err
		}
	}
	switch cmd.Name {
	case "xread", "xreadgroup":
		return p.readStreams(ctx, words)
	case "smove":
		return p.passMember(ctx, words)
	case "lmove", "rpoplpush", "blmove", "brpoplpush":
		return p.passElement(ctx, cmd, words)
	case "lmpop", "zmpop":
		return p.popFirst(ctx, cmd, words, a.Keys())
	case "georadius", "georadiusbymember":
		if cmd.OnlyReads(words.Args) { // it needs one key
			return p.askOne(ctx, on(words, cmd.Name+"_ro", words.Args[1:]...))
		}
	}
	for range maxAgain {
		if reply, done, err := p.across(ctx, a); done || err != nil {
			return reply, err
		}
		if p.trial != nil {
			p.Undone = ErrRetry
			return reply, ErrRetry
		}
		a, _ = p.Env.PlanCrossSlot(cmd, words, p.Env.Now().UnixMilli())
	}
	return reply, errCreated
}

// across reads the keys, carries the command out on what they hold, and writes what it changes.
func (p *Pipeline) across(ctx context.Context, a *command.CrossSlot) (reply command.Reply, done bool, err error) {
	read, err := p.readCopies(ctx, false, a.Reads())
	if err != nil {
		return reply, false, err
	}
	reply, err = a.Run(read)
	for wanted := a.Wanted(); err == nil && len(wanted) > 0; wanted = a.Wanted() {
		if read, err = p.readCopies(ctx, true, wanted); err == nil {
			reply, err = a.RunAgain(read)
		}
	}
	writes, n := a.Writes(), 1
	if err != nil || len(writes) == 0 {
		return reply, true, err
	}
	if p.trial != nil {
		n = len(writes)
	}
	first, err := p.askAll(ctx, writes[:n]...)
	if err != nil || first[0].IsNull() {
		return reply, false, err
	}
	if _, err = p.Ask(ctx, writes[n:]...); err != nil {
		err = errPartly
	}
	return reply, true, err
}

// readCopies is ask for the reads of such a command. If they are too large for a transaction, it has to run without one.
func (p *Pipeline) readCopies(ctx context.Context, looks bool, commands []command.Request) ([]command.Reply, error) {
	read, err := p.ask(ctx, looks, commands)
	if err == ErrLargeReply && p.trial != nil {
		err, p.Undone = ErrTooLarge, ErrTooLarge
	}
	return read, err
}

// on returns a command on a key of the same database.
func on(words command.Request, name string, args ...[]byte) command.Request {
	return command.Request{DB: words.DB, Args: append([][]byte{[]byte(name)}, args...)}
}

// passMember is SMOVE. It does not read all members.
func (p *Pipeline) passMember(ctx context.Context, words command.Request) (reply command.Reply, err error) {
	src, dst, member := words.Args[1], words.Args[2], words.Args[3]
	found, err := p.ask(ctx, true, []command.Request{on(words, "scard", src), on(words, "sismember", src, member), on(words, "scard", dst)})
	if moves, err := mayMove(found, err); !moves || found[1].Int() == 0 {
		return command.Bool(false), err
	}
	if p.trial == nil {
		return p.moveMember(ctx, words)
	}
	_, err = p.askAll(ctx, on(words, "srem", src, member), on(words, "sadd", dst, member))
	return command.Bool(true), err
}

// mayMove reports whether there is something to move, from the sizes of two collections, which are the first and the last that
// were found.
func mayMove(found []command.Reply, err error) (bool, error) {
	switch {
	case err != nil:
		return false, err
	case !found[0].IsNull() && found[0].Int() == 0:
		return false, nil // whatever the other key is
	case found[0].IsNull() || found[len(found)-1].IsNull():
		return false, command.ErrWrongType
	}
	return true, nil
}

// passElement is LMOVE and its like. There is no way without a transaction: to take first may lose the element, and to add
// first lets others get it although the move fails.
func (p *Pipeline) passElement(ctx context.Context, cmd *command.Command, words command.Request) (value command.Reply, err error) {
	src, dst, last := words.Args[1], words.Args[2], words.Args[len(words.Args)-1]
	from, to := command.EndsOf(words.Args)
	pop, push, index := "rpop", "rpush", "-1"
	if command.Is(from, "LEFT") {
		pop, index = "lpop", "0"
	}
	if command.Is(to, "LEFT") {
		push = "lpush"
	}
	found, err := p.ask(ctx, true, []command.Request{on(words, "llen", src), on(words, "lindex", src, []byte(index)), on(words, "llen", dst)})
	if moves, err := mayMove(found, err); !moves {
		return value, err
	}
	if p.trial == nil {
		return value, errLargeElement
	}
	if ticket, _ := waitq.ParseTicket(last); !cmd.Blocks() || ticket == (waitq.Ticket{}) {
		_, err = p.askAll(ctx, on(words, pop, src), on(words, push, dst, found[1].Bytes()))
		return found[1], err
	}
	// The first elements may be for clients that came earlier.
	if value, err = p.askOne(ctx, on(words, "b"+pop, src, last)); len(value.List()) == 0 {
		return command.Reply{}, err
	}
	value = value.List()[0].List()[1]
	_, err = p.askAll(ctx, on(words, push, dst, value.Bytes()))
	return value, err
}

// popFirst is LMPOP and ZMPOP: one key after the other, until one has elements.
func (p *Pipeline) popFirst(ctx context.Context, cmd *command.Command, words command.Request, keys int) (command.Reply, error) {
	for _, key := range words.Args[2 : 2+keys] {
		reply, err := p.askOne(ctx, on(words, cmd.Name, append([][]byte{[]byte("1"), key}, words.Args[2+keys:]...)...))
		if err != nil || len(reply.List()) > 0 {
			return reply, err
		}
	}
	return command.NullArray(), nil
}

// readStreams is XREAD and XREADGROUP, each key by itself.
func (p *Pipeline) readStreams(ctx context.Context, words command.Request) (reply command.Reply, err error) {
	if p.trial != nil { // it may go on after an error, and would keep a part
		if _, err := p.Ask(ctx, command.XReadGroupChecks(words)...); err != nil {
			return reply, err
		}
	}
	answers, err := p.Ask(ctx, command.SplitXRead(words)...)
	if err != nil {
		return reply, err
	}
	var found []command.Reply
	for i := range answers {
		found = append(found, answers[i].StreamsOf()...)
	}
	if len(found) == 0 {
		return command.NullArray(), nil
	}
	return command.Keyed(found...), nil
}

// askAll is Ask for the writes of one command. If one fails in a transaction, nothing of that takes effect: else it would
// keep the others.
func (p *Pipeline) askAll(ctx context.Context, commands ...command.Request) ([]command.Reply, error) {
	answers, err := p.Ask(ctx, commands...)
	if err != nil && p.trial != nil {
		p.Undone = err
	}
	return answers, err
}

// askOne is Ask for one command.
func (p *Pipeline) askOne(ctx context.Context, words command.Request) (command.Reply, error) {
	answers, err := p.Ask(ctx, words)
	if err != nil {
		return command.Reply{}, err
	}
	return answers[0], nil
}

// Ask runs commands on keys, and returns their replies. Those on different keys run at the
// same time, those on one key in order. If any fails, Ask returns only the first error; the
// others may have done their work all the same. No calls may be planned.
func (p *Pipeline) Ask(ctx context.Context, commands ...command.Request) ([]command.Reply, error) {
	return p.ask(ctx, false, commands)
}

// ask is Ask. If it looks, the reply for a key of another kind is null.
func (p *Pipeline) ask(ctx context.Context, looks bool, commands []command.Request) ([]command.Reply, error) {
	defer p.Reset()
	answers := make([]command.Reply, 0, len(commands))
	now := p.Env.Now().UnixMilli()
	for some := range slices.Chunk(commands, MaxCalls) {
		p.Reset()
		for _, words := range some {
			cmd := p.Env.Commands.Named(string(words.Args[0]))
			if cmd == nil { // a subcommand
				cmd = p.Env.Commands.Find(words.Args)
			}
			if _, err := p.Add(cmd, words, now); err != nil {
				return nil, err
			}
			p.Calls[len(p.Calls)-1].MayChunk = p.smallCopies && cmd.Name == command.Cell
		}
		p.Run(ctx)
		for i := range p.Calls {
			c := &p.Calls[i]
			a, err := c.Reply.Decoded()
			if failed := c.Failed(); failed != nil {
				a, err = command.Reply{}, failed
			}
			if err != nil && !(looks && err == command.ErrWrongType) {
				return nil, err
			}
			answers = append(answers, a)
		}
	}
	return answers, nil
}
