package keycmd

import (
	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/command/spec"
	"github.com/dynaring/dynaring/resp/commands/datatype"
	"github.com/dynaring/dynaring/storage/version"
)

// This file has the commands that go through a collection page by page: the steps of a [command.PagedCopy],
// and of a DEL that has too many counters to cancel.

var pageCommands = []command.Command{
	{
		Spec: spec.Spec{Name: command.Page, Arity: 3}, Internal: true,
		Needs: pageProjection, NeedsBytes: command.NoBytes, Handler: page, IgnoresIntent: true,
	},
	{
		Spec: spec.Spec{Name: command.Store, Arity: -5}, Internal: true,
		Class: command.RMW, MayGrow: true, Needs: storeProjection, NeedsBytes: command.NoBytes,
		Parse: parseStore, Handler: store, IgnoresIntent: true,
	},
	{
		Spec: spec.Spec{Name: command.Drain, Arity: 3}, Internal: true,
		Class: command.RMW, Handler: del, StepHandler: drainStep, Event: command.EventNamed(""),
	},
}

func pageProjection(c *command.Call) version.Projection {
	return version.Projection{DryRun: func(v version.View) { readPage(v, c) }, IgnoresExpiry: true}
}

// page handles [command.Page], whose arguments are a key and a position. It answers the key's state and
// the next position, and then a name, a value and a [command.FieldArg] for each field.
func page(tx *command.Tx, c *command.Call) command.Reply {
	tx.ShowStaged()
	next, fields := readPage(tx.View(), c)
	list := append(make([]command.Reply, 0, 2+3*len(fields)), command.Bulk(tx.WatchState()), command.Bulk(next))
	for _, f := range fields {
		list = append(list, command.Bulk(f.Name), command.Bulk(f.Value), command.Bulk(command.FieldArg(&f)))
	}
	return command.Array(list...)
}

func readPage(v version.View, c *command.Call) (next []byte, fields []version.FieldChange) {
	fields, next = v.Page(c.Args[2], c.Env.BytesPerPage())
	if export := datatype.Of(v.Kind).ExportPage; export != nil {
		fields = export(fields, v)
	}
	return next, fields
}

func parseStore(c *command.Call) error {
	_, err := command.ParseStoreArgs(c.Args)
	return err
}

func storeProjection(c *command.Call) version.Projection {
	a, _ := command.ParseStoreArgs(c.Args) // validated by Parse
	return projectionOf(a.Kind, a.Fields)
}

func projectionOf(kind version.Kind, fields []version.FieldChange) version.Projection {
	p := version.Projection{Kind: kind, Head: len(fields) == 0}
	for _, f := range fields {
		p.Names = append(p.Names, f.Name)
	}
	return p
}

// hiddenExpiry has long passed, and hides a copy from SCAN and DBSIZE until it is complete.
const hiddenExpiry = 1 << 30

// store handles [command.Store], and answers the key's intent. The first page replaces the key.
func store(tx *command.Tx, c *command.Call) command.Reply {
	a, _ := command.ParseStoreArgs(c.Args)
	if own := tx.Cell().Intent(); command.IsStaging(&own) && tx.HasIntent(&a.Next) { // the page was sent twice
		return command.Bulk(own.Append(nil))
	}
	if !tx.HasIntent(&a.Was) {
		return tx.Fail(command.ErrChanged)
	}
	tx.NoEvent = true
	e := version.Edit{Kind: a.Kind, Changes: a.Fields, IgnoresExpiry: true, Intent: &a.Next}
	copied, _ := tx.Cell().View(0)
	switch {
	case a.Next.Count == 0 && len(a.Fields) == 0:
		tx.SetIntent(a.Next)
		return command.Bulk(a.Next.Append(nil))
	case a.Next.Count == 0:
		if e.Replace, e.Expires, copied = true, true, (version.View{}); !tx.Exists() {
			e.Expiry = hiddenExpiry
		}
	case copied.Kind != a.Kind || int64(copied.Len()) < a.Next.Count: // a page is lost with its disks, or flushed
		a.Next = command.RestartedCopy(a.Next)
		tx.SetIntent(a.Next)
		return command.Bulk(a.Next.Append(nil))
	}
	a.Next.Count = int64(importPage(&e, copied))
	tx.Edit(e)
	return command.Bulk(a.Next.Append(nil))
}

// importPage adapts the fields of an edit to the key that they are copied to. It returns how many fields the copy then has.
func importPage(e *version.Edit, copied version.View) (length int) {
	if adopt := datatype.Of(e.Kind).ImportPage; adopt != nil {
		adopt(e.Changes, copied)
	}
	length = copied.Len()
	for _, f := range e.Changes {
		if _, known := copied.Get(f.Name); !known {
			length++
		}
	}
	return length
}

// delStep leaves the work to [command.Drain].
func delStep(tx *command.Tx, c *command.Call, _ int) (existed command.Reply, rest [][]byte) {
	return command.Bool(tx.Exists()), [][]byte{[]byte(command.Drain), c.Key.Key, nil}
}

// drainStep removes the fields of one page. The arguments are a key and a position. The removal of a counter
// can leave a row, so each step has to go on behind the last.
func drainStep(tx *command.Tx, c *command.Call, _ int) (_ command.Reply, rest [][]byte) {
	if !tx.Cell().IsHead() || !tx.Cell().HasCounterFields() {
		tx.DeleteIfAny()
		return command.Int(0), nil
	}
	tx.Load(pageProjection(c))
	fields, next := tx.View().Page(c.Args[2], c.Env.BytesPerPage())
	for i := range fields {
		fields[i] = version.FieldChange{Name: fields[i].Name}
	}
	if len(fields) > 0 {
		tx.Edit(version.Edit{Kind: tx.View().Kind, Changes: fields})
	}
	if next != nil {
		rest = [][]byte{c.Args[0], c.Args[1], next}
	}
	return command.Int(0), rest
}
