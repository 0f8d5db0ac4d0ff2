package coordinator

import (
	"cmp"
	"context"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/txn"
	"github.com/dynaring/dynaring/coordinator/waitq"
	"github.com/dynaring/dynaring/replica/budget"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/ring/peer"
)

// This file runs multi-key commands, such as RENAME and SUNIONSTORE.
//
// If a command's keys are in one slot, the slot's leader runs the whole command. Otherwise this node
// composes it of single-key commands: it reads the keys, computes the result, and writes the changes,
// all in one transaction. In the engine's fallback the same steps run without locks, and then their
// order is what keeps data from being lost.

// maxCreateRaces bounds how often a command starts again in the fallback, because another client has
// created a key that the command had found missing.
const maxCreateRaces = 100

const (
	errCreated      = command.Fault("ERR another client created the key at the same time, again and again: nothing was done")
	errLargeElement = command.Fault("ERR the element is larger than --whole-limit, and the lists are in different hash slots: nothing was done")
	errPartlyDone   = command.Fault("UNCERTAIN only a part of the command is known to be done: its keys are in several hash slots, and too few nodes answered")
)

// MultiKey runs a multi-key command. No calls may be planned.
func (p *Pipeline) MultiKey(ctx context.Context, cmd *command.Command, req command.Request) (command.Reply, error) {
	m := multiKey{p: p, ctx: ctx, cmd: cmd, Request: req}
	reply, err := m.run()
	if cmd.CopiesKey && p.txn == nil && budget.IsRefusal(cmp.Or(err, error(reply.Fault()))) && p.Env.Upgraded(peer.VersionSteps) {
		return m.copyInPages()
	}
	return reply, err
}

// MultiKeyIfSmall is MultiKey for a command that only reads, outside of a transaction. It fails with
// [command.ErrLargeCopy] rather than copy a large collection into memory.
func (p *Pipeline) MultiKeyIfSmall(ctx context.Context, cmd *command.Command, req command.Request) (command.Reply, error) {
	m := multiKey{p: p, ctx: ctx, cmd: cmd, Request: req, options: askOptions{smallCells: true}}
	return m.run()
}

// multiKey is one run of a multi-key command.
type multiKey struct {
	command.Request
	p       *Pipeline
	ctx     context.Context
	cmd     *command.Command
	options askOptions // of the single-key commands
	reread  bool       // the first copies were not enough, so keys were read at several moments
}

func (m *multiKey) run() (reply command.Reply, err error) {
	p, writes := m.p, !m.cmd.OnlyReads(m.Args)
	if writes && m.cmd.InOneSlot(m.Args) && !command.ReadsTwice(m.Args) {
		return m.runInOneSlot()
	}
	if !writes && p.txn == nil && m.cmd.Compose == command.OnCopies && !m.cmd.ReadsUndeclaredKeys(m.Args) {
		if keys := m.keys(); shareOneSlot(keys) {
			return m.readSnapshot(keys)
		}
	}
	if writesOneKey := m.cmd.Compose == command.PopFirst; !writes || writesOneKey || p.txn != nil {
		return m.compose()
	}
	err = p.Transact(m.ctx, txn.Options{AllowSplit: true}, func(*txn.Txn) (err error) {
		reply, err = m.compose()
		return err
	})
	return reply, err
}

func (m *multiKey) runInOneSlot() (reply command.Reply, err error) {
	p := m.p
	defer p.Reset()
	if _, err := p.Add(m.cmd, m.Request, p.Env.Now().UnixMilli()); err != nil {
		return reply, err
	}
	if err := p.RunAtomic(m.ctx); err != nil {
		return reply, err
	}
	c := command.Outcome(p.Calls)
	return c.Reply, c.Err
}

