package resp

import "github.com/dynaring/dynaring/resp/proto"

// connectionCommands are the commands about the client's own connection and about others.
func connectionCommands() []*commandSpec {
	return []*commandSpec{
		{Name: "ping", Run: ping},
		{Name: "echo", Run: echo},
		{Name: "hello", Run: hello},
		{Name: "auth", Run: auth},
		{Name: "select", Run: selectDB},
		{Name: "quit", Run: quit},
		{Name: "reset", Run: reset},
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
		{Name: "client|help", Run: says(clientHelp)},
		{Name: "readonly", Run: says(proto.OK)},
		{Name: "readwrite", Run: says(proto.OK)},
		{Name: "asking", Run: says(proto.OK)},
	}
}

// serverCommands are the commands about the whole server, and about all keys.
func serverCommands() []*commandSpec {
	return []*commandSpec{
		{Name: "command", Run: commandAll},
		{Name: "command|count", Run: commandCount},
		{Name: "command|docs", Run: commandDocs},
		{Name: "command|getkeys", Run: commandGetKeys},
		{Name: "command|getkeysandflags", Run: commandGetKeysAndFlags},
		{Name: "command|help", Run: says(commandHelp)},
		{Name: "command|info", Run: commandInfo},
		{Name: "command|list", Run: commandList},
		{Name: "memory"}, // memory|usage is a command on a key
		{Name: "dbsize", Run: dbSize},
		{Name: "flushall", Run: flushAll},
		{Name: "flushdb", Run: flushDB},
		{Name: "wait", Run: wait, Partly: "answers at once how many nodes besides the first have acknowledged this connection's writes: min(W, members) - 1"},
		{Name: "waitaof", Run: waitAOF},
		{Name: "dquorum", Run: dquorum},
	}
}
