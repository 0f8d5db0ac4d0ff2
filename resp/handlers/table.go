package handlers

import (
	"slices"

	"github.com/dynaring/dynaring/coordinator/command/proto"
	"github.com/dynaring/dynaring/coordinator/command/spec"
	"github.com/dynaring/dynaring/resp/dispatch"
)

// Options configure the commands.
type Options struct {
	// OnDisk: an acknowledged write is on the disk of this node. AllOnDisk: it is on the disk of every
	// node that acknowledged it. WAITAOF reports both.
	OnDisk, AllOnDisk bool
}

// Commands returns the commands of this package, for one server.
func Commands(o Options) []dispatch.Command {
	all := slices.Concat(connectionCommands(), serverCommands(o), keyspaceCommands(), slotCommands(), pubsubCommands())
	for i, c := range all {
		if c.Group == "cluster" && c.Run != nil {
			all[i].Run = onlyInCluster(c.Run)
		}
	}
	return all
}

// connectionCommands are the commands that inspect or control client connections.
func connectionCommands() []dispatch.Command {
	return []dispatch.Command{
		{
			Spec: spec.Spec{
				Name: "ping", Group: "connection", Since: "1.0.0", Arity: -1, Flags: "fast",
				Tips:    "request_policy:all_shards response_policy:all_succeeded",
				Syntax:  "[message]",
				Summary: "Check that the node answers", Cost: spec.Local,
			},
			Run: ping, WhileSubscribed: true, Immediate: true,
		},
		{
			Spec: spec.Spec{
				Name: "echo", Group: "connection", Since: "1.0.0", Arity: 2, Flags: "loading stale fast",
				Syntax:  "message",
				Summary: "Send a message back", Cost: spec.Local,
			},
			Run: echo, Immediate: true,
		},
		{
			Spec: spec.Spec{
				Name: "quit", Group: "connection", Since: "1.0.0", Arity: -1,
				Flags:   "noscript loading stale fast no_auth allow_busy",
				Summary: "Hang up after the reply", Cost: spec.Local,
			},
			Run: quit, WhileSubscribed: true, NeverQueued: true,
		},
		{
			Spec: spec.Spec{
				Name: "client", Group: "connection", Since: "2.4.0", Arity: -2, HasSubcommands: true,
				Summary: "Inspect and control connections",
			},
		},
		{
			Spec: spec.Spec{
				Name: "client|id", Group: "connection", Since: "5.0.0", Arity: 2, Flags: "noscript loading stale",
				Summary: "Show this connection's number", Cost: spec.Local,
			},
			Run: clientID,
		},
		{
			Spec: spec.Spec{
				Name: "client|getname", Group: "connection", Since: "2.6.9", Arity: 2, Flags: "noscript loading stale",
				Summary: "Show this connection's name", Cost: spec.Local,
			},
			Run: clientGetName,
		},
		{
			Spec: spec.Spec{
				Name: "client|setname", Group: "connection", Since: "2.6.9", Arity: 3, Flags: "noscript loading stale",
				Syntax:  "connection-name",
				Summary: "Name this connection", Cost: spec.Local,
			},
			Run: clientSetName,
		},
		{
			Spec: spec.Spec{
				Name: "client|setinfo", Group: "connection", Since: "7.2.0", Arity: 4, Flags: "noscript loading stale",
				Tips:    "request_policy:all_nodes response_policy:all_succeeded",
				Syntax:  "attr=(LIB-NAME libname | LIB-VER libver)",
				Summary: "Record the client library's name or version", Cost: spec.Local,
			},
			Run: clientSetInfo,
		},
		{
			Spec: spec.Spec{
				Name: "client|info", Group: "connection", Since: "6.2.0", Arity: 2, Flags: "noscript loading stale",
				Tips:    "nondeterministic_output",
				Summary: "Describe this connection", Cost: spec.Local,
				Differs: "as CLIENT LIST",
			},
			Run: clientInfo,
		},
		{
			Spec: spec.Spec{
				Name: "client|list", Group: "connection", Since: "2.4.0", Arity: -2,
				Flags:   "admin noscript loading stale",
				Tips:    "nondeterministic_output",
				Syntax:  "[TYPE (NORMAL | MASTER | REPLICA | PUBSUB)]@5.0.0 [ID id=(client-id:int...)]@6.2.0",
				Summary: "Describe all connections", Cost: spec.Local,
				Differs: "of this node; argv-mem, multi-mem, rbs, rbp and obl are 0",
			},
			Run: clientList,
		},
		{
			Spec: spec.Spec{
				Name: "client|kill", Group: "connection", Since: "2.4.0", Arity: -3,
				Flags: "admin noscript loading stale",
				Syntax: "filter=(ip:port:string@-2.8.12 | new-format=([ID client-id:int]@2.8.12 | " +
					"[TYPE normal_master_slave_pubsub=(NORMAL | MASTER@3.2.0 | SLAVE | REPLICA@5.0.0 | " +
					"PUBSUB)]@2.8.12 | [USER username] | [ADDR ip:port:string] | " +
					"[LADDR ip:port:string]@6.2.0 | [SKIPME yes/no] | [MAXAGE maxage:int]@7.4.0)...)",
				Summary: "Disconnect clients that fit a filter", Cost: spec.AllNodes,
				Differs: "on all nodes, but by ID on this one; an error if a node does not confirm",
			},
			Run: clientKill,
		},
		{
			Spec: spec.Spec{
				Name: "client|reply", Group: "connection", Since: "3.2.0", Arity: 3, Flags: "noscript loading stale",
				Syntax:  "(ON | OFF | SKIP)",
				Summary: "Turn replies off or on, or skip one", Cost: spec.Local,
			},
			Run: clientReply,
		},
		{
			Spec: spec.Spec{
				Name: "client|pause", Group: "connection", Since: "2.9.50", Arity: -3,
				Flags:   "admin noscript loading stale",
				Syntax:  "timeout:int mode=[WRITE | ALL]@6.2.0",
				Summary: "Hold back commands, or only writes, for a while", Cost: spec.AllNodes,
				Differs: "on all nodes, or an error; it never holds back a login, CLIENT PAUSE or UNPAUSE",
			},
			Run: clientPause,
		},
		{
			Spec: spec.Spec{
				Name: "client|unpause", Group: "connection", Since: "6.2.0", Arity: 2,
				Flags:   "admin noscript loading stale",
				Summary: "End a pause early", Cost: spec.AllNodes,
				Differs: "on all nodes; an error if a node does not confirm",
			},
			Run: clientUnpause,
		},
		{
			Spec: spec.Spec{
				Name: "client|unblock", Group: "connection", Since: "5.0.0", Arity: -3,
				Flags:   "admin noscript loading stale",
				Syntax:  "client-id:int [TIMEOUT | ERROR]",
				Summary: "Wake a blocked client without data", Cost: spec.Local,
			},
			Run: clientUnblock,
		},
		{
			Spec: spec.Spec{
				Name: "client|no-evict", Group: "connection", Since: "7.0.0", Arity: 3,
				Flags:   "admin noscript loading stale",
				Syntax:  "enabled=(ON | OFF)",
				Summary: "Exempt this connection from client eviction", Cost: spec.Local,
			},
			Run: clientNoEvict,
		},
		{
			Spec: spec.Spec{
				Name: "client|no-touch", Group: "connection", Since: "7.2.0", Arity: 3, Flags: "noscript loading stale",
				Syntax:  "enabled=(ON | OFF)",
				Summary: "Keep this connection from counting as use of keys", Cost: spec.Local,
			},
			Run: clientNoTouch,
		},
		{
			Spec: spec.Spec{
				Name: "client|tracking", Group: "connection", Since: "6.0.0", Arity: -3,
				Flags:   "noscript loading stale",
				Syntax:  "status=(ON | OFF) [REDIRECT client-id:int] [PREFIX prefix]... [BCAST] [OPTIN] [OPTOUT] [NOLOOP]",
				Summary: "Turn cache invalidation messages on or off", Cost: spec.Local,
				Differs: "at R = 1 or during failures an invalidation may repeat, or ignore NOLOOP",
			},
			Run: clientTracking,
		},
		{
			Spec: spec.Spec{
				Name: "client|trackinginfo", Group: "connection", Since: "6.2.0", Arity: 2,
				Flags:   "noscript loading stale",
				Summary: "Show this connection's tracking settings", Cost: spec.Local,
			},
			Run: clientTrackingInfo,
		},
		{
			Spec: spec.Spec{
				Name: "client|getredir", Group: "connection", Since: "6.0.0", Arity: 2, Flags: "noscript loading stale",
				Summary: "Show who receives this connection's invalidations", Cost: spec.Local,
			},
			Run: clientGetRedir,
		},
		{
			Spec: spec.Spec{
				Name: "client|caching", Group: "connection", Since: "6.0.0", Arity: 3, Flags: "noscript loading stale",
				Syntax:  "mode=(YES | NO)",
				Summary: "Opt the next command in or out of tracking", Cost: spec.Local,
			},
			Run: clientCaching,
		},
		{
			Spec: spec.Spec{
				Name: "client|help", Group: "connection", Since: "5.0.0", Arity: 2, Flags: "loading stale",
				Summary: "List the subcommands", Cost: spec.Local,
			},
			Run: dispatch.Help,
		},
		{
			Spec: spec.Spec{
				Name: "readonly", Group: "cluster", Since: "3.0.0", Arity: 1,
				Flags: "loading stale fast", ACL: "connection",
				Summary: "Read at any owner without a redirection", Cost: spec.Local,
				Differs: "a replica port serves reads either way",
			},
			Run: setReadOnly(true),
		},
		{
			Spec: spec.Spec{
				Name: "readwrite", Group: "cluster", Since: "3.0.0", Arity: 1,
				Flags: "loading stale fast", ACL: "connection",
				Summary: "Undo READONLY", Cost: spec.Local,
				Differs: "a replica port serves reads either way",
			},
			Run: setReadOnly(false),
		},
		{
			Spec: spec.Spec{
				Name: "asking", Group: "cluster", Since: "3.0.0", Arity: 1, Flags: "fast", ACL: "connection",
				Summary: "Accepted for cluster clients", Cost: spec.Local,
				Differs: "no effect",
			},
			Run: dispatch.Always(proto.OK),
		},
	}
}