// compose runs the command as single-key commands, in the way that its row says.
func (m *multiKey) compose() (reply command.Reply, err error) {
	if t := m.p.txn; t != nil && !m.cmd.OnlyReads(m.Args) && !m.cmd.Blocks() {
		t.DeclareWrite()
	}
	env := m.p.Env
	for range maxCreateRaces {
		plan, err := env.PlanCrossSlot(m.cmd, m.Request, env.Now().UnixMilli()) // it checks the arguments
		if err != nil {
			return reply, err
		}
		switch m.cmd.Compose {
		case command.ReadStreams:
			return m.readStreams()
		case command.MoveMember:
			return m.moveMember()
		case command.MoveElement:
			return m.moveElement()
		case command.PopFirst:
			return m.popFirst(plan.Keys())
		case command.ReadOnlyVariant:
			if m.cmd.OnlyReads(m.Args) { // it needs one key
				return m.askOne(m.request(m.cmd.Name+"_ro", m.Args[1:]...))
			}
		}
		if reply, done, err := m.runOnCopies(plan); done || err != nil {
			return reply, err
		}
		if t := m.p.txn; t != nil {
			return reply, t.Abort(txn.ErrRetry)
		}
	}
	return reply, errCreated
}

// runOnCopies reads the keys, runs the command on the copies, and writes its changes. done is false
// if a key has appeared that the command had found missing: then nothing was written.
func (m *multiKey) runOnCopies(plan *command.CrossSlot) (reply command.Reply, done bool, err error) {
	copies, err := m.readCopies(m.ask, plan.Reads())
	if err != nil {
		return reply, false, err
	}
	reply, err = plan.Run(copies)
	for wanted := plan.Wanted(); err == nil && len(wanted) > 0; wanted = plan.Wanted() {
		m.reread = true
		if copies, err = m.readCopies(m.askAnyType, wanted); err == nil {
			reply, err = plan.RunAgain(copies)
		}
	}
	writes := plan.Writes()
	if err != nil || len(writes) == 0 {
		return reply, true, err
	}
	n := len(writes)
	if m.p.txn == nil {
		n = 1 // the destination first: the source must not be deleted unless that has succeeded
	}
	first, err := m.writeAll(writes[:n]...)
	if err != nil || first[0].IsNull() {
		return reply, false, err
	}
	if _, err = m.ask(writes[n:]...); err != nil {
		err = errPartlyDone
	}
	return reply, true, err
}

// readCopies reads with ask. Copies that do not fit into a reply make the transaction too large.
func (m *multiKey) readCopies(ask func(...command.Request) ([]command.Reply, error), reads []command.Request) ([]command.Reply, error) {
	copies, err := ask(reads...)
	if t := m.p.txn; err == txn.ErrLargeReply && t != nil {
		err = t.Abort(txn.ErrTooLarge)
	}
	return copies, err
}

// moveMember is SMOVE.
func (m *multiKey) moveMember() (reply command.Reply, err error) {
	src, dst, member := m.Args[1], m.Args[2], m.Args[3]
	found, err := m.askAnyType(m.request("scard", src), m.request("sismember", src, member), m.request("scard", dst))
	if moves, err := mayMove(found, err); !moves || found[1].Int() == 0 {
		return command.Bool(false), err
	}
	if m.p.txn == nil {
		return m.moveMemberUnlocked(src, dst, member)
	}
	_, err = m.writeAll(m.request("srem", src, member), m.request("sadd", dst, member))
	return command.Bool(true), err
}

// moveMemberUnlocked is SMOVE in the fallback. It adds first, so that the member is never lost. Of
// clients that move it to different sets, the one whose SREM succeeds wins; the others undo their add.
func (m *multiKey) moveMemberUnlocked(src, dst, member []byte) (reply command.Reply, err error) {
	// The add is a sibling of its own even if dst has the member, so that an undo removes no other add.
	empty := command.MemberToken(wire.Key{DB: m.DB, Key: dst}, member)
	added, err := m.ask(m.request("sismember", dst, member), m.request("dput", dst, []byte{}, []byte("CONTEXT"), []byte(empty), []byte("FIELD"), member))
	if err != nil {
		return reply, err
	}
	switch reply, err = m.askOne(m.request("srem", src, member)); {
	case err != nil:
	case reply.Int() == 0:
		_, err = m.ask(m.request("ddel", dst, []byte("CONTEXT"), added[1].Bytes(), []byte("FIELD"), member))
	case added[0].Int() == 1:
		_, err = m.ask(m.request("sadd", dst, member)) // resolves the two siblings
	}
	if err != nil {
		err = errPartlyDone
	}
	return reply, err
}

