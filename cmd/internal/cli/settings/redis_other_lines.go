package settings

import (
	"maps"
	"slices"
	"strings"

	"github.com/dynaring/dynaring/cmd/internal/cli"
)

// This file judges the lines of a redis.conf that set nothing. Each is refused, unless it is known to be harmless.

// harmlessLines are parameters that other releases of Redis, Valkey or KeyDB have, and whose absence harms nobody.
var harmlessLines = strings.Fields(`
	list-max-ziplist-entries list-max-ziplist-value lua-replicate-commands

	aof-load-corrupt-tail-max-size array-slice-size array-sparse-kmax array-sparse-kmin cluster-compatibility-sample-ratio
	cluster-slot-migration-handoff-max-lag-bytes cluster-slot-migration-write-pause-timeout cluster-slot-stats-enabled
	key-memory-histograms lookahead replica-full-sync-buffer-limit vset-force-single-threaded-execution

	active-defrag-cycle-us availability-zone cluster-announce-client-ipv4 cluster-announce-client-ipv6 cluster-announce-client-port
	cluster-announce-client-tls-port cluster-blacklist-ttl cluster-config-save-behavior cluster-databases cluster-manual-failover-timeout
	cluster-slot-migration-log-max-len commandlog-large-reply-max-len commandlog-large-request-max-len commandlog-reply-larger-than
	commandlog-request-larger-than dual-channel-replication-enabled events-per-io-thread extended-redis-compatibility hash-seed
	log-format log-timestamp-format mptcp prefetch-batch-max-size primaryauth primaryuser rdb-version-check rdma-bind
	rdma-completion-vector rdma-rx-size repl-mptcp slot-migration-max-failover-repl-bytes tls-auto-reload-interval

	server-thread-affinity server-threads
`)

// fixedLines are such parameters whose absence is harmless only at one value, which is how a node behaves.
var fixedLines = map[string]string{
	"gopher-enabled": "no", "import-mode": "no", "lua-enable-insecure-api": "no", "rdma-port": "0", "unixsocketgroup": "",
	"slowlog-entry-max-argc": "32", "slowlog-entry-max-string-len": "128", "stream-idmp-duration": "100", "stream-idmp-maxsize": "100",
}

// addUnknownLine judges a line that is no parameter of CONFIG.
func (c *redisConf) addUnknownLine(l redisLine) {
	only, isFixed := fixedLines[l.name]
	switch {
	case isFixed && c.last[l.name].at == l.at && !strings.EqualFold(l.value(), only):
		c.errs.add(l.at, "%s can only be %q here: remove the line", l.name, only)
	case isFixed, slices.Contains(harmlessLines, l.name):
	case misspelt(l.name) != "" && !isFlag(l.name) || !plainName.MatchString(l.name):
		c.errs.add(l.at, "Redis has no parameter %q%s", l.name, misspelt(l.name))
	case !isFlag(l.name):
		c.errs.add(l.at, "%s is not known here, so it would do nothing: remove the line", l.name)
	case c.given[l.name]:
		c.noteOverridden(l, l.name)
	default:
		c.errs.add(l.at, "%s is no line of a redis.conf: remove it, and if the node is to have this setting, use --%s or %s, or a TOML file", l.name, l.name, envName(l.name))
	}
}

// isFlag reports whether serve has a flag with a name.
func isFlag(name string) bool {
	return slices.ContainsFunc(Groups, func(g cli.FlagGroup) bool { return slices.Contains(g.Flags, name) })
}

// startupParameters can be set only at startup, and have an effect.
var startupParameters = []string{"aclfile", "bind", "port", "dir", "databases", "enable-debug-command", "unixsocket", "unixsocketperm"}

// unusedLines returns the names of the harmless lines that the node never sees. The node logs the
// other harmless ones itself, as it does for CONFIG SET.
func (c *redisConf) unusedLines() (names []string) {
	for _, name := range slices.Sorted(maps.Keys(c.last)) {
		known, settable := c.draft.Find(name)
		_, isJudged := unsupportedLines[name]
		isImmutable := known != "" && !settable && !isJudged && !slices.Contains(startupParameters, name)
		if slices.Contains(harmlessLines, name) || (isImmutable || name == "activedefrag") && c.last[name].value() != c.draft.Value(name) {
			names = append(names, name)
		}
	}
	return names
}