// serverCommands are COMMAND, and the commands on the server as a whole.
func serverCommands(o Options) []dispatch.Command {
	return []dispatch.Command{
		{
			Spec: spec.Spec{
				Name: "command", Group: "server", Since: "2.8.13", Arity: -1,
				Flags: "loading stale", ACL: "connection", HasSubcommands: true,
				Tips:    "nondeterministic_output_order",
				Summary: "Describe every command", Cost: spec.Local,
			},
			Run: commandAll,
		},
		{
			Spec: spec.Spec{
				Name: "command|count", Group: "server", Since: "2.8.13", Arity: 2,
				Flags: "loading stale", ACL: "connection",
				Summary: "Count the commands", Cost: spec.Local,
			},
			Run: commandCount,
		},
		{
			Spec: spec.Spec{
				Name: "command|docs", Group: "server", Since: "7.0.0", Arity: -2,
				Flags: "loading stale", ACL: "connection",
				Tips:    "nondeterministic_output_order",
				Syntax:  "[command-name...]",
				Summary: "Show summaries and argument grammars", Cost: spec.Local,
			},
			Run: commandDocs,
		},
		{
			Spec: spec.Spec{
				Name: "command|getkeys", Group: "server", Since: "2.8.13", Arity: -4,
				Flags: "loading stale", ACL: "connection",
				Summary: "Pick the keys out of a command line", Cost: spec.Local,
			},
			Run: commandGetKeys,
		},
		{
			Spec: spec.Spec{
				Name: "command|getkeysandflags", Group: "server", Since: "7.0.0", Arity: -4,
				Flags: "loading stale", ACL: "connection",
				Summary: "GETKEYS, with the access to each key", Cost: spec.Local,
			},
			Run: commandGetKeysAndFlags,
		},
		{
			Spec: spec.Spec{
				Name: "command|help", Group: "server", Since: "5.0.0", Arity: 2,
				Flags: "loading stale", ACL: "connection",
				Summary: "List the subcommands", Cost: spec.Local,
			},
			Run: dispatch.Help,
		},
		{
			Spec: spec.Spec{
				Name: "command|info", Group: "server", Since: "2.8.13", Arity: -2,
				Flags: "loading stale", ACL: "connection",
				Tips:    "nondeterministic_output_order",
				Syntax:  "[command-name...]",
				Summary: "Show arity, flags and key positions", Cost: spec.Local,
			},
			Run: commandInfo,
		},
		{
			Spec: spec.Spec{
				Name: "command|list", Group: "server", Since: "7.0.0", Arity: -2,
				Flags: "loading stale", ACL: "connection",
				Tips:    "nondeterministic_output_order",
				Syntax:  "[FILTERBY filterby=(MODULE module-name | ACLCAT category | PATTERN pattern:pattern)]",
				Summary: "Name the commands, maybe filtered", Cost: spec.Local,
			},
			Run: commandList,
		},
		// Its subcommands are in packages admin and keycmd.
		{
			Spec: spec.Spec{
				Name: "memory", Group: "server", Since: "4.0.0", Arity: -2, HasSubcommands: true,
				Summary: "Inspect memory use",
			},
		},
		{
			Spec: spec.Spec{
				Name: "dbsize", Group: "server", Since: "1.0.0", Arity: 1, Flags: "readonly fast", ACL: "keyspace",
				Tips:    "request_policy:all_shards response_policy:agg_sum",
				Summary: "Count the live keys of the database", Cost: spec.AllNodes,
			},
			Run: dbSize,
		},
		{
			Spec: spec.Spec{
				Name: "flushall", Group: "server", Since: "1.0.0", Arity: -1, Flags: "write", ACL: "keyspace dangerous",
				Tips:    "request_policy:all_shards response_policy:all_succeeded",
				Syntax:  "async=[ASYNC@4.0.0 | SYNC@6.2.0]",
				Summary: "Delete every key of every database", Cost: spec.AllKeys,
				Differs: "ASYNC has no effect",
			},
			Run: flushAll,
		},
		{
			Spec: spec.Spec{
				Name: "flushdb", Group: "server", Since: "1.0.0", Arity: -1, Flags: "write", ACL: "keyspace dangerous",
				Tips:    "request_policy:all_shards response_policy:all_succeeded",
				Syntax:  "async=[ASYNC@4.0.0 | SYNC@6.2.0]",
				Summary: "Delete every key of this database", Cost: spec.AllKeys,
				Differs: "ASYNC has no effect",
			},
			Run: flushDB,
		},
		{
			Spec: spec.Spec{
				Name: "wait", Group: "generic", Since: "3.0.0", Arity: 3, ACL: "connection",
				Tips:    "request_policy:all_shards response_policy:agg_min",
				Syntax:  "numreplicas:int timeout:int",
				Summary: "Report how many replicas acknowledged writes", Cost: spec.Local,
				Differs: "answers min(W, members) - 1 at once, so the timeout has no effect",
			},
			Run: wait,
		},
		{
			Spec: spec.Spec{
				Name: "waitaof", Group: "generic", Since: "7.2.0", Arity: 4, ACL: "connection",
				Tips:    "request_policy:all_shards response_policy:agg_min",
				Syntax:  "numlocal:int numreplicas:int timeout:int",
				Summary: "Report which nodes have the writes on disk", Cost: spec.Local,
				Differs: "answers at once, so the timeout has no effect",
			},
			Run: o.waitAOF,
		},
		{
			Spec: spec.Spec{
				Name: "dquorum", Group: "connection", Since: spec.Own, Arity: -1,
				Flags:   "noscript loading stale fast no_multi", // a transaction takes its quorums when it begins
				Syntax:  "[R r:int] [W w:int] [SITES sites:int]",
				Summary: "Show or change this connection's R and W, and in how many sites it stores", Cost: spec.Local,
			},
			Run: dquorum,
		},
	}
}

