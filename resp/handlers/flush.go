package handlers

import (
	"cmp"
	"context"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/resp/dispatch"
	"github.com/dynaring/dynaring/resp/proto"
	"github.com/dynaring/dynaring/resp/topology"
	"github.com/dynaring/dynaring/ring"
)

func flushDB(c *dispatch.Caller, args [][]byte) any {
	return flushKeys(c, args, wire.OnlyDB(c.Session.DB))
}

// flushAll is FLUSHALL. Clients of the cluster view, who see only database 0, delete only that.
func flushAll(c *dispatch.Caller, args [][]byte) any {
	if c.Session.View == topology.ClusterView {
		return flushDB(c, args)
	}
	return flushKeys(c, args, wire.AllDBs)
}

// flushKeys deletes all keys of databases. It answers when that is done, even with ASYNC: by then
// no reader can see a value that had been acknowledged before.
func flushKeys(c *dispatch.Caller, args [][]byte, dbs wire.DBs) any {
	if len(args) > 2 || len(args) == 2 && !command.Is(args[1], "ASYNC") && !command.Is(args[1], "SYNC") {
		return command.ErrSyntax
	}
	if mine := c.LedSlots(); mine == nil || len(mine) > 0 {
		invalidateAll(c, wire.Readers) // so they are not told of each key
		c.Flushing = true
		err := deleteAll(c, dbs, mine)
		c.Flushing = false
		if invalidateAll(c, wire.Listeners); err != nil {
			return err
		}
	}
	return proto.OK
}

// deleteAll deletes all keys in some slots.
func deleteAll(c *dispatch.Caller, dbs wire.DBs, in []ring.Range) error {
	if _, err := c.AskIn(onEach("del", uncommittedKeys(c, dbs))...); err != nil {
		return err
	}
	ctx, stop := context.WithCancel(c.Context)
	defer stop()
	var undone error
	err := c.Server.Backend.Sweep(ctx, dbs, in, func(cells []wire.KeyedCell) error {
		err := deleteCells(c, cells)
		if undone = c.Keys.Undone; undone != nil { // the script has to begin again, and holds others up until then
			stop()
		}
		return err
	})
	return cmp.Or(undone, err)
}

// invalidateAll tells clients that cache keys, at all nodes, that all keys change.
func invalidateAll(c *dispatch.Caller, who wire.Audience) {
	if heard := c.Server.Feed.Report(&wire.ChangeBatch{All: who, By: c.Server.Tracker.WriterID(c.Session.Cache)}); heard != nil {
		<-heard
	}
}

// deleteCells deletes the keys of cells, with all versions that were found of them.
func deleteCells(c *dispatch.Caller, cells []wire.KeyedCell) error {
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
	if err := deleteCounted(c, counted); err != nil {
		return err
	}
	_, err := c.AskIn(append(kept, commands...)...)
	return err
}

// deleteCounted deletes hashes with numbers. The context of such a hash does not say what was added to its
// fields: DEL reads it, from all owners or those that stand in for them, if there are as many.
func deleteCounted(c *dispatch.Caller, commands []command.Request) error {
	p := c.Pipeline()
	p.R, _, _ = c.Server.Cluster.Quorum()
	_, err := p.Ask(c.Context, commands...)
	if err != nil {
		_, err = c.AskIn(commands...)
	}
	return err
}
