package admin

import (
	"fmt"
	"strconv"
	"time"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/coordinator/command/proto"
	"github.com/dynaring/dynaring/coordinator/command/spec"
	"github.com/dynaring/dynaring/resp/dispatch"
)

// errReplicaOf refuses to make the node a replica of another: every node takes writes.
const errReplicaOf = fault("ERR REPLICAOF not allowed in cluster mode.")

// Commands returns the commands of this package, for resp.Options.
func (a *Admin) Commands() []dispatch.Command {
	return []dispatch.Command{
		{
			Spec: spec.Spec{
				Name: "info", Group: "server", Since: "1.0.0", Arity: -1, Flags: "loading stale", ACL: "dangerous",
				Tips:    "nondeterministic_output request_policy:all_shards response_policy:special",
				Syntax:  "[section...]",
				Summary: "Report the node's state by section", Cost: spec.Local,
				CostNote: "but the Keyspace section asks all nodes",
				Differs: "fields without a meaning here are 0; adds the section dynaring; Keyspace is " +
					"cluster-wide, and cached for a second or more unless asked for by name; expired_keys " +
					"counts those that this node collected; subexpiry is left out if 0",
			},
			Run: a.info,
		},
		{
			Spec: spec.Spec{
				Name: "lastsave", Group: "server", Since: "1.0.0", Arity: 1,
				Flags: "loading stale fast", ACL: "admin dangerous",
				Tips:    "nondeterministic_output",
				Summary: "Tell when the last backup ended", Cost: spec.Local,
				Differs: "with --save-to, when that file was written; else the last backup; without either, the node's start",
			},
			Run: a.lastSave,
		},
		{
			Spec: spec.Spec{
				Name: "save", Group: "server", Since: "1.0.0", Arity: 1,
				Flags:   "admin noscript no_async_loading no_multi",
				Summary: "Write the cluster's keys to the file of --save-to", Cost: spec.AllKeys,
				Differs: "refused without --save-to",
			},
			Run: a.saveNow,
		},
		{
			Spec: spec.Spec{
				Name: "bgsave", Group: "server", Since: "1.0.0", Arity: -1, Flags: "admin noscript no_async_loading",
				Syntax:  "[SCHEDULE]@3.2.2",
				Summary: "Start a backup to --backup-to", Cost: spec.Local,
				Differs: "backs up to --backup-to, and writes the file of --save-to; refused without those; SCHEDULE has no effect",
			},
			Run: a.bgSave,
		},
		{
			Spec: spec.Spec{
				Name: "bgrewriteaof", Group: "server", Since: "1.0.0", Arity: 1,
				Flags:   "admin noscript no_async_loading",
				Summary: "Refused: there is no append-only file", Cost: spec.Local,
				Differs: "refused: there is no append-only file",
			},
			Run: dispatch.Always(errNoAOF),
		},
		{
			Spec: spec.Spec{
				Name: "shutdown", Group: "server", Since: "1.0.0", Arity: -1,
				Flags:   "admin noscript loading stale no_multi allow_busy",
				Syntax:  "[NOSAVE | SAVE] [NOW]@7.0.0 [FORCE]@7.0.0 [ABORT]@7.0.0",
				Summary: "Stop this node cleanly", Cost: spec.Local,
				Differs: "saves only with SAVE, which needs --save-to; NOSAVE and NOW have no effect; there is nothing to abort; the connection closes only when the node has stopped",
			},
			Run: a.shutdown,
		},
		{
			Spec: spec.Spec{
				Name: "memory|doctor", Group: "server", Since: "4.0.0", Arity: 2,
				Tips:    "nondeterministic_output request_policy:all_shards response_policy:special",
				Summary: "Assess memory use in prose", Cost: spec.Local,
				Differs: "other wording",
			},
			Run: a.memoryDoctor,
		},
		{
			Spec: spec.Spec{
				Name: "memory|help", Group: "server", Since: "4.0.0", Arity: 2, Flags: "loading stale",
				Summary: "List the subcommands", Cost: spec.Local,
			},
			Run: dispatch.Help,
		},
		{
			Spec: spec.Spec{
				Name: "memory|malloc-stats", Group: "server", Since: "4.0.0", Arity: 2,
				Tips:    "nondeterministic_output request_policy:all_shards response_policy:special",
				Summary: "Dump the heap counters", Cost: spec.Local,
				Differs: "of the Go runtime",
			},
			Run: memoryMallocStats,
		},
		{
			Spec: spec.Spec{
				Name: "memory|purge", Group: "server", Since: "4.0.0", Arity: 2,
				Tips:    "request_policy:all_shards response_policy:all_succeeded",
				Summary: "Give free memory back to the system", Cost: spec.Local,
			},
			Run: memoryPurge,
		},
		{
			Spec: spec.Spec{
				Name: "memory|stats", Group: "server", Since: "4.0.0", Arity: 2,
				Tips:    "nondeterministic_output request_policy:all_shards response_policy:special",
				Summary: "Break memory use down", Cost: spec.Local,
				Differs: "of the process: the data is on disk",
			},
			Run: a.memoryStats,
		},
		{
			Spec: spec.Spec{
				Name: "config", Group: "server", Since: "2.0.0", Arity: -2, HasSubcommands: true,
				Summary: "Read and change this node's settings",
			},
		},
		{
			Spec: spec.Spec{
				Name: "config|get", Group: "server", Since: "2.0.0", Arity: -3, Flags: "admin noscript loading stale",
				Syntax:  "(parameter)...",
				Summary: "Read the settings that fit globs", Cost: spec.Local,
			},
			Run: a.configGet,
		},
		{
			Spec: spec.Spec{
				Name: "config|help", Group: "server", Since: "5.0.0", Arity: 2, Flags: "loading stale",
				Summary: "List the subcommands", Cost: spec.Local,
			},
			Run: dispatch.Help,
		},
		{
			Spec: spec.Spec{
				Name: "config|resetstat", Group: "server", Since: "2.0.0", Arity: 2,
				Flags:   "admin noscript loading stale",
				Summary: "Zero the counters of INFO", Cost: spec.Local,
			},
			Run: a.configResetStat,
		},
		{
			Spec: spec.Spec{
				Name: "config|rewrite", Group: "server", Since: "2.8.0", Arity: 2,
				Flags:   "admin noscript loading stale",
				Summary: "Persist changed settings", Cost: spec.Local,
				Differs: "writes the redis.conf or TOML file of the start",
			},
			Run: a.configRewrite,
		},
		{
			Spec: spec.Spec{
				Name: "config|set", Group: "server", Since: "2.0.0", Arity: -4, Flags: "admin noscript loading stale",
				Tips:    "request_policy:all_nodes response_policy:all_succeeded",
				Syntax:  "(parameter value)...",
				Summary: "Change settings of this node or of the cluster", Cost: spec.Local,
				CostNote: "but a setting of the cluster, such as max-data, goes to all nodes",
				Differs:  "settings without a meaning here are only checked and stored; port and bind are fixed",
			},
			Run: a.configSet,
		},
		{
			Spec: spec.Spec{
				Name: "slowlog", Group: "server", Since: "2.2.12", Arity: -2, HasSubcommands: true,
				Summary: "Inspect slow commands",
			},
		},
		{
			Spec: spec.Spec{
				Name: "slowlog|get", Group: "server", Since: "2.2.12", Arity: -2, Flags: "admin loading stale",
				Tips:    "request_policy:all_nodes nondeterministic_output",
				Syntax:  "[count:int]",
				Summary: "List the latest slow commands", Cost: spec.Local,
				Differs: "pipelined commands that ran together are one entry",
			},
			Run: slowlogGet,
		},
		{
			Spec: spec.Spec{
				Name: "slowlog|help", Group: "server", Since: "6.2.0", Arity: 2, Flags: "loading stale",
				Summary: "List the subcommands", Cost: spec.Local,
			},
			Run: dispatch.Help,
		},
		{
			Spec: spec.Spec{
				Name: "slowlog|len", Group: "server", Since: "2.2.12", Arity: 2, Flags: "admin loading stale",
				Tips:    "request_policy:all_nodes response_policy:agg_sum nondeterministic_output",
				Summary: "Count the logged slow commands", Cost: spec.Local,
			},
			Run: slowlogLen,
		},
		{
			Spec: spec.Spec{
				Name: "slowlog|reset", Group: "server", Since: "2.2.12", Arity: 2, Flags: "admin loading stale",
				Tips:    "request_policy:all_nodes response_policy:all_succeeded",
				Summary: "Forget the logged slow commands", Cost: spec.Local,
			},
			Run: slowlogReset,
		},
		{
			Spec: spec.Spec{
				Name: "latency", Group: "server", Since: "2.8.13", Arity: -2, HasSubcommands: true,
				Summary: "Inspect latency spikes",
			},
		},
		{
			Spec: spec.Spec{
				Name: "latency|doctor", Group: "server", Since: "2.8.13", Arity: 2,
				Flags:   "admin noscript loading stale",
				Tips:    "nondeterministic_output request_policy:all_nodes response_policy:special",
				Summary: "Assess the spikes in prose", Cost: spec.Local,
				Differs: "other wording",
			},
			Run: a.latencyDoctor,
		},
		{
			Spec: spec.Spec{
				Name: "latency|graph", Group: "server", Since: "2.8.13", Arity: 3,
				Flags:   "admin noscript loading stale",
				Tips:    "nondeterministic_output request_policy:all_nodes response_policy:special",
				Syntax:  "event",
				Summary: "Plot an event's spikes as text", Cost: spec.Local,
			},
			Run: a.latencyGraph,
		},
		{
			Spec: spec.Spec{
				Name: "latency|help", Group: "server", Since: "2.8.13", Arity: 2, Flags: "loading stale",
				Summary: "List the subcommands", Cost: spec.Local,
			},
			Run: dispatch.Help,
		},
		{
			Spec: spec.Spec{
				Name: "latency|histogram", Group: "server", Since: "7.0.0", Arity: -2,
				Flags:   "admin noscript loading stale",
				Tips:    "nondeterministic_output request_policy:all_nodes response_policy:special",
				Syntax:  "[command...]",
				Summary: "Show latency buckets by command", Cost: spec.Local,
				Differs: "pipelined commands share their time equally",
			},
			Run: latencyHistogram,
		},
		{
			Spec: spec.Spec{
				Name: "latency|history", Group: "server", Since: "2.8.13", Arity: 3,
				Flags:   "admin noscript loading stale",
				Tips:    "nondeterministic_output request_policy:all_nodes response_policy:special",
				Syntax:  "event",
				Summary: "List an event's spikes", Cost: spec.Local,
			},
			Run: latencyHistory,
		},
		{
			Spec: spec.Spec{
				Name: "latency|latest", Group: "server", Since: "2.8.13", Arity: 2,
				Flags:   "admin noscript loading stale",
				Tips:    "nondeterministic_output request_policy:all_nodes response_policy:special",
				Summary: "Show each event's last and worst spike", Cost: spec.Local,
				Differs: "the events are command and fast-command",
			},
			Run: latencyLatest,
		},
		{
			Spec: spec.Spec{
				Name: "latency|reset", Group: "server", Since: "2.8.13", Arity: -2,
				Flags:   "admin noscript loading stale",
				Tips:    "request_policy:all_nodes response_policy:all_succeeded",
				Syntax:  "[event...]",
				Summary: "Forget the spikes of events", Cost: spec.Local,
			},
			Run: latencyReset,
		},
		{
			Spec: spec.Spec{
				Name: "dexplain", Group: "generic", Since: spec.Own, Arity: -2, Flags: "readonly", Counterparts: "get hget dump",
				Syntax:  "key [FIELD field]",
				Keys:    spec.Keys{spec.Key(1, "RO access")},
				Summary: "Show a key's owners and what each replica holds", Cost: spec.AllNodes,
			},
			Run: a.dexplain,
		},
		{
			Spec: spec.Spec{
				Name: "dpeek", Group: "generic", Since: spec.Own, Arity: -2, Flags: "readonly", Counterparts: "get hget dump",
				Tips:    "nondeterministic_output",
				Syntax:  "key [NODE name] [VERSION dot] [CURSOR cursor]",
				Keys:    spec.Keys{spec.Key(1, "RO access")},
				Summary: "Compare a key's replicas, and read a page of its value, without repair", Cost: spec.AllNodes,
			},
			Run: a.dpeek,
		},
		{
			Spec: spec.Spec{
				Name: "dcluster", Group: "cluster", Since: spec.Own, Arity: -2, HasSubcommands: true,
				Summary: "Manage the ring and its members",
			},
		},
		{
			Spec: spec.Spec{
				Name: "dcluster|status", Group: "cluster", Since: spec.Own, Arity: 2,
				Flags: "loading stale", ACL: "admin dangerous",
				Summary: "Show the cluster's settings and its members", Cost: spec.AllNodes,
			},
			Run: askNodeAsUser(a.opts.Node.Status),
		},
		{
			Spec: spec.Spec{
				Name: "dcluster|history", Group: "cluster", Since: spec.Own, Arity: 2,
				Flags: "loading stale", ACL: "admin dangerous",
				Summary: "List the events that made the ring, oldest first", Cost: spec.Local,
			},
			Run: askNode(a.opts.Node.History),
		},
		{
			Spec: spec.Spec{
				Name: "dcluster|ring", Group: "cluster", Since: spec.Own, Arity: 2,
				Flags: "loading stale", ACL: "admin dangerous",
				Summary: "List the slots' owners and pending owners", Cost: spec.Local,
			},
			Run: askNode(a.opts.Node.Ring),
		},
		{
			Spec: spec.Spec{
				Name: "dcluster|backups", Group: "cluster", Since: spec.Own, Arity: 2,
				Flags: "loading stale", ACL: "admin dangerous",
				Summary: "Show the last backup, the next, and failures", Cost: spec.Local,
			},
			Run: askNodeAsUser(a.opts.Node.Backups),
		},
		{
			Spec: spec.Spec{
				Name: "dcluster|acceptbackup", Group: "cluster", Since: spec.Own, Arity: 2, Flags: "admin noscript stale",
				Summary: "End the warnings about the last backup", Cost: spec.AllNodes,
			},
			Run: a.acceptBackup,
		},
		{
			Spec: spec.Spec{
				Name: "dcluster|traffic", Group: "cluster", Since: spec.Own, Arity: 2,
				Flags: "loading stale", ACL: "admin dangerous",
				Summary: "Count each member's commands by latency", Cost: spec.AllNodes,
			},
			Run: countTraffic(a.opts.Workload),
		},
		{
			Spec: spec.Spec{
				Name: "dcluster|hotkeys", Group: "cluster", Since: spec.Own, Arity: -2,
				Flags: "loading stale", ACL: "admin dangerous",
				Syntax:  "[count:int]",
				Summary: "List the most used keys", Cost: spec.AllNodes,
			},
			Run: listWorkload(a.opts.Workload, Workload.HotKeys),
		},
		{
			Spec: spec.Spec{
				Name: "dcluster|bigkeys", Group: "cluster", Since: spec.Own, Arity: -2,
				Flags: "loading stale", ACL: "admin dangerous",
				Syntax:  "[count:int]",
				Summary: "List the largest keys", Cost: spec.AllNodes,
			},
			Run: listWorkload(a.opts.Workload, Workload.BigKeys),
		},
		{
			Spec: spec.Spec{
				Name: "dcluster|slowlog", Group: "cluster", Since: spec.Own, Arity: -2,
				Flags: "loading stale", ACL: "admin dangerous",
				Syntax:  "[count:int]",
				Summary: "Merge the members' slow logs", Cost: spec.AllNodes,
			},
			Run: listWorkload(a.opts.Workload, Workload.SlowLog),
		},
		{
			Spec: spec.Spec{
				Name: "dcluster|init", Group: "cluster", Since: spec.Own, Arity: 2, Flags: "admin loading stale",
				Summary: "Create a cluster of the --join nodes, unless there is one", Cost: spec.AllNodes,
			},
			Run: askNode(a.opts.Node.Init),
		},
		{
			Spec: spec.Spec{
				Name: "dcluster|site", Group: "cluster", Since: spec.Own, Arity: -4, Flags: "admin loading stale",
				Syntax:  "change=(ADD | REMOVE | HOME | SUSPEND | RESUME) name [THIS this] [NODES nodes:int] [HOME home] [DATABASES databases] [FORCE] [PLAN]",
				Summary: "Add, remove or suspend a site, or make it the home of databases", Cost: spec.AllNodes,
			},
			Run: a.dclusterSite,
		},
		{
			Spec: spec.Spec{
				Name: "dcluster|settled", Group: "cluster", Since: spec.Own, Arity: 2,
				Flags: "loading stale", ACL: "admin dangerous",
				Summary: "Tell whether all replicas agree, and if not why", Cost: spec.AllNodes,
			},
			Run: askNode(a.opts.Node.Settled),
		},
		{
			Spec: spec.Spec{
				Name: "dcluster|compare", Group: "cluster", Since: spec.Own, Arity: 2,
				Flags: "loading stale", ACL: "admin dangerous",
				Summary: "Have all replicas begin to compare their data now", Cost: spec.AllNodes,
			},
			Run: func(*dispatch.Caller, [][]byte) any { return replyOrError(proto.OK, a.opts.Node.StartCompare()) },
		},
		{
			Spec: spec.Spec{
				Name: "dcluster|plan", Group: "cluster", Since: spec.Own, Arity: -4,
				Flags: "loading stale", ACL: "admin dangerous",
				Syntax:  "change=(JOIN | LEAVE | REMOVE | REPLACE | SET) name [new] [WEIGHT weight:int] [ZONE zone] [JOIN more=(name [WEIGHT weight:int] [ZONE zone])]... [LEAVE other]... [mode=(FORCE | CANCEL)]",
				Summary: "Preview what a membership change would move", Cost: spec.Local,
			},
			Run: a.dclusterPlan,
		},
		{
			Spec: spec.Spec{
				Name: "dcluster|help", Group: "cluster", Since: spec.Own, Arity: 2,
				Flags: "loading stale", ACL: "admin dangerous",
				Summary: "List the subcommands", Cost: spec.Local,
			},
			Run: dispatch.Help,
		},
		{
			Spec: spec.Spec{
				Name: "dcluster|leave", Group: "cluster", Since: spec.Own, Arity: -3, Flags: "admin noscript",
				Syntax:  "name [mode=(FORCE | CANCEL)]",
				Summary: "Hand a node's data over and stop it (FORCE: even below N members, or if disks fill), or cancel that", Cost: spec.AllNodes,
			},
			Run: a.dclusterChange,
		},
		{
			Spec: spec.Spec{
				Name: "dcluster|remove", Group: "cluster", Since: spec.Own, Arity: -3, Flags: "admin noscript",
				Syntax:  "name [FORCE]",
				Summary: "Give up a dead node (FORCE: even if writes may be lost, or disks fill)", Cost: spec.AllNodes,
			},
			Run: a.dclusterChange,
		},
		{
			Spec: spec.Spec{
				Name: "dcluster|replace", Group: "cluster", Since: spec.Own, Arity: -4, Flags: "admin noscript",
				Syntax:  "old new [FORCE]",
				Summary: "Let a new node take an old one's place (the same name twice cancels)", Cost: spec.AllNodes,
			},
			Run: a.dclusterChange,
		},
		{
			Spec: spec.Spec{
				Name: "dcluster|set", Group: "cluster", Since: spec.Own, Arity: -5, Flags: "admin noscript",
				Syntax:  "name [WEIGHT weight:int] [ZONE zone] [FORCE]",
				Summary: "Change a member's weight or zone (FORCE: even if disks fill)", Cost: spec.AllNodes,
			},
			Run: a.dclusterChange,
		},
		{
			Spec: spec.Spec{
				Name: "role", Group: "server", Since: "2.8.12", Arity: 1,
				Flags: "noscript loading stale fast", ACL: "admin dangerous",
				Summary: "Name this node's role", Cost: spec.Local,
				Differs: "depends on the port: slave at --replica-addr and --cluster-replica-addr, else master",
			},
			Run: a.role,
		},
		{
			Spec: spec.Spec{
				Name: "replicaof", Group: "server", Since: "5.0.0", Arity: 3,
				Flags:   "admin noscript stale no_async_loading",
				Syntax:  "args=(host-port=(host port:int) | no-one=(NO ONE))",
				Summary: "Refused: no node follows another", Cost: spec.Local,
				Differs: "refused, as in a Redis Cluster",
			},
			Run: dispatch.Always(errReplicaOf),
		},
		{
			Spec: spec.Spec{
				Name: "slaveof", Group: "server", Since: "1.0.0", Arity: 3,
				Flags:   "admin noscript stale no_async_loading",
				Syntax:  "args=(host-port=(host port:int) | no-one=(NO ONE))",
				Summary: "Old name of REPLICAOF", Cost: spec.Local,
				Deprecated: "5.0.0", ReplacedBy: "REPLICAOF",
				Differs: "refused, as in a Redis Cluster",
			},
			Run: dispatch.Always(errReplicaOf),
		},
		{
			Spec: spec.Spec{
				Name: "replconf", Group: "server", Since: "3.0.0", Arity: -1,
				Flags: "admin noscript loading stale allow_busy", System: true,
				Summary: "Set options of SYNC", Cost: spec.Local,
				Differs: "only those of redis-cli --rdb",
			},
			Run: replConf,
		},
		{
			Spec: spec.Spec{
				Name: "sync", Group: "server", Since: "1.0.0", Arity: 1,
				Flags:   "admin noscript no_async_loading no_multi",
				Summary: "Send the cluster as an RDB file", Cost: spec.AllKeys,
				Differs: "serves backups such as redis-cli --rdb, but no replicas; the user must be allowed to read all keys",
			},
			Run: a.sync,
		},
		{
			Spec: spec.Spec{
				Name: "module", Group: "server", Since: "4.0.0", Arity: -2, HasSubcommands: true,
				Summary: "Answer questions about modules",
			},
		},
		{
			Spec: spec.Spec{
				Name: "module|help", Group: "server", Since: "5.0.0", Arity: 2, Flags: "loading stale",
				Summary: "List the subcommands", Cost: spec.Local,
			},
			Run: dispatch.Help,
		},
		{
			Spec: spec.Spec{
				Name: "module|list", Group: "server", Since: "4.0.0", Arity: 2, Flags: "admin noscript",
				Tips:    "nondeterministic_output_order",
				Summary: "List the modules", Cost: spec.Local,
				Differs: "always empty",
			},
			Run: dispatch.Always([]any{}),
		},
		{
			Spec: spec.Spec{
				Name: "module|load", Group: "server", Since: "4.0.0", Arity: -3,
				Flags:   "admin noscript no_async_loading",
				Syntax:  "path [arg...]",
				Summary: "Refused: there are no modules", Cost: spec.Local,
				Differs: "always refused, as in Redis by default",
			},
			Refused: errModules,
		},
		{
			Spec: spec.Spec{
				Name: "module|loadex", Group: "server", Since: "7.0.0", Arity: -3,
				Flags:   "admin noscript no_async_loading",
				Syntax:  "path [CONFIG configs=(name value)]... [ARGS args=(arg)...]",
				Summary: "Refused: there are no modules", Cost: spec.Local,
				Differs: "always refused, as in Redis by default",
			},
			Refused: errModules,
		},
		{
			Spec: spec.Spec{
				Name: "module|unload", Group: "server", Since: "4.0.0", Arity: 3,
				Flags:   "admin noscript no_async_loading",
				Syntax:  "name",
				Summary: "Refused: there are no modules", Cost: spec.Local,
				Differs: "always refused, as in Redis by default",
			},
			Refused: errModules,
		},
		{
			Spec: spec.Spec{
				Name: "debug", Group: "server", Since: "1.0.0", Arity: -2,
				Flags: "admin noscript loading stale", System: true,
				Summary: "Aids for testing clients", Cost: spec.Local,
				Differs: "only from the same machine, and only SLEEP (this connection), OBJECT, ERROR, LOG, " +
					"PROTOCOL, and with no effect SET-ACTIVE-EXPIRE, PAUSE-CRON and CHANGE-REPL-ID",
			},
			Run: a.debug,
		},
		{
			Spec: spec.Spec{
				Name: "lolwut", Group: "server", Since: "5.0.0", Arity: -1, Flags: "readonly fast",
				Syntax:  "[VERSION version:int]",
				Summary: "Draw a picture, and show the version", Cost: spec.Local,
				Differs: "another picture, on which VERSION has no effect",
			},
			Run: lolwut,
		},
		{
			Spec: spec.Spec{
				Name: "time", Group: "server", Since: "2.6.0", Arity: 1, Flags: "loading stale fast",
				Tips:    "nondeterministic_output",
				Summary: "Read this node's clock", Cost: spec.Local,
			},
			Run: a.time,
		},
	}
}

func (a *Admin) time(c *dispatch.Caller, _ [][]byte) any {
	now := a.opts.Now()
	if t := c.Keys.Txn(); t != nil { // a script calls it
		now = t.ReadClock()
	}
	return []string{strconv.FormatInt(now.Unix(), 10), strconv.Itoa(now.Nanosecond() / int(time.Microsecond))}
}

// fault is an error whose text is sent to clients as it is.
type fault = command.Fault

func faultf(format string, args ...any) fault { return fault(fmt.Sprintf(format, args...)) }

// quote returns the beginning of an argument, for an error message.
func quote(word []byte) string {
	const most = 128
	return command.Quote(word[:min(most, len(word))])
}