// keyspaceCommands are the commands on all keys, and on databases.
func keyspaceCommands() []dispatch.Command {
	return []dispatch.Command{
		{
			Spec: spec.Spec{
				Name: "scan", Group: "generic", Since: "2.8.0", Arity: -2, Flags: "readonly",
				Tips:    "nondeterministic_output request_policy:special",
				Syntax:  "cursor:int [MATCH pattern:pattern] [COUNT count:int] [TYPE type]@6.0.0 [SIBLINGS min:int]@" + spec.Own,
				Summary: "Page through the keys of the cluster", Cost: spec.PerItem,
			},
			Run: newCursors().scan,
		},
		{
			Spec: spec.Spec{
				Name: "keys", Group: "generic", Since: "1.0.0", Arity: 2, Flags: "readonly", ACL: "keyspace dangerous",
				Tips:    "request_policy:all_shards nondeterministic_output_order",
				Syntax:  "pattern:pattern",
				Summary: "List every key that fits a glob", Cost: spec.AllKeys,
			},
			Run: keys,
		},
		{
			Spec: spec.Spec{
				Name: "randomkey", Group: "generic", Since: "1.0.0", Arity: 1, Flags: "readonly",
				Tips:    "request_policy:all_shards nondeterministic_output",
				Summary: "Pick any one key", Cost: spec.AllNodes, CostNote: "reads a page of keys",
			},
			Run: randomKey,
		},
		{
			Spec: spec.Spec{
				Name: "swapdb", Group: "server", Since: "4.0.0", Arity: 3,
				Flags: "write fast", ACL: "keyspace dangerous",
				Syntax:  "index1:int index2:int",
				Summary: "Exchange two databases", Cost: spec.Local,
				Differs: "refused, unless both are the same",
			},
			Run: swapDB,
		},
		{
			Spec: spec.Spec{
				Name: "object", Group: "generic", Since: "2.2.3", Arity: -2, HasSubcommands: true,
				Summary: "Inspect how a key is stored",
			},
		},
		{
			Spec: spec.Spec{
				Name: "object|help", Group: "generic", Since: "6.2.0", Arity: 2, Flags: "loading stale",
				Summary: "List the subcommands", Cost: spec.Local,
			},
			Run: dispatch.Help,
		},
		{
			Spec: spec.Spec{
				Name: "xgroup", Group: "stream", Since: "5.0.0", Arity: -2, HasSubcommands: true,
				Summary: "Manage consumer groups",
			},
		},
		{
			Spec: spec.Spec{
				Name: "xgroup|help", Group: "stream", Since: "5.0.0", Arity: 2, Flags: "loading stale",
				Summary: "List the subcommands", Cost: spec.Local,
			},
			Run: dispatch.Help,
		},
		{
			Spec: spec.Spec{
				Name: "xinfo", Group: "stream", Since: "5.0.0", Arity: -2, HasSubcommands: true,
				Summary: "Inspect streams and their groups",
			},
		},
		{
			Spec: spec.Spec{
				Name: "xinfo|help", Group: "stream", Since: "5.0.0", Arity: 2, Flags: "loading stale",
				Summary: "List the subcommands", Cost: spec.Local,
			},
			Run: dispatch.Help,
		},
	}
}
