package resp

import (
	"bytes"
	"maps"
	"slices"

	"github.com/dynaring/dynaring/coordinator"
	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/resp/dispatch"
	"github.com/dynaring/dynaring/resp/proto"
	"github.com/dynaring/dynaring/resp/script"
)

// This file is transactions whose keys are in several slots. Their commands are tried out, perhaps several times, until
// all of them can take effect together. Only then the commands are carried out that are not on keys, such as PUBLISH.

// transactWhole carries out a transaction. slots are those of all its keys, and of those that are watched. If it returns
// false, it has done nothing, as some nodes are too old for it.
func (b *batch) transactWhole(t *transaction, keys []watched, slots map[uint16]bool) (reply any, ok bool) {
	db := b.ss.DB
	var steps []step // with the replies of commands on keys
	b.Pipeline()
	terms := coordinator.Terms{Slots: slices.Collect(maps.Keys(slots))}
	if t.hasScripts() {
		terms.Holds = script.Holding(&b.Caller, false)
	}
	err := b.Keys.Whole(b.Context, terms, func() (err error) {
		b.ss.SelectDB(db)
		b.Reset()
		b.after = nil
		steps, err = b.tryAll(t, keys)
		return err
	})
	if err != nil {
		b.Reset()
		b.ss.SelectDB(db)
		b.after = nil
	}
	switch err {
	case nil:
	case coordinator.ErrTooLarge:
		return nil, false
	case command.ErrChanged:
		return proto.NullArray{}, true
	default:
		return err, true
	}
	b.buf = proto.AppendArray(b.buf, len(steps))
	for i := range steps {
		if b.hooked && !b.ss.Monitor {
			b.feedMonitors(steps[i].row, steps[i].args)
		}
	}
	b.steps = steps
	b.answerAll()
	b.runAfter()
	return dispatch.NoReply{}, true
}

// tryAll has all commands tried out, and returns them as steps that are still to be answered.
func (b *batch) tryAll(t *transaction, keys []watched) (steps []step, err error) {
	for i := range keys {
		words := command.Request{DB: keys[i].db, Args: [][]byte{[]byte(command.Unchanged), keys[i].key, keys[i].state}}
		if _, err := b.Keys.Add(b.s.env.Commands.Named(command.Unchanged), words, b.Now); err != nil {
			return nil, err
		}
	}
	for i := range t.commands {
		c := &t.commands[i]
		switch {
		case c.Command.Name == "select": // at once: the commands after it are planned for that database
			selected := selectDB(b, c.Args)
			b.steps = append(b.steps, step{row: c.Command, args: c.Args, later: func(b *batch) { b.value(selected) }})
		case c.Command.OnKeys == nil && !c.Command.IsScript && c.Command.Name != "migrate":
			b.steps = append(b.steps, step{row: c.Command, args: c.Args, later: func(b *batch) { b.value(b.call(c.Command, c.Args)) }})
		case needsOwnTurn(c.Command, c.Args):
			if steps, err = b.tried(steps); err != nil {
				return nil, err
			}
			start := len(b.buf)
			reply := b.call(c.Command, c.Args)
			if b.Keys.Undone != nil { // it runs again
				b.buf = b.buf[:start]
				return nil, b.Keys.Undone
			}
			b.value(reply)
			steps = append(steps, b.cut(start, c.Command, c.Args))
		default:
			b.plan(c.Command, c.Args)
		}
	}
	return b.tried(steps)
}

// tried has the planned calls tried out, and appends their commands to steps, with their replies.
func (b *batch) tried(steps []step) ([]step, error) {
	defer b.Reset()
	if b.runCalls(); b.Keys.Undone != nil {
		return nil, b.Keys.Undone
	}
	steps = slices.Grow(steps, len(b.steps))
	for _, st := range b.steps {
		if st.later == nil {
			start := len(b.buf)
			b.answer(&st)
			st = b.cut(start, st.row, st.args)
		}
		steps = append(steps, st)
	}
	return steps, nil
}

// cut takes back the reply that begins at start, and returns a step that gives it later.
func (b *batch) cut(start int, r *dispatch.Command, args [][]byte) step {
	return step{row: r, args: args, said: b.takeBack(start)}
}

// replyTo returns the reply to a command that has been tried.
func (b *batch) replyTo(st *step) []byte {
	if st.said != nil {
		return st.said
	}
	start := len(b.buf)
	b.answer(st)
	return b.takeBack(start)
}

// takeBack takes the replies that begin at start out of the buffer, and returns them.
func (b *batch) takeBack(start int) []byte {
	said := bytes.Clone(b.buf[start:])
	b.buf = b.buf[:start]
	return said
}
