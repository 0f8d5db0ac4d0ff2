package resp

import (
	"bytes"
	"fmt"
	"slices"
	"strings"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/resp/dispatch"
	"github.com/dynaring/dynaring/resp/proto"
	"github.com/dynaring/dynaring/resp/session"
	"github.com/dynaring/dynaring/resp/topology"
	"github.com/dynaring/dynaring/ring"
)

// This file is transactions. The commands that a client sends after MULTI are kept until
// EXEC, and then carried out together. If they are on keys of several slots, whole.go does that.
// What is here carries them out slot by slot (coordinator/together.go): on one slot, or where some nodes
// are too old for the other way.

const (
	// maxTransaction is how many bytes of commands a client may queue, and leastTransaction where the node has little memory.
	maxTransaction   = 512 << 20
	leastTransaction = 64 << 20
	// argumentCost is what an argument takes besides its bytes.
	argumentCost = 24
	// maxWatched is how many keys a client may watch.
	maxWatched = 1 << 16
)

// transaction is what a client has queued since MULTI.
type transaction struct {
	commands []dispatch.Invocation
	size     int  // bytes
	broken   bool // a command was refused, so EXEC will carry out none
}

// watched is a watched key, and its state when the client began to watch it.
type watched struct {
	db         uint8
	key, state []byte
}

const (
	errExecAbort = command.Fault("EXECABORT Transaction discarded because of previous errors.")
	errNoMulti   = command.Fault("ERR Command not allowed inside a transaction")
)

func multi(b *batch, _ [][]byte) any {
	if b.ss.multi != nil {
		return command.Fault("ERR MULTI calls can not be nested")
	}
	b.ss.multi = new(transaction)
	b.ss.Queued.Store(1)
	return proto.OK
}

// endMulti forgets the transaction and the watched keys.
func (ss *connState) endMulti() {
	ss.multi, ss.watched = nil, nil
	ss.Queued.Store(0)
}

// queue keeps a command until EXEC. If the command is refused, by the given error or by
// queue itself, EXEC will fail.
func (b *batch) queue(r *dispatch.Command, args [][]byte, refused error) error {
	t := b.ss.multi
	if refused == nil {
		most := max(leastTransaction, min(maxTransaction, b.s.Settings().TotalOutputLimit/2))
		refused = t.add(r, args, int(most))
	}
	if refused != nil {
		t.broken = true
		return refused
	}
	b.ss.Queued.Add(1)
	b.steps = append(b.steps, step{later: sayQueued})
	return nil
}

func sayQueued(b *batch) { b.buf = proto.AppendSimple(b.buf, "QUEUED") }

// add adds a command to the transaction.
func (t *transaction) add(r *dispatch.Command, args [][]byte, most int) error {
	if r.HasFlag("no_multi") || r.WhileSubscribed && r.Name != "ping" || r.Name == "monitor" {
		return errNoMulti
	}
	size := 0
	for _, a := range args {
		size += argumentCost + len(a)
	}
	if t.size += size; t.size > most {
		return command.Fault(fmt.Sprintf("ERR the transaction is larger than the limit of %d bytes: send fewer commands after one MULTI, or send them without MULTI", most))
	}
	if !t.broken { // else EXEC will fail, and needs no commands
		t.commands = append(t.commands, dispatch.Invocation{Command: r, Args: args})
	}
	return nil
}

// abort ends the transaction when EXEC itself is refused, and returns the error for the client.
func (b *batch) abort(refused error) error {
	b.ss.endMulti()
	return command.Fault("EXECABORT Transaction discarded because of: " + strings.TrimPrefix(refused.Error(), "ERR "))
}

func discard(b *batch, _ [][]byte) any {
	if b.ss.multi == nil {
		return command.Fault("ERR DISCARD without MULTI")
	}
	b.ss.endMulti()
	return proto.OK
}

