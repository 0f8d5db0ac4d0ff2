package admin

import (
	"fmt"
	"strconv"
	"time"

	"github.com/dynaring/dynaring/coordinator/command"
	"github.com/dynaring/dynaring/resp/dispatch"
)

// errReplicaOf refuses to make the node a replica of another: every node takes writes.
const errReplicaOf = fault("ERR REPLICAOF not allowed in cluster mode.")

// errReplConf answers the first words of a redis-server, or a tool, that wants a copy of all keys.
const errReplConf = fault("ERR a redis-server cannot be a replica of this node: copy keys with DUMP and RESTORE, or with MIGRATE")

// Commands returns the commands of this package, for resp.Options.
func (a *Admin) Commands() []dispatch.Command {
	const noModules = "refused, as Redis does by default: a module is a C library that works on the memory of one redis-server"
	return []dispatch.Command{
		{Name: "info", Run: a.info, Partly: "Redis's fields, 0 where what they count does not exist here, and a section of its own, dynaring; Keyspace is the whole cluster's and, unless asked for by name, counted at most once a second and for at most a twentieth of the time; expired_keys are those collected on this node's initiative"},
		{Name: "lastsave", Run: a.lastSave},
		{Name: "save", Run: a.saveNow, Partly: "everything is on disk already, or within a second with --durability interval: SAVE syncs what is not"},
		{Name: "bgsave", Run: a.bgSave, Partly: "as SAVE; done when it answers"},
		{Name: "bgrewriteaof", Run: a.bgRewriteAOF, Partly: "as SAVE; done when it answers"},
		{Name: "shutdown", Run: a.shutdown, Partly: "stops this node, and ends the connection when it can be started again; there is nothing to abort and nothing to save first"},
		{Name: "memory|doctor", Run: a.memoryDoctor, Partly: "words of its own"},
		{Name: "memory|help", Run: dispatch.Always(memoryHelp)},
		{Name: "memory|malloc-stats", Run: memoryMallocStats, Partly: "of Go's runtime"},
		{Name: "memory|purge", Run: memoryPurge},
		{Name: "memory|stats", Run: a.memoryStats, Partly: "of the process; the data is on disk"},
		{Name: "config"},
		{Name: "config|get", Run: a.configGet},
		{Name: "config|help", Run: dispatch.Always(configHelp)},
		{Name: "config|resetstat", Run: configResetStat},
		{Name: "config|rewrite", Run: a.configRewrite, Partly: "changes the file that the node was started with: a redis.conf or TOML"},
		{Name: "config|set", Run: a.configSet, Partly: "parameters that mean nothing here are checked, kept and echoed; port and bind are set at the start only"},
		{Name: "slowlog"},
		{Name: "slowlog|get", Run: slowlogGet, Partly: "commands of a pipeline that ran together are one entry, if together they were slow"},
		{Name: "slowlog|help", Run: dispatch.Always(slowlogHelp)},
		{Name: "slowlog|len", Run: slowlogLen},
		{Name: "slowlog|reset", Run: slowlogReset},
		{Name: "latency"},
		{Name: "latency|doctor", Run: a.latencyDoctor, Partly: "words of its own"},
		{Name: "latency|graph", Run: a.latencyGraph},
		{Name: "latency|help", Run: dispatch.Always(latencyHelp)},
		{Name: "latency|histogram", Run: latencyHistogram, Partly: "commands of a pipeline that ran together took equal shares of its time"},
		{Name: "latency|history", Run: latencyHistory},
		{Name: "latency|latest", Run: latencyLatest, Partly: "events are command and fast-command"},
		{Name: "latency|reset", Run: latencyReset},
		{Name: "acl"},
		{Name: "acl|cat", Run: aclCat},
		{Name: "acl|deluser", Run: aclDelUser, Partly: "there is one user, default"},
		{Name: "acl|dryrun", Run: aclDryRun},
		{Name: "acl|genpass", Run: aclGenPass},
		{Name: "acl|getuser", Run: a.aclGetUser},
		{Name: "acl|help", Run: dispatch.Always(aclHelp)},
		{Name: "acl|list", Run: a.aclList, Partly: "there is one user, default"},
		{Name: "acl|load", Run: dispatch.Always(errACLFile), Partly: "no ACL file"},
		{Name: "acl|log", Run: a.aclLog, Partly: "failed authentications: nothing else is denied to the one user"},
		{Name: "acl|save", Run: dispatch.Always(errACLFile), Partly: "no ACL file"},
		{Name: "acl|setuser", Run: dispatch.Always(errOneUser), Partly: "refused: there is one user, default"},
		{Name: "acl|users", Run: dispatch.Always([]string{theUser})},
		{Name: "acl|whoami", Run: dispatch.Always(theUser)},
		{Name: "dexplain", Run: a.dexplain},
		{Name: "dcluster"},
		{Name: "dcluster|status", Run: askNode(a.opts.Node.Status)},
		{Name: "dcluster|history", Run: askNode(a.opts.Node.History)},
		{Name: "dcluster|init", Run: askNode(a.opts.Node.Init)},
		{Name: "dcluster|settled", Run: askNode(a.opts.Node.Settled)},
		{Name: "dcluster|plan", Run: a.dclusterPlan},
		{Name: "dcluster|help", Run: dispatch.Always(dclusterHelp)},
		{Name: "dcluster|leave", Run: a.dclusterChange},
		{Name: "dcluster|remove", Run: a.dclusterChange},
		{Name: "dcluster|replace", Run: a.dclusterChange},
		{Name: "dcluster|set", Run: a.dclusterChange},
		{Name: "role", Run: dispatch.Always([]any{"master", 0, []any{}})}, // without replicas, since every node takes writes
		{Name: "replicaof", Run: dispatch.Always(errReplicaOf), Partly: "refused as a member of a Redis Cluster refuses it: every node takes writes"},
		{Name: "slaveof", Run: dispatch.Always(errReplicaOf), Partly: "as REPLICAOF"},
		{Name: "replconf", Run: dispatch.Always(errReplConf), Partly: "an error that says how keys are copied: no redis-server can be a replica"},
		{Name: "module"},
		{Name: "module|help", Run: dispatch.Always(moduleHelp)},
		{Name: "module|list", Run: dispatch.Always([]any{})},
		{Name: "module|load", Refused: errModules, Partly: noModules},
		{Name: "module|loadex", Refused: errModules, Partly: noModules},
		{Name: "module|unload", Refused: errModules, Partly: noModules},
		{Name: "debug", Run: a.debug, Partly: "SLEEP (this connection only), OBJECT, ERROR, LOG, PROTOCOL, SET-ACTIVE-EXPIRE and CHANGE-REPL-ID (which do nothing) and HELP, for clients on the same machine; not the rest"},
		{Name: "lolwut", Run: lolwut, Partly: "other art"},
		{Name: "time", Run: a.time},
	}
}

func (a *Admin) time(*dispatch.Caller, [][]byte) any {
	now := a.opts.Now()
	return []string{strconv.FormatInt(now.Unix(), 10), strconv.Itoa(now.Nanosecond() / int(time.Microsecond))}
}

// optionalNumber returns the number that may follow a subcommand.
func optionalNumber(args [][]byte, byDefault int64) (int64, error) {
	switch len(args) {
	case 2:
		return byDefault, nil
	case 3:
		return command.ParseInt(args[2])
	}
	return 0, dispatch.ErrSubcommand(args)
}

// fault is an error whose text is sent to clients as it is.
type fault = command.Fault

func faultf(format string, args ...any) fault { return fault(fmt.Sprintf(format, args...)) }

// quote returns the beginning of a client's word, as errors show it.
func quote(word []byte) string {
	const most = 128
	return command.Quote(word[:min(most, len(word))])
}
