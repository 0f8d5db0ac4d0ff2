package command

import (
	"bytes"
	"slices"
	"strconv"

	"github.com/dynaring/dynaring/replica"
	"github.com/dynaring/dynaring/storage/version"
)

// CrossSlot runs a multi-key command whose keys are in several slots, or one that only reads.
// The handler runs on copies of the keys' cells, and its changes become requests to the keys'
// owners. The caller drives it:
//
//  1. Run the requests of Reads, and pass their replies to Run.
//  2. While Wanted returns requests, run them and pass their replies to RunAgain.
//  3. Run the requests of Writes.
type CrossSlot struct {
	*MultiKey
	call    Call
	now     int64 // Unix ms, from Run on
	changes []deferredWrite
	local   []*version.Cell // see NoteRead
}

// PlanCrossSlot parses a multi-key command for a cross-slot run.
func (env *Env) PlanCrossSlot(cmd *Command, req Request) (*CrossSlot, error) {
	c, err := env.planMultiKey(cmd, req)
	return &CrossSlot{MultiKey: c.multi, call: c}, err
}

// Reads returns the requests that copy the keys.
func (a *CrossSlot) Reads() (commands []Request) {
	for i, k := range a.keys {
		commands = append(commands, Request{k.DB, a.firstRead(i)})
	}
	return commands
}

// cellOf handles [Cell]: it answers the key's encoded cell, or null if there is no key.
func cellOf(tx *Tx, _ *Call) Reply {
	if !tx.Exists() {
		return Reply{}
	}
	cell := tx.cell
	if head, ok := cell.AsHead(); ok {
		cell = head.Whole()
	}
	if tx.access == nil { // a lane may go on to change its cell in place
		tx.copied = cell
	}
	return Bulk(cell.Bytes())
}

// NoteRead takes a call of Reads or Wanted that has run. If this node has run it, its cell need not be decoded again.
func (a *CrossSlot) NoteRead(c *Call) {
	if c.tx.copied != nil {
		a.local = append(a.local, c.tx.copied)
	}
}

// decodeCopy returns the cell in a reply. The replies come in the order of their calls.
func (a *CrossSlot) decodeCopy(encoded []byte) (cell *version.Cell, err error) {
	if len(a.local) > 0 && len(encoded) > 0 && &a.local[0].Bytes()[0] == &encoded[0] {
		cell, a.local = a.local[0], a.local[1:]
		return cell, nil
	}
	return version.DecodeCell(bytes.Clone(encoded))
}

// deferredWrite is the [CellAccess] to a copy of a key. It records a change instead of applying
// it.
type deferredWrite struct {
	a      *CrossSlot
	key    int
	change replica.Change
}

func (l *deferredWrite) Now() int64                { return l.a.txs[l.key].Now }
func (l *deferredWrite) Cell() *version.Cell       { return l.a.txs[l.key].cell }
func (l *deferredWrite) Number() int64             { return 0 }
func (l *deferredWrite) Written() *version.Version { return nil }

func (l *deferredWrite) Change(c replica.Change) error {
	l.change = c
	l.a.changes = append(l.a.changes, *l)
	return nil
}

// Run runs the handler at a Unix time in ms, given the replies to Reads.
func (a *CrossSlot) Run(read []Reply, now int64) (Reply, error) {
	a.now = now
	a.txs, a.copies, a.Lookups.found = make([]Tx, len(read)), make([]keyCopy, len(read)), nil
	source := a.sourceKey(a.call.Command)
	for i := range read {
		if i == source {
			continue
		}
		if err := a.setCopy(i, &read[i]); err != nil {
			return Reply{}, err
		}
		a.copies[i].size = a.txs[i].View().Len()
	}
	if source >= 0 {
		return a.txs[1-source].storeSelected(read[source].List())
	}
	return a.RunAgain(nil)
}

// RunAgain runs the handler again, given the replies to Wanted.
func (a *CrossSlot) RunAgain(found []Reply) (Reply, error) {
	found = a.Lookups.Resolve(found)
	for i, f := range a.fetches {
		set := a.setCopy
		if f.isSlice {
			set = a.setSlice
		}
		if err := set(f.key, &found[i]); err != nil {
			return Reply{}, err
		}
	}
	a.fetches = nil
	err := a.run(&a.call)
	return a.call.Reply, err
}

// Wanted returns the further reads that the handler needs. If there are any, the last run has
// neither a reply nor changes.
func (a *CrossSlot) Wanted() (commands []Request) {
	commands = a.Lookups.Requests()
	for _, f := range a.fetches {
		commands = append(commands, f.Request)
	}
	return commands
}

