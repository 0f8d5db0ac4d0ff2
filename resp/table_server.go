package resp

import "github.com/dynaring/dynaring/resp/proto"

// connectionCommands are the commands about the client's own connection and about others.
func connectionCommands() []*commandSpec {
	return []*commandSpec{
		{name: "ping", exec: ping},
		{name: "echo", exec: echo},
		{name: "hello", exec: hello},
		{name: "auth", exec: auth},
		{name: "select", exec: selectDB},
		{name: "quit", exec: quit},
		{name: "reset", exec: reset},
		{name: "client"},
		{name: "client|id", exec: clientID},
		{name: "client|getname", exec: clientGetName},
		{name: "client|setname", exec: clientSetName},
		{name: "client|setinfo", exec: clientSetInfo},
		{name: "client|info", exec: clientInfo, partly: "as CLIENT LIST"},
		{name: "client|list", exec: clientList, partly: "the connections of this node; argv-mem, multi-mem, rbs, rbp and obl are 0; lib-name and lib-ver of Redis 7.2 follow where a client has said them"},
		{name: "client|kill", exec: clientKill},
		{name: "client|reply", exec: clientReply},
		{name: "client|pause", exec: clientPause, partly: "pauses the clients of this node; what other nodes ask of it goes on"},
		{name: "client|unpause", exec: clientUnpause},
		{name: "client|unblock", exec: clientUnblock},
		{name: "client|no-evict", exec: clientNoEvict},
		{name: "client|no-touch", exec: clientNoTouch},
		{name: "client|tracking", exec: clientTracking, partly: "after reads at R = 1, and while nodes fail, a client may be told of a change again, also of its own in spite of NOLOOP"},
		{name: "client|trackinginfo", exec: clientTrackingInfo},
		{name: "client|getredir", exec: clientGetRedir},
		{name: "client|caching", exec: clientCaching},
		{name: "client|help", exec: says(clientHelp)},
		{name: "readonly", exec: says(proto.OK)},
		{name: "readwrite", exec: says(proto.OK)},
		{name: "asking", exec: says(proto.OK)},
	}
}

// serverCommands are the commands about the whole server, and about all keys.
func serverCommands() []*commandSpec {
	return []*commandSpec{
		{name: "command", exec: commandAll},
		{name: "command|count", exec: commandCount},
		{name: "command|docs", exec: commandDocs},
		{name: "command|getkeys", exec: commandGetKeys},
		{name: "command|getkeysandflags", exec: commandGetKeysAndFlags},
		{name: "command|help", exec: says(commandHelp)},
		{name: "command|info", exec: commandInfo},
		{name: "command|list", exec: commandList},
		{name: "memory"}, // memory|usage is a command on a key
		{name: "dbsize", exec: dbSize},
		{name: "flushall", exec: flushAll},
		{name: "flushdb", exec: flushDB},
		{name: "wait", exec: wait, partly: "answers at once how many nodes besides the first have acknowledged this connection's writes: min(W, members) - 1"},
		{name: "waitaof", exec: waitAOF},
		{name: "dquorum", exec: dquorum},
	}
}
