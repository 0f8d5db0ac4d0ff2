package admin

import (
	"log/slog"
	"slices"
	"strings"

	"github.com/dynaring/dynaring/coordinator/command/proto"
	"github.com/dynaring/dynaring/coordinator/eviction/maxdata"
)

// Every parameter is of one of three classes, so that none is accepted in silence and then ignored:
//
//   - effective: the server acts on it.
//   - a safeguard: in Redis it protects or bounds something, and here it does not. The log warns.
//   - inert: it tunes a part of Redis that does not exist here. The log mentions it.

// effective are the parameters that CONFIG SET can set and that the server acts on.
var effective = append([]string{
	"acl-pubsub-default", "acllog-max-len", "busy-reply-threshold", "client-output-buffer-limit", "latency-monitor-threshold", "latency-tracking",
	"latency-tracking-info-percentiles", "loglevel", "maxclients", "maxmemory-clients", "protected-mode",
	"proto-max-bulk-len", "requirepass", "slowlog-log-slower-than", "slowlog-max-len", "timeout", "tls-cluster", "tracking-table-max-keys",
}, ClusterParameterNames...)

// Parameters of TLS that are effective while a port speaks TLS, and while tls-cluster is yes.
var (
	sharedTLSFiles = []string{"tls-ca-cert-file", "tls-ca-cert-dir", "tls-cert-file", "tls-key-file", "tls-key-file-pass"}
	ofTLSPorts     = slices.Concat(sharedTLSFiles, []string{
		"tls-auth-clients", "tls-auth-clients-user", "tls-protocols", "tls-ciphers", "tls-session-caching", "tls-session-cache-timeout",
	})
	ofMigrate = slices.Concat(sharedTLSFiles, []string{"tls-client-cert-file", "tls-client-key-file", "tls-client-key-file-pass"})
)

func isOfTLSPorts(p *parameter) bool { return slices.Contains(ofTLSPorts, p.name) }

// safeguard is a group of parameters that promise something which this server does not do.
type safeguard struct {
	names   string // separated by blanks; a name that ends in * is a prefix
	warning string // what the server does instead, and how to get what was asked for
	// unmet reports whether the value of p asks for something that the server does not do; nil:
	// any value but the default does.
	unmet func(c *config, p *parameter) bool
}

const (
	noClientTLS  = "clients' connections are not encrypted: start the node with --tls-addr"
	fixedTLSPort = "that port is not encrypted or opened while the node runs: start it with --tls-addr, or with tls-port in its redis.conf"
)

// safeguards are searched in order.
var safeguards = []safeguard{
	{names: "maxmemory", warning: "no keys are evicted for it, and no writes are refused: data are on disk; " +
		"set max-data to bound each node's data, and --cache to size the memory: see docs/guide/cache.md"},
	{names: "maxmemory-policy evict-databases", warning: "no keys are evicted until max-data is set: see docs/guide/cache.md", unmet: isSetWithoutBound},
	{names: "maxmemory-clients", warning: "a share of maxmemory 0 sets no limit at all: give a size", unmet: isPercentOfUnlimited},
	{names: "client-output-buffer-limit", warning: "its class replica is ignored: --hint-limit bounds what is kept for other nodes", unmet: limitsReplicas},
	{names: "proto-max-bulk-len", warning: "a value has 512 MiB at most", unmet: exceedsMaxBulk},
	{names: "client-query-buffer-limit", warning: "--max-value and the limit on the size of one command bound what a client sends"},

	{names: "appendfsync", warning: "writes are not synced on every replica before they are acknowledged: start the node with --durability always",
		unmet: syncsTooRarely},
	{names: "save", warning: "no dump.rdb is written at intervals: the data directory is always up to date, and --backup-to makes backups: see docs/operate/backup.md"},
	{names: "auto-aof-rewrite-*", warning: "there is no append-only file: files are compacted continuously, and --min-free-disk bounds the disk"},
	{names: "min-replicas-*", warning: "--w says how many nodes must store a write"},
	{names: "replica-serve-stale-data cluster-allow-* cluster-require-full-coverage cluster-replica-* cluster-migration-barrier",
		warning: "there is no failover: a key is served while --r of its owners answer a read, and --w nodes store a write"},
	{names: "cluster-node-timeout repl-timeout", warning: "a silent node is passed over within a second, and --timeout bounds a request"},
	{names: "cluster-link-sendbuf-limit repl-backlog-*", warning: "--hint-limit bounds what is kept for other nodes"},
	{names: "propagation-error-behavior replica-ignore-disk-write-errors", warning: "a node whose disk fails always stops"},

	{names: "tls-port", warning: fixedTLSPort, unmet: func(c *config, p *parameter) bool { return c.named(p.name) != c.tlsPort }},
	{names: "tls-cluster", warning: "it encrypts MIGRATE alone: traffic between nodes is encrypted by --tls-cert, --tls-key and --tls-ca"},
	{names: "tls-replication", warning: "traffic between nodes is encrypted by --tls-cert, --tls-key and --tls-ca"},
	{names: "tls-client-*", warning: "only MIGRATE uses it, after tls-cluster yes", unmet: isSetInVain},
	{names: strings.Join(sharedTLSFiles, " "), warning: "only MIGRATE uses it, after tls-cluster yes; " + noClientTLS, unmet: isSetInVain},
	{names: "tls-ciphersuites", warning: "Go always offers AES-128-GCM, AES-256-GCM and ChaCha20-Poly1305 in TLS 1.3"},
	{names: "tls-dh-params-file", warning: "Go exchanges keys only on elliptic curves, which need no such file"},
	{names: "tls-prefer-server-ciphers", warning: "Go chooses the cipher suite by its own order, and by the hardware of both ends"},
	{names: "tls-session-cache-size", warning: "sessions are resumed by tickets, which take no memory on the node"},
	{names: "tls-*", warning: noClientTLS, unmet: isSetInVain},
	{names: "masterauth masteruser", warning: "nodes authenticate each other by --cluster-secret"},
	{names: "bind-source-addr socket-mark-id", warning: "outgoing connections are unmarked, and the routing table chooses their source address"},
	{names: "cluster-announce-* replica-announce-*", warning: "--advertise-host says where others reach this node"},
	{names: "cluster-port", warning: "nodes talk to each other at --peer-addr and --gossip-addr"},
	{names: "enable-debug-command", warning: "DEBUG is open to clients on this machine, and to no others"},
	{names: "hide-user-data-from-log", warning: "the log may name keys and users"},
	{names: "locale-collate", warning: "SORT ALPHA and Lua compare strings by their bytes, as in the locale C"},

	{names: "tcp-keepalive", warning: "idle connections are always probed after 15 seconds"},
	{names: "tcp-backlog", warning: "the backlog is the system's (net.core.somaxconn), and --max-clients bounds the connections"},
	{names: "shutdown-*", warning: "SIGTERM and SIGINT always sync and stop cleanly; a second one ends the process at once"},
	{names: "oom-score-adj*", warning: "let the service manager set it, as by OOMScoreAdjust= of systemd"},
	{names: "server-cpulist bio-cpulist aof-rewrite-cpulist bgsave-cpulist", warning: "bound the processors by taskset, or CPUAffinity= of systemd"},
	{names: "daemonize logfile pidfile syslog-* crash-log-enabled", warning: "the process stays in the foreground, writes no pid file, and logs everything to stderr"},
}