func watch(b *batch, args [][]byte) any {
	if b.ss.multi != nil {
		return command.Fault("ERR WATCH inside MULTI is not allowed")
	}
	if len(b.ss.watched)+len(args)-1 > maxWatched {
		return command.Fault(fmt.Sprintf("ERR more than %d keys are watched: UNWATCH first", maxWatched))
	}
	keys := make([]watched, len(args)-1)
	for i, k := range args[1:] { // copied, as they would keep the memory of their whole batch
		keys[i] = watched{db: b.ss.DB, key: bytes.Clone(k)}
	}
	states, err := b.states(keys)
	if err != nil {
		return err
	}
	for i := range keys {
		keys[i].state = bytes.Clone(states[i].Bytes())
	}
	b.ss.watched = append(b.ss.watched, keys...)
	return proto.OK
}

func unwatch(b *batch, _ [][]byte) any {
	b.ss.watched = nil
	return proto.OK
}

func execMulti(b *batch, _ [][]byte) any {
	t, keys := b.ss.multi, b.ss.watched
	if t == nil {
		return command.Fault("ERR EXEC without MULTI")
	}
	b.ss.endMulti()
	switch {
	case t.broken:
		return errExecAbort
	case b.ss.View == topology.ClusterView && len(t.slots(false)) > 1:
		return command.ErrCrossSlot
	}
	if b.ss.Tracking {
		for i := range t.commands {
			b.TrackReads(t.commands[i].Command, t.commands[i].Args)
		}
	}
	// No part of the reply is sent early if it is muted, as that is done as a whole, or if messages or
	// lines of MONITOR could come between the parts.
	out, mute := b.out, b.ss.ReplyMode
	if mute != session.ReplyOn || b.ss.Subscribed || b.ss.Monitor || b.ss.Tracking {
		b.out, b.ss.ReplyMode = nil, session.ReplyOn
	}
	defer func() { b.out, b.ss.ReplyMode = out, mute }()
	slots := t.slots(false)
	for _, k := range keys {
		slots[ring.Slot(k.key)] = true
	}
	if (len(slots) > 1 || t.hasScripts() || t.readsTwice()) && !t.readsAll() {
		if reply, ok := b.transactWhole(t, keys, slots); ok {
			return reply
		}
	}
	inTurn, same, err := b.checkWatched(t, keys)
	switch {
	case err != nil:
		return err
	case !same:
		return proto.NullArray{}
	}
	b.transact(t, inTurn)
	return dispatch.NoReply{}
}

// checkWatched returns the watched keys that are to be checked in the turn of their slot, where
// nobody can change them any more. Where that does not cover all that the transaction does, it
// first reports whether all of them are the same until now.
func (b *batch) checkWatched(t *transaction, keys []watched) (inTurn []watched, same bool, err error) {
	if len(keys) == 0 {
		return nil, true, nil
	}
	turns := t.slots(true)
	for _, k := range keys {
		if turns[ring.Slot(k.key)] {
			inTurn = append(inTurn, k)
		}
	}
	if len(inTurn) == len(keys) && len(t.slots(false)) == 1 {
		return inTurn, true, nil
	}
	same, err = b.unchanged(keys)
	return inTurn, same, err
}

// slots returns the slots of all keys in the transaction's commands, or only of those that
// run together first.
func (t *transaction) slots(first bool) map[uint16]bool {
	all := map[uint16]bool{}
	for i := range t.commands {
		c := &t.commands[i]
		if first && needsOwnTurn(c.Command, c.Args) {
			break
		}
		for at := range c.Command.Keys(c.Args) {
			all[ring.Slot(c.Args[at])] = true
		}
	}
	return all
}

// hasScripts reports whether some commands run scripts, which may use any keys.
func (t *transaction) hasScripts() bool {
	return slices.ContainsFunc(t.commands, func(c dispatch.Invocation) bool { return c.Command.IsScript })
}

// readsTwice reports whether some commands change a key twice, which one turn of its slot does not allow.
func (t *transaction) readsTwice() bool {
	return slices.ContainsFunc(t.commands, func(c dispatch.Invocation) bool { return command.ReadsTwice(c.Args) })
}

// readsAll reports whether some commands are on all keys.
func (t *transaction) readsAll() bool {
	return slices.ContainsFunc(t.commands, func(c dispatch.Invocation) bool {
		return c.Command.OnKeys == nil && !c.Command.IsScript && needsOwnTurn(c.Command, c.Args)
	})
}

