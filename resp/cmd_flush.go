package resp

import (
	"cmp"
	"context"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/resp/proto"
	"github.com/dynaring/dynaring/ring"
)

func flushDB(b *batch, args [][]byte) any { return b.flushKeys(args, wire.OnlyDB(b.ss.DB)) }

// flushAll is FLUSHALL. Clients of the cluster view, who see only database 0, delete only that.
func flushAll(b *batch, args [][]byte) any {
	if b.ss.View == ClusterView {
		return flushDB(b, args)
	}
	return b.flushKeys(args, wire.AllDBs)
}

// flushKeys deletes all keys of databases. It answers when that is done, even with ASYNC: by then
// no reader can see a value that had been acknowledged before.
func (b *batch) flushKeys(args [][]byte, dbs wire.DBs) any {
	if len(args) > 2 || len(args) == 2 && !is(args[1], "ASYNC") && !is(args[1], "SYNC") {
		return errSyntax
	}
	if mine := b.LedSlots(); mine == nil || len(mine) > 0 {
		b.allChange(wire.Readers) // so they are not told of each key
		b.wipes = true
		err := b.sweep(dbs, mine)
		b.wipes = false
		if b.allChange(wire.Listeners); err != nil {
			return err
		}
	}
	return proto.OK
}

// sweep deletes all keys in some slots.
func (b *batch) sweep(dbs wire.DBs, in []ring.Range) error {
	if _, err := b.AskIn(onEach("del", b.written(dbs))...); err != nil {
		return err
	}
	ctx, stop := context.WithCancel(b.Context)
	defer stop()
	var undone error
	err := b.s.opts.Backend.Sweep(ctx, dbs, in, func(cells []wire.KeyedCell) error {
		err := b.wipe(cells)
		if undone = b.work.Undone; undone != nil { // the script has to begin again, and holds others up until then
			stop()
		}
		return err
	})
	return cmp.Or(undone, err)
}

// allChange tells clients that cache keys, at all nodes, that all keys change.
func (b *batch) allChange(who wire.Audience) {
	if heard := b.s.opts.News.Report(&wire.ChangeBatch{All: who, By: b.s.by(b.ss.client)}); heard != nil {
		<-heard
	}
}

// wipe deletes the keys of cells, with all versions that were found of them.
func (b *batch) wipe(cells []wire.KeyedCell) error {
	var counted, kept []command.Request
	commands := make([]command.Request, len(cells))
	for i := range cells {
		key, seen := cells[i].Key, cells[i].Cell.Context()
		token := []byte(command.Token(&seen, key))
		commands[i] = command.Request{DB: key.DB, Args: [][]byte{[]byte(command.Wipe), key.Key, token}}
		if cells[i].Cell.HasNumbers() {
			counted = append(counted, command.Request{DB: key.DB, Args: [][]byte{[]byte("del"), key.Key}})
			if cells[i].Cell.Numbers() != nil { // a node keeps them for an owner that is away
				kept = append(kept, command.Request{DB: key.DB, Args: command.DropArgs(key.Key, token, cells[i].Cell)})
			}
		}
	}
	if err := b.deleteCounted(counted); err != nil {
		return err
	}
	_, err := b.AskIn(append(kept, commands...)...)
	return err
}

// deleteCounted deletes hashes with numbers. The context of such a hash does not say what was added to its
// fields: DEL reads it, from all owners or those that stand in for them, if there are as many.
func (b *batch) deleteCounted(commands []command.Request) error {
	b.quorums()
	b.work.R, _, _ = b.s.opts.Cluster.Quorum()
	_, err := b.work.Ask(b.Context, commands...)
	if err != nil {
		_, err = b.AskIn(commands...)
	}
	return err
}