func isPercentOfUnlimited(c *config, p *parameter) bool {
	return strings.HasSuffix(c.named(p.name), "%") && c.named("maxmemory") == "0"
}

// isSetWithoutBound reports whether a parameter asks for eviction, or for a limit, in vain.
func isSetWithoutBound(c *config, p *parameter) bool {
	return c.named(p.name) != p.byDefault && c.named(maxdata.MaxDataName) == "0"
}

func exceedsMaxBulk(c *config, p *parameter) bool {
	size, _ := parseMemory(c.named(p.name))
	return size > proto.MaxBulk
}

func limitsReplicas(c *config, p *parameter) bool {
	asked, _ := outputLimit(c.named(p.name), "replica") // both values have been checked
	usual, _ := outputLimit(p.byDefault, "replica")
	return asked != usual
}

func syncsTooRarely(c *config, p *parameter) bool {
	return c.named(p.name) == "always" && !c.syncsEveryWrite
}

func isSetInVain(c *config, p *parameter) bool {
	return c.named(p.name) != p.byDefault && !c.takesEffect(p)
}

// safeguardOf returns the safeguard that a parameter belongs to, or nil.
func safeguardOf(name string) *safeguard {
	for i, s := range safeguards {
		for pattern := range strings.FieldsSeq(s.names) {
			if prefix, open := strings.CutSuffix(pattern, "*"); name == pattern || open && strings.HasPrefix(name, prefix) {
				return &safeguards[i]
			}
		}
	}
	return nil
}

// warning returns the warning for p's current value, or "" if the server does what the value
// asks for.
func (c *config) warning(p *parameter) string {
	s := safeguardOf(p.name)
	if s == nil || s.unmet == nil && c.named(p.name) == p.byDefault || s.unmet != nil && !s.unmet(c, p) {
		return ""
	}
	if !maxdata.IsKnownToRedis(p.name) {
		return p.name + " is set, but " + s.warning
	}
	return p.name + " does not do here what it does in Redis: " + s.warning
}

// takesEffect reports whether the server acts on p now.
func (c *config) takesEffect(p *parameter) bool {
	return slices.Contains(effective, p.name) ||
		c.servesTLS && (isOfTLSPorts(p) || p.name == "tls-port") ||
		c.named("tls-cluster") == yes && slices.Contains(ofMigrate, p.name)
}

// logIgnored logs which of the parameters, which have just been set, have no effect. It logs no
// values: some are passwords.
func (c *config) logIgnored(log *slog.Logger, params []*parameter) {
	var inert []string
	for _, p := range params {
		switch text := c.warning(p); {
		case text != "":
			log.Warn(text)
		case p.name == "appendonly" || p.name == "appendfsync": // in a redis.conf they have had an effect
			log.Info("writes are always logged to disk, and the start of the node decides when they are synced: by --durability, or by redis.conf",
				"parameter", p.name, "every write is synced", c.syncsEveryWrite)
		case !c.takesEffect(p):
			inert = append(inert, p.name)
		}
	}
	if len(inert) > 0 {
		log.Info("these parameters are kept for CONFIG GET, and have no effect here", "parameters", strings.Join(inert, ","))
	}
}
