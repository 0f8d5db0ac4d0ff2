package coordinator

import (
	"context"
	"slices"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/replica/wire"
)

// This file is commands that treat several keys together, such as RENAME. They are a transaction: of one turn
// where their keys are in one slot (together.go), else over several slots (whole.go). Where some nodes are too
// old for that, they are several commands, which other clients may see half done.

// maxAgain is how often such a command begins again because another client has created a key
// that it did not find.
const maxAgain = 100

const (
	errCreated = command.Fault("ERR another client created the key at the same time, again and again: nothing was done")
	errPartly  = command.Fault("UNCERTAIN only a part of the command is known to be done: its keys are in several hash slots, and too few nodes answered")
)

// Several carries out a command on several keys together, by itself: no calls may be planned.
func (p *Pipeline) Several(ctx context.Context, cmd *command.Command, words command.Words) (command.Reply, error) {
	defer p.Reset()
	if cmd.Name == "xread" && p.trial == nil {
		return p.readStreams(ctx, cmd, words)
	}
	if !cmd.OnlyReads(words.Args) && cmd.InOneSlot(words.Args) && !command.ReadsTwice(words.Args) {
		if _, err := p.Add(cmd, words, p.World.Now().UnixMilli()); err != nil {
			return command.Reply{}, err
		}
		p.Together = true
		p.Run(ctx)
		p.Together = false
		c := command.Whole(p.Calls)
		return c.Reply, c.Err
	}
	if p.trial != nil {
		if _, err := p.Ask(ctx, command.ReadChecks(words)...); err != nil { // the transaction goes on, and would keep a part
			return command.Reply{}, err
		}
		return p.onSlots(ctx, cmd, words)
	}
	changesOne := cmd.Name == "lmpop" || cmd.Name == "zmpop"
	if !cmd.OnlyReads(words.Args) && !changesOne {
		var reply command.Reply
		err := p.Whole(ctx, Terms{}, func() (err error) {
			reply, err = p.onSlots(ctx, cmd, words)
			return err
		})
		if err != ErrNotWhole {
			return reply, err
		}
	}
	switch cmd.Name {
	case "georadius", "georadiusbymember":
		if cmd.OnlyReads(words.Args) {
			return p.readOnly(ctx, cmd, words)
		}
	case "smove":
		return p.moveMember(ctx, words)
	case "lmove", "rpoplpush", "blmove", "brpoplpush":
		return p.moveElement(ctx, cmd, words)
	case "lmpop", "zmpop":
		return p.popFirst(ctx, cmd, words)
	}
	for range maxAgain {
		reply, done, err := p.apart(ctx, cmd, words)
		if done || err != nil {
			return reply, err
		}
	}
	return command.Reply{}, errCreated
}

// readOnly carries out a command that needs one key, as it stores nothing, by its variant that never does.
func (p *Pipeline) readOnly(ctx context.Context, cmd *command.Command, words command.Words) (command.Reply, error) {
	name := cmd.Name + "_ro"
	words.Args = append([][]byte{[]byte(name)}, words.Args[1:]...)
	if _, err := p.Add(p.World.Commands.Named(name), words, p.World.Now().UnixMilli()); err != nil {
		return command.Reply{}, err
	}
	p.Run(ctx)
	return p.Calls[0].Reply, p.Calls[0].Err
}

// moveMember is SMOVE between sets in several slots. Of clients that move one member to different sets, only
// that one succeeds that removes it: the others take it back where they have added it.
func (p *Pipeline) moveMember(ctx context.Context, words command.Words) (reply command.Reply, err error) {
	src, dst, member := words.Args[1], words.Args[2], words.Args[3]
	answer := func(name string, args ...[]byte) command.Reply {
		var answers []command.Reply
		if err == nil {
			answers, err = p.Ask(ctx, command.Words{DB: words.DB, Args: append([][]byte{[]byte(name)}, args...)})
		}
		if err != nil {
			return command.Reply{}
		}
		return answers[0]
	}
	ask := func(name string, args ...[]byte) int64 {
		a := answer(name, args...)
		return a.Int()
	}
	if ask("scard", src) == 0 {
		return command.Bool(false), err // whatever the other key is
	}
	there := ask("sismember", dst, member) // fails if it is no set, even if nothing moves
	if ask("sismember", src, member) == 0 {
		return command.Bool(false), err
	}
	// A version of its own, even if the member is there: whoever takes another one back leaves it.
	nothing := command.MemberToken(wire.Key{DB: words.DB, Key: dst}, member)
	own := answer("dput", dst, []byte{}, []byte("CONTEXT"), []byte(nothing), []byte("FIELD"), member)
	if err != nil {
		return reply, err
	}
	moved := ask("srem", src, member)
	switch {
	case moved == 0:
		answer("ddel", dst, []byte("CONTEXT"), own.Bytes(), []byte("FIELD"), member)
	case there == 1:
		ask("sadd", dst, member) // both versions become one
	}
	if err != nil {
		err = errPartly
	}
	return command.Bool(moved == 1), err
}

// apart reads the keys, carries the command out on what they hold, and writes what it changes.
func (p *Pipeline) apart(ctx context.Context, cmd *command.Command, words command.Words) (reply command.Reply, done bool, err error) {
	a, err := p.World.Apart(cmd, words, p.World.Now().UnixMilli())
	if err != nil {
		return reply, false, err
	}
	read, err := p.Ask(ctx, a.Reads()...)
	if err != nil {
		return reply, false, err
	}
	reply, err = a.Run(read)
	for wanted := a.Wanted(); err == nil && len(wanted) > 0; wanted = a.Wanted() {
		if read, err = p.ask(ctx, true, wanted); err == nil {
			reply, err = a.RunAgain(read)
		}
	}
	if err != nil {
		return reply, false, err
	}
	writes := a.Writes()
	if len(writes) == 0 {
		return reply, true, nil
	}
	first, err := p.Ask(ctx, writes[0])
	if err != nil || first[0].IsNull() {
		return reply, false, err
	}
	if _, err = p.Ask(ctx, writes[1:]...); err != nil {
		return reply, false, errPartly
	}
	return reply, true, nil
}

// Ask runs commands on keys, and returns their replies. Those on different keys run at the
// same time, those on one key in order. If any fails, Ask returns only the first error; the
// others may have done their work all the same. No calls may be planned.
func (p *Pipeline) Ask(ctx context.Context, commands ...command.Words) ([]command.Reply, error) {
	return p.ask(ctx, false, commands)
}

// ask is Ask. If it looks, the reply for a key of another kind is null.
func (p *Pipeline) ask(ctx context.Context, looks bool, commands []command.Words) ([]command.Reply, error) {
	defer p.Reset()
	answers := make([]command.Reply, 0, len(commands))
	now := p.World.Now().UnixMilli()
	for some := range slices.Chunk(commands, MaxCalls) {
		p.Reset()
		for _, words := range some {
			cmd := p.World.Commands.Named(string(words.Args[0]))
			if cmd == nil { // a subcommand
				cmd = p.World.Commands.Find(words.Args)
			}
			if _, err := p.Add(cmd, words, now); err != nil {
				return nil, err
			}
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
