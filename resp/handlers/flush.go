package handlers

import (
	"strings"

	"github.com/dynaring/dynaring/coordinator"
	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/command/proto"
	"github.com/dynaring/dynaring/replica/wire"
	"github.com/dynaring/dynaring/resp/dispatch"
	"github.com/dynaring/dynaring/resp/topology"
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
// the client's next command would have to wait for that anyway.
func flushKeys(c *dispatch.Caller, args [][]byte, dbs wire.DBs) any {
	if len(args) > 2 || len(args) == 2 && !command.Is(args[1], "ASYNC") && !command.Is(args[1], "SYNC") {
		return command.ErrSyntax
	}
	mine := c.SlotsSince(0) // the client's table may be older than its connection
	if mine != nil && len(mine) == 0 {
		return proto.OK
	}
	if c.Keys.Txn() == nil || c.Keys.HoldsFlushLock() { // a transaction runs again once it has the lock
		c.Server.Log.Info("a client deletes all keys", "command", strings.ToUpper(string(args[0])), "db", c.Session.DB,
			"user", c.Session.User.Name(), "addr", c.Session.Addr)
	}
	if err := c.Pipeline().Flush(c.Context, coordinator.FlushScope{DBs: dbs, Slots: mine}); err != nil {
		return err
	}
	return proto.OK
}
