package handlers

import (
	"cmp"
	"context"
	"errors"
	"strings"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/command/proto"
	"github.com/dynaring/dynaring/coordinator/route"
	"github.com/dynaring/dynaring/coordinator/txn"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/resp/dispatch"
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

// flushKeys deletes all keys of some databases. It answers when that is done, even with ASYNC:
// from then on no reader sees a value that was acknowledged before the command.
func flushKeys(c *dispatch.Caller, args [][]byte, dbs wire.DBs) any {
	if len(args) > 2 || len(args) == 2 && !command.Is(args[1], "ASYNC") && !command.Is(args[1], "SYNC") {
		return command.ErrSyntax
	}
	if mine := c.SlotsSince(c.Session.ConnectedAt); mine == nil || len(mine) > 0 {
		c.Server.Log.Info("a client deletes all keys", "command", strings.ToUpper(string(args[0])), "db", c.Session.DB,
			"user", c.Session.User.Name(), "addr", c.Session.Addr)
		invalidateAll(c, wire.TrackingClients) // once, instead of key by key
		c.Flushing = true
		err := deleteAll(c, dbs, mine)
		c.Flushing = false
		if invalidateAll(c, wire.BroadcastClients); err != nil {
			return err
		}
	}
	return proto.OK
}

// deleteAll deletes all keys in ranges of slots; nil: in all slots.
func deleteAll(c *dispatch.Caller, dbs wire.DBs, in []ring.Range) error {
	written, err := uncommittedKeys(c, dbs, in)
	if err == nil {
		_, err = c.AskIn(onEach("del", written)...)
	}
	if err != nil {
		return err
	}
	ctx, stop := context.WithCancel(c.Context)
	defer stop()
	var aborted, inOneSite error
	defer func(was bool) { c.Session.TwoSites = was }(c.Session.TwoSites)
	err = c.Server.Backend.Sweep(ctx, c.Quorum(), dbs, in, func(cells []wire.KeyedCell) error {
		err := deleteCells(c, cells)
		if txn.IsAbort(err) { // the sweep would retry the page, while the script still holds its locks
			aborted = err
			stop()
		}
		if errors.Is(err, route.ErrOneSite) { // that decides the reply, so the rest need not wait
			inOneSite, c.Session.TwoSites = err, false
		}
		return err
	})
	return cmp.Or(aborted, err, inOneSite)
}

// invalidateAll invalidates all keys in the caches of clients, on all nodes.
func invalidateAll(c *dispatch.Caller, who wire.ClientSet) {
	if heard := c.Server.Feed.Report(&wire.ChangeBatch{All: who, By: c.Server.Tracker.WriterID(c.Session.Cache)}); heard != nil {
		<-heard
	}
}

// deleteCells deletes the keys of cells, with all versions that the sweep has found.
func deleteCells(c *dispatch.Caller, cells []wire.KeyedCell) error {
	var counted, kept []command.Request
	commands := make([]command.Request, len(cells))
	for i := range cells {
		key, seen := cells[i].Key, cells[i].Cell.Context()
		token := []byte(command.Token(&seen, key))
		commands[i] = command.Request{DB: key.DB, Args: [][]byte{[]byte(command.Wipe), key.Key, token}}
		if cells[i].Cell.HasCounterFields() {
			counted = append(counted, command.Request{DB: key.DB, Args: [][]byte{[]byte("del"), key.Key}})
			if cells[i].Cell.CounterFields() != nil { // a stand-in holds increments for an owner that is down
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

// deleteCounted deletes hashes that have counter fields. The causal context of such a hash does
// not cover the increments of its fields, so DEL has to read them: with R = N if that many
// owners or stand-ins answer, else with the session's R.
func deleteCounted(c *dispatch.Caller, commands []command.Request) error {
	p := c.Pipeline()
	p.R, _, _ = c.Server.Cluster.Quorum()
	_, err := p.Ask(c.Context, commands...)
	if err != nil {
		_, err = c.AskIn(commands...)
	}
	return err
}