// needsOwnTurn reports whether a command of a transaction runs by itself, after those before it. It
// has to if it needs to see what they did to keys, but is not on the keys of one slot.
func needsOwnTurn(r *dispatch.Command, args [][]byte) bool {
	if r.OnKeys != nil {
		return r.OnKeys.IsMultiKey() && (!r.OnKeys.InOneSlot(args) || command.ReadsTwice(args))
	}
	return len(r.KeyRanges) > 0 || r.InCategory("@keyspace") || r.HasFlag("write")
}

// unchanged reports whether watched keys have not changed since the client began to watch
// them. It sees every write that was acknowledged before the call.
func (b *batch) unchanged(keys []watched) (bool, error) {
	now, err := b.states(keys)
	if err != nil {
		return false, err
	}
	for i := range keys {
		if !bytes.Equal(now[i].Bytes(), keys[i].state) {
			return false, nil
		}
	}
	return true, nil
}

// states returns the present states of keys.
func (b *batch) states(keys []watched) ([]command.Reply, error) {
	commands := make([]command.Request, len(keys))
	for i, k := range keys {
		commands[i] = command.Request{DB: k.db, Args: [][]byte{[]byte(command.Watch), k.key}}
	}
	return b.AskIn(commands...)
}

// transact carries out a transaction, and appends its reply.
func (b *batch) transact(t *transaction, keys []watched) {
	start, db := len(b.buf), b.ss.DB
	for i := range keys { // these calls come first in the turn of the slot
		words := command.Request{DB: keys[i].db, Args: [][]byte{[]byte(command.Unchanged), keys[i].key, keys[i].state}}
		if _, err := b.Keys.Add(b.s.env.Commands.Named(command.Unchanged), words, b.Now); err != nil {
			b.fail(err)
			return
		}
	}
	b.buf = proto.AppendArray(b.buf, len(t.commands))
	watching := len(keys) > 0
	for i := range t.commands {
		c := &t.commands[i]
		var selected any
		if c.Command.Name == "select" { // at once: the commands after it are planned for that database
			selected = selectDB(b, c.Args)
		}
		if b.hooked && !b.ss.Monitor {
			b.feedMonitors(c.Command, c.Args)
		}
		switch {
		case needsOwnTurn(c.Command, c.Args):
			if !b.together(watching, start) {
				b.ss.SelectDB(db)
				return
			}
			watching = false
			b.value(b.call(c.Command, c.Args))
		case c.Command.OnKeys != nil:
			b.plan(c.Command, c.Args)
		case selected != nil:
			b.steps = append(b.steps, step{row: c.Command, args: c.Args, later: func(b *batch) { b.value(selected) }})
		default:
			b.steps = append(b.steps, step{row: c.Command, args: c.Args, later: func(b *batch) { b.value(b.call(c.Command, c.Args)) }})
		}
	}
	if !b.together(watching, start) {
		b.ss.SelectDB(db)
	}
}

// together runs the planned calls as a transaction and answers their commands. watching says
// that the first call checks a watched key. Where that fails, nothing is carried out, the reply
// that began at start is replaced, and together returns false.
func (b *batch) together(watching bool, start int) bool {
	if len(b.Keys.Calls) == 0 && len(b.steps) == 0 {
		return true
	}
	defer b.Reset()
	// One SET is whole by itself. So it need not go to its key's leader, and does not fail with that.
	b.Keys.Together = len(b.Keys.Calls) != 1 || b.Keys.Calls[0].Class != command.Blind
	b.runCalls()
	b.Keys.Together = false
	err := b.Keys.Undone
	if err == nil && watching {
		err = b.Keys.Calls[0].Failed()
	}
	if err != nil {
		b.buf = b.buf[:start]
		if err == command.ErrChanged {
			b.buf = proto.AppendNullArray(b.buf, b.Proto)
		} else {
			b.fail(err)
		}
		return false
	}
	b.answerAll()
	return true
}