// Writes returns the requests that apply the handler's changes. If the first answers null, a key has
// appeared that the handler found missing, and the transaction must start over.
func (a *CrossSlot) Writes() (commands []Request) {
	for i, l := range a.changes {
		tx, to, event := &a.txs[l.key], a.keys[l.key], ""
		if a.call.Env.wantedEvents() != 0 {
			event = a.call.eventName(slices.Index(a.index, int32(l.key)))
		}
		var flags byte
		if i == 0 && tx.resolved && !tx.found {
			flags = changeIfMissing
		}
		if l.change.Kind == replica.Delete && !a.copies[l.key].complete { // a summary lacks the full causal context
			commands = append(commands, Request{to.DB, [][]byte{[]byte("del"), to.Key}})
			continue
		}
		kind, expiry, content := version.String, l.change.Expiry, [][]byte{l.change.Value}
		switch l.change.Kind {
		case replica.Put:
			if l.change.Siblings != nil {
				flags, content = flags|changeWithSiblings, [][]byte{l.change.Siblings.Append(nil)}
			}
		case replica.Edit: // always replaces the key: SMOVE and LMOVE do not run cross-slot
			kind, expiry, content = l.change.Edit.Kind, l.change.Edit.Expiry, elementsOf(l.change.Edit)
			if needsFieldArgs(l.change.Edit) {
				flags, content = flags|changeWithFieldArgs, fieldsOf(l.change.Edit)
			}
		case replica.Delete:
			seen := tx.cell.Context()
			kind, content = noKind, contextArgs([]byte(Token(&seen, to)), tx.cell)
		}
		commands = append(commands, Request{to.DB, append(changeArgs(to.Key, kind, flags, event, expiry), content...)})
	}
	return commands
}

// noKind is the kind with which [Change] deletes a key.
const noKind version.Kind = 0xff

// The flags of a [Change].
const (
	changeIfMissing     byte = 1 << iota // it answers null if the key exists
	changeWithFieldArgs                  // each field's value is followed by its [FieldArg]
	changeWithSiblings                   // the string is an encoded [version.Carried]
)

// changeArgs returns the first arguments of a [Change], which replaces a key by a value of a
// kind. The content follows them: a string, a collection's elements, or the causal context of a
// deletion, without which it deletes all. event is the keyspace event to publish.
func changeArgs(key []byte, kind version.Kind, flags byte, event string, expiry int64) [][]byte {
	how := append([]byte{byte(kind), flags}, event...)
	return [][]byte{[]byte(Change), key, how, strconv.AppendInt(nil, expiry, 10)}
}

func elementsOf(e *version.Edit) (args [][]byte) {
	if e.Push != nil {
		return e.Push.Values
	}
	for _, c := range e.Changes {
		args = append(args, c.Name, c.Value)
	}
	return args
}

func needsFieldArgs(e *version.Edit) bool {
	for i := range e.Changes {
		if e.Changes[i].Expiry != 0 || e.Changes[i].Siblings != nil {
			return true
		}
	}
	return false
}

func fieldsOf(e *version.Edit) (args [][]byte) {
	for _, c := range e.Changes {
		args = append(args, c.Name, c.Value, FieldArg(&c))
	}
	return args
}

// argsPerField returns how many arguments of a [Change] make one field.
func argsPerField(c *Call) int {
	if c.Args[2][1]&changeWithFieldArgs != 0 {
		return 3
	}
	return 2
}

func parseChange(c *Call) error {
	if len(c.Args[2]) < 2 {
		return ErrSyntax
	}
	switch k, n := version.Kind(c.Args[2][0]), len(c.Args)-4; {
	case k == noKind && n > 0:
		return c.parseContextAt(4)
	case k == noKind:
		return nil
	case k > version.LastKind, k == version.String && n != 1, k != version.String && k != version.List && n%argsPerField(c) != 0:
		return ErrSyntax
	}
	at, err := ParseInt(c.Args[3])
	c.Expiry = ExpiryAt(at)
	return err
}

func change(tx *Tx, c *Call) Reply {
	kind, content := version.Kind(c.Args[2][0]), c.Args[4:]
	e := Replacement(kind, c.Expiry.At(tx.Now))
	switch {
	case kind == noKind && c.Context == nil:
		tx.Delete()
		return OK()
	case kind == noKind:
		return tx.deleteSeen(c.Context, content[1:])
	case c.Args[2][1]&changeIfMissing != 0 && tx.Exists():
		return Reply{}
	case c.Args[2][1]&changeWithSiblings != 0 && kind == version.String:
		siblings, err := parseCarried(content[0])
		if err != nil {
			return tx.Fail(err)
		}
		tx.PutSiblings(siblings)
		return OK()
	case kind == version.String:
		tx.Put(content[0], c.Expiry.At(tx.Now))
		return OK()
	case kind == version.List:
		e.Push, content = &version.Push{Values: content}, nil
	}
	for field := range slices.Chunk(content, argsPerField(c)) {
		f := version.FieldChange{Name: field[0], Value: field[1]}
		if len(field) > 2 {
			if err := parseFieldArg(&f, field[2]); err != nil {
				return tx.Fail(err)
			}
		}
		e.Changes = append(e.Changes, f)
	}
	tx.Edit(e)
	return OK()
}

// eventOfChange returns the keyspace event of the client's command that a [Change] is part of.
func eventOfChange(c *Call, _ int) string { return string(c.Args[2][2:]) }
