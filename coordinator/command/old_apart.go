package command

import (
	"bytes"
	"strconv"

	"github.com/dynaring/dynaring/coordinator/command/hyperloglog"
	"github.com/dynaring/dynaring/replica"
	"github.com/dynaring/dynaring/storage/version"
)

// This file is how nodes of the release before read and write the keys of a command on several slots. While there is one,
// all nodes do it so, and without a transaction. They know strings, hashes and sets.

const (
	oldFetch   = "dynaring.fetch"
	oldBecome  = "dynaring.become"
	oldPFRaise = "dynaring.pfraise"
)

var oldCommands = []Command{
	{Name: oldFetch, all: true, Internal: true, arity: 2, run: fetch},
	{Name: oldBecome, Internal: true, arity: -4, Class: RMW, grows: true, parse: parseChange, run: change},
	{Name: oldPFRaise, Internal: true, arity: -2, Class: RMW, grows: true, run: pfRaise},
}

// fetch answers null, or what GET shows, when it expires (Unix ms; 0: never), and the context of
// all that was seen. Of a collection it answers the whole cell, in place of the value, and one
// word more.
func fetch(tx *Tx, c *Call) Reply {
	k, ok := tx.Kind()
	if !ok {
		return Reply{}
	}
	seen := tx.cell.Context()
	if k != version.String {
		all := Bulk(tx.cell.Whole().Bytes())
		return Array(all, Int(tx.Expiry()), token(&seen, c), Int(1))
	}
	return Array(Bulk(tx.shown.Value), Int(tx.Expiry()), token(&seen, c))
}

// pfRaise merges the sketches that are its arguments into a key's.
func pfRaise(tx *Tx, c *Call) Reply {
	sketch, err := Sketch(tx.Get())
	all := []*hyperloglog.Sketch{sketch}
	for i := 2; err == nil && i < len(c.Args); i++ {
		sketch, err = Sketch(c.Args[i], true)
		all = append(all, sketch)
	}
	if err == nil {
		err = tx.merge(all)
	}
	if err != nil {
		return tx.Fail(err)
	}
	return OK()
}

// oldReads are the contexts that fetch has answered, by key.
type oldReads struct{ seen map[int][]byte }

func (w *Env) oldReads() *oldReads {
	if w.Upgraded(VersionLists) {
		return nil
	}
	return &oldReads{map[int][]byte{}}
}

// cell returns a cell that shows what fetch has answered of a key.
func (o *oldReads) cell(key int, answer []Reply, now int64) (*version.Cell, error) {
	if len(answer) < 3 {
		return nil, errLostKey
	}
	if o.seen[key] = answer[2].Bytes(); len(answer) > 3 {
		return version.DecodeCell(bytes.Clone(answer[0].Bytes()))
	}
	m := version.Mint{Actor: version.Actor{ID: 1}, Time: version.TimestampAt(now), Now: now}
	cell, _, _, err := (*version.Cell)(nil).Put(m, version.Write{Value: answer[0].Bytes(), Expiry: answer[1].Int()})
	return cell, err
}

// oldWords returns the command that makes a change. With nx, it answers null where a key exists.
func (a *CrossSlot) oldWords(l *later, nx bool) [][]byte {
	c, key, tx := &l.change, a.keys[l.key].Key, &a.txs[l.key]
	switch {
	case c.Kind == replica.Edit:
		return append(changeWords(oldBecome, key, c.Edit.Kind, nx, "", c.Edit.Expiry), elementsOf(c.Edit)...)
	case c.Kind == replica.Delete:
		return DropArgs(key, a.old.seen[l.key], tx.cell)
	case a.call.Name == "pfmerge" && tx.found: // elements that were added since stay
		return [][]byte{[]byte(oldPFRaise), key, c.Value}
	}
	words := [][]byte{[]byte("set"), key, c.Value}
	if c.Expiry != 0 {
		words = append(words, []byte("PXAT"), strconv.AppendInt(nil, c.Expiry, 10))
	}
	if nx {
		words = append(words, []byte("NX"))
	}
	return words
}
