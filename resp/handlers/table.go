package handlers

import (
	"slices"

	"github.com/dynaring/dynaring/resp/dispatch"
	"github.com/dynaring/dynaring/resp/proto"
)

// Options configure the commands.
type Options struct {
	// OnDisk: an acknowledged write is on the disk of this node. AllOnDisk: it is on the disk of every
	// node that acknowledged it. WAITAOF reports both.
	OnDisk, AllOnDisk bool
}

// Commands returns the commands of this package, for one server.
func Commands(o Options) []dispatch.Command {
	return slices.Concat(connectionCommands(), serverCommands(o), keyspaceCommands(), slotCommands(), pubsubCommands())
}

// connectionCommands are the commands about the client's own connection and about others.
func connectionCommands() []dispatch.Command {
	return []dispatch.Command{
		{Name: "ping", Run: ping},
		{Name: "echo", Run: echo},
		{Name: "quit", Run: quit},
		{Name: "client"},
		{Name: "client|id", Run: clientID},
		{Name: "client|getname", Run: clientGetName},
		{Name: "client|setname", Run: clientSetName},
		{Name: "client|setinfo", Run: clientSetInfo},
		{Name: "client|info", Run: clientInfo, Partly: "as CLIENT LIST"},
		{Name: "client|list", Run: clientList, Partly: "the connections of this node; argv-mem, multi-mem, rbs, rbp and obl are 0; lib-name and lib-ver of Redis 7.2 follow where a client has said them"},
		{Name: "client|kill", Run: clientKill},
		{Name: "client|reply", Run: clientReply},
		{Name: "client|pause", Run: clientPause, Partly: "pauses the clients of this node; what other nodes ask of it goes on"},
		{Name: "client|unpause", Run: clientUnpause},
		{Name: "client|unblock", Run: clientUnblock},
		{Name: "client|no-evict", Run: clientNoEvict},
		{Name: "client|no-touch", Run: clientNoTouch},
		{Name: "client|tracking", Run: clientTracking, Partly: "after reads at R = 1, and while nodes fail, a client may be told of a change again, also of its own in spite of NOLOOP"},
		{Name: "client|trackinginfo", Run: clientTrackingInfo},
		{Name: "client|getredir", Run: clientGetRedir},
		{Name: "client|caching", Run: clientCaching},
		{Name: "client|help", Run: dispatch.Always(clientHelp)},
		{Name: "readonly", Run: dispatch.Always(proto.OK)},
		{Name: "readwrite", Run: dispatch.Always(proto.OK)},
		{Name: "asking", Run: dispatch.Always(proto.OK)},
	}
}

// serverCommands are the commands about the whole server, and about all keys.
func serverCommands(o Options) []dispatch.Command {
	return []dispatch.Command{
		{Name: "command", Run: commandAll},
		{Name: "command|count", Run: commandCount},
		{Name: "command|docs", Run: commandDocs},
		{Name: "command|getkeys", Run: commandGetKeys},
		{Name: "command|getkeysandflags", Run: commandGetKeysAndFlags},
		{Name: "command|help", Run: dispatch.Always(commandHelp)},
		{Name: "command|info", Run: commandInfo},
		{Name: "command|list", Run: commandList},
		{Name: "memory"}, // memory|usage is a command on a key
		{Name: "dbsize", Run: dbSize},
		{Name: "flushall", Run: flushAll},
		{Name: "flushdb", Run: flushDB},
		{Name: "wait", Run: wait, Partly: "answers at once how many nodes besides the first have acknowledged this connection's writes: min(W, members) - 1"},
		{Name: "waitaof", Run: o.waitAOF},
		{Name: "dquorum", Run: dquorum},
	}
}

// keyspaceCommands are the commands on all keys, and on databases.
func keyspaceCommands() []dispatch.Command {
	return []dispatch.Command{
		{Name: "scan", Run: newCursors().scan},
		{Name: "keys", Run: keys},
		{Name: "randomkey", Run: randomKey},
		{Name: "swapdb", Run: swapDB, Partly: "refused, unless both are the same database"},
		{Name: "object"},
		{Name: "object|help", Run: dispatch.Always(objectHelp)},
		{Name: "xgroup"},
		{Name: "xgroup|help", Run: dispatch.Always(groupHelp)},
		{Name: "xinfo"},
		{Name: "xinfo|help", Run: dispatch.Always(streamHelp)},
	}
}