// mayMove reports whether there is an element to move. found begins with the size of the source and
// ends with that of the destination; null stands for a wrong type.
func mayMove(found []command.Reply, err error) (bool, error) {
	switch {
	case err != nil:
		return false, err
	case !found[0].IsNull() && found[0].Int() == 0:
		return false, nil // whatever type the destination has
	case found[0].IsNull() || found[len(found)-1].IsNull():
		return false, command.ErrWrongType
	}
	return true, nil
}

// moveElement is LMOVE and its relatives. It has no fallback: to pop first may lose the element, and
// to push first lets others pop it although the move fails.
func (m *multiKey) moveElement() (value command.Reply, err error) {
	src, dst, last := m.Args[1], m.Args[2], m.Args[len(m.Args)-1]
	from, to := command.EndsOf(m.Args)
	pop, push, index := "rpop", "rpush", "-1"
	if command.Is(from, "LEFT") {
		pop, index = "lpop", "0"
	}
	if command.Is(to, "LEFT") {
		push = "lpush"
	}
	found, err := m.askAnyType(m.request("llen", src), m.request("lindex", src, []byte(index)), m.request("llen", dst))
	if moves, err := mayMove(found, err); !moves {
		return value, err
	}
	if m.p.txn == nil {
		return value, errLargeElement
	}
	if turn, _ := waitq.ParseTurn(last); !m.cmd.Blocks() || turn == (waitq.Turn{}) {
		_, err = m.writeAll(m.request(pop, src), m.request(push, dst, found[1].Bytes()))
		return found[1], err
	}
	// The first elements may be reserved for clients that are ahead in the wait queue.
	if value, err = m.askOne(m.request("b"+pop, src, last)); len(value.List()) == 0 {
		return value, err // nothing, or held back
	}
	value = value.List()[0].List()[1]
	_, err = m.writeAll(m.request(push, dst, value.Bytes()))
	return value, err
}

// popFirst is LMPOP and ZMPOP: it tries one key after the other, until one has elements.
func (m *multiKey) popFirst(keys int) (command.Reply, error) {
	for _, key := range m.Args[2 : 2+keys] {
		reply, err := m.askOne(m.request(m.cmd.Name, append([][]byte{[]byte("1"), key}, m.Args[2+keys:]...)...))
		if err != nil || len(reply.List()) > 0 {
			return reply, err
		}
	}
	return command.NullArray(), nil
}

// readStreams is XREAD and XREADGROUP, each stream by itself.
func (m *multiKey) readStreams() (reply command.Reply, err error) {
	if m.p.txn != nil { // the transaction goes on after an error, and would commit the other streams' deliveries
		if _, err := m.ask(command.XReadGroupChecks(m.Request)...); err != nil {
			return reply, err
		}
	}
	replies, err := m.ask(command.SplitXRead(m.Request)...)
	if err != nil {
		return reply, err
	}
	var found []command.Reply
	for i := range replies {
		found = append(found, replies[i].StreamsOf()...)
	}
	if len(found) == 0 {
		return command.NullArray(), nil
	}
	return command.Keyed(found...), nil
}

func (m *multiKey) keys() (keys [][]byte) {
	for _, at := range m.cmd.KeyPositions(m.Args) {
		keys = append(keys, m.Args[at])
	}
	return keys
}

// request returns a command in the same database.
func (m *multiKey) request(name string, args ...[]byte) command.Request {
	return command.Request{DB: m.DB, Args: append([][]byte{[]byte(name)}, args...)}
}

func (m *multiKey) ask(commands ...command.Request) ([]command.Reply, error) {
	return m.p.ask(m.ctx, m.options, commands)
}

func (m *multiKey) askAnyType(commands ...command.Request) ([]command.Reply, error) {
	o := m.options
	o.anyType = true
	return m.p.ask(m.ctx, o, commands)
}

func (m *multiKey) askOne(req command.Request) (command.Reply, error) {
	replies, err := m.ask(req)
	if err != nil {
		return command.Reply{}, err
	}
	return replies[0], nil
}

// writeAll runs the writes of the command. If one fails it aborts the transaction, which would
// otherwise commit half of the command.
func (m *multiKey) writeAll(writes ...command.Request) ([]command.Reply, error) {
	replies, err := m.ask(writes...)
	if t := m.p.txn; err != nil && t != nil {
		err = t.Abort(err)
	}
	return replies, err
}
