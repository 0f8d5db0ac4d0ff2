package settings

import (
	"flag"
	"log/slog"
	"slices"
	"strings"

	"github.com/dynaring/dynaring/cmd/internal/cli"
	"github.com/dynaring/dynaring/cmd/internal/node/config"
	"github.com/dynaring/dynaring/coordinator/eviction/maxdata"
	"github.com/dynaring/dynaring/coordinator/strict"
	"github.com/dynaring/dynaring/resp/admin"
	"github.com/dynaring/dynaring/resp/backup/destination"
)

// Settings are the values of the flags of `serve`.
type Settings struct {
	Node   config.Config
	File   string
	Unused []string // the harmless lines of a redis.conf that have no effect, for the log
	Notes  []string // warnings about the file, for the log

	RedisData RedisData
}

// BackupFlags are the flags for the backups that a cluster makes of itself.
var BackupFlags = append([]string{"backup-to", "backup-schedule", "backup-keep", "backup-rdb-version"}, destination.S3Flags...)

// ClusterFlags are the flags for settings of the whole cluster. Each is a parameter of CONFIG.
var ClusterFlags = []string{maxdata.MaxDataName, admin.MaxmemoryName, maxdata.PolicyName, maxdata.DatabasesName, strict.ParameterName}

// Groups arranges the help; every flag of serve is in one group.
var Groups = []cli.FlagGroup{
	{Title: "Name and addresses", Flags: []string{"name", "addr", "addr-mode", "cluster-addr", "cluster-replica-addr", "peer-addr", "gossip-addr", "http-addr", "sentinel-addr", "sentinel-name", "sentinel-no-replicas", "replica-addr", "advertise-host", "unixsocket", "unixsocketperm", "data-dir"}},
	{Title: "The cluster (n, placement, partitions and tokens are fixed when it is created)", Flags: []string{"join", "first-nodes", "n", "r", "w", "placement", "partitions", "tokens", "weight", "zone", "site", "site-suspend-after", "site-delay"}},
	{Title: "Data", Flags: []string{"durability", "pipeline-order", "lease-reads", "clock-max", "cache", "min-free-disk", "hint-limit", "whole-limit", "background-p99", "background-rate"}},
	{Title: "Eviction and strict keys (cluster-wide: a flag is applied when it is new or has changed)", Flags: ClusterFlags},
	{Title: "Backups", Flags: append([]string{saveToFlag}, BackupFlags...)},
	{Title: "Safety", Flags: []string{"requirepass", "aclfile", UserFlag, RescueFlag, "protected-mode", renameFlag, "http-auth", "cluster-secret", "cluster-secret-also"}},
	{Title: "TLS between nodes", Flags: []string{"tls-cert", "tls-key", "tls-ca", "peer-tls-transition"}},
	{Title: "TLS for clients", Flags: []string{"tls-addr", "tls-cluster-addr", "tls-cluster-replica-addr", "tls-sentinel-addr", "tls-replica-addr", "tls-cert-file", "tls-key-file", "tls-key-file-pass",
		"tls-ca-cert-file", "tls-ca-cert-dir", "tls-auth-clients", "tls-auth-clients-user"}},
	{Title: "Limits", Flags: []string{"timeout", "max-clients", "request-memory", "max-value", "max-key", "max-siblings", "databases"}},
	{Title: "The process", Flags: []string{"config", "log-level", "redis-config", "announce-redis-7-0", "compatible-with"}},
}

// Register defines the flags of serve on fs, with their defaults.
func (s *Settings) Register(fs *flag.FlagSet) {
	s.Node = config.Default()
	c := &s.Node
	fs.StringVar(&c.Name, "name", c.Name, "`NAME` unique in the cluster (default: the name stored in the\ndata directory, or the host name)")
	c.Also = []string{"[::1]:6379"}
	fs.Var(addresses{&c.Addr, &c.Also}, "addr", "`HOST:PORT,…` for standalone Redis clients; the first address is\nadvertised to the other nodes; off: serve only --tls-addr")
	fs.Var(oneOf{&c.AddrMode, []string{config.ModeBoth, config.ModeStandalone}}, "addr-mode",
		"`both|standalone` both: cluster clients can start at --addr too;\nstandalone: --addr answers as a standalone Redis does\n(default: the cluster's mode; standalone in a new cluster)")
	fs.Var(oneOf{&c.PipelineOrder, []string{config.OrderStrict, config.OrderSlot, config.OrderSlotOnly}}, "pipeline-order",
		"`strict|slot|slot-only` which pipelined commands wait for earlier\nones on other hash slots: with strict, all (cluster ports use slot);\nwith slot, pushes and deletes; with slot-only, just PUBLISH,\nscripts and transactions")
	fs.BoolVar(&c.LeaseReads, "lease-reads", false, "a slot leader answers its own clients' reads without a quorum;\nafter a pause that stops the machine's clock, reads can be stale")
	fs.StringVar(&c.ClusterAddr, "cluster-addr", "", "`HOST:PORT` for cluster-aware clients: the node is one member\nof a Redis Cluster; or off (default: --addr's port + 3000)")
	fs.StringVar(&c.PeerAddr, "peer-addr", "", "`HOST:PORT` for the other nodes (default: --addr's port + 10000)")
	fs.StringVar(&c.GossipAddr, "gossip-addr", "", "`HOST:PORT` for membership, TCP and UDP\n(default: --addr's port + 1000)")
	fs.StringVar(&c.HTTPAddr, "http-addr", "", "`HOST:PORT` for the console, metrics and health, or off\n(default: --addr's port + 2000)")
	fs.Var(addresses{&c.SentinelAddr, &c.SentinelAlso}, "sentinel-addr", "`HOST:PORT,…` for Sentinel clients; 26379 is the usual port")
	fs.Var((*list)(&c.SentinelNames), "sentinel-name", "`NAME,…` the master's name in the settings of Sentinel clients\n(default: mymaster)")
	fs.BoolVar(&c.SentinelNoReplicas, "sentinel-no-replicas", false, "SENTINEL REPLICAS lists no nodes, and --replica-addr has no default")
	fs.Var(addresses{&c.ReplicaAddr, &c.ReplicaAlso}, "replica-addr", "`HOST:PORT,…` for clients that read from replicas: the node reports the\nrole of a replica there; or off (default: --addr's port + 12000; off\nwith --cluster-addr or --advertise-host, unless Sentinel is on)")
	fs.Var(addresses{&c.ClusterReplicaAddr, &c.ClusterReplicaAlso}, "cluster-replica-addr", "`HOST:PORT,…` for cluster clients: each port is a replica to read from; or off\n(default: --addr's port + 13000, with --zone also + 14000;\noff with --cluster-addr or --advertise-host)")
	fs.StringVar(&c.AdvertiseHost, "advertise-host", "", "`HOST` the host that other nodes connect to (default: --addr's host)")
	fs.StringVar(&c.UnixSocket, "unixsocket", "", "`FILE` a Unix socket for local clients, in addition to --addr")
	fs.Var((*permissions)(&c.UnixSocketPerm), "unixsocketperm", "`MODE` its permissions, such as 770 (default: by the umask)")
	fs.StringVar(&c.DataDir, "data-dir", "", "`DIR` the data directory (default: ./dynaring-data/NAME;\nwithout --name, the only directory in ./dynaring-data)")

	fs.Var((*list)(&c.Join), "join", "`HOST:PORT,…` gossip addresses of the cluster's nodes, the same\nlist on all of them; this node's own may be in it")
	fs.Var((*list)(&c.FirstNodes), "first-nodes", "`NAME,…` the nodes that create the cluster once all of them\nanswer at --join; use the same list on all nodes, and never change it")
	fs.Var((*cli.Number)(&c.N), "n", "`NUMBER` replicas of each key")
	fs.Var((*cli.Number)(&c.R), "r", "`NUMBER` read quorum: replicas that a read waits for")
	fs.Var((*cli.Number)(&c.W), "w", "`NUMBER` write quorum: replicas that a write waits for")
	fs.StringVar(&c.Placement, "placement", c.Placement, "`RULE` how slots are assigned to nodes: equal, fixed or tokens")
	fs.Var((*cli.Number)(&c.Partitions), "partitions", "`NUMBER` ring partitions, a power of two up to 16384;\nwith --placement tokens, 16384 unless set")
	fs.Var((*cli.Number)(&c.Tokens), "tokens", "`NUMBER` tokens per unit of weight, with --placement\nfixed or tokens")
	fs.Var((*cli.Number)(&c.Weight), "weight", "`NUMBER` share of the data, relative to the other nodes")
	fs.StringVar(&c.Zone, "zone", c.Zone, "`NAME` failure domain: a key's replicas are spread over zones")
	fs.StringVar(&c.Site, "site", c.Site, "`NAME` data centre: each site has its own replicas of every key,\nand serves its clients by itself")
	fs.DurationVar(&c.SuspendAfter, "site-suspend-after", c.SuspendAfter, "`TIME` how long another site may be unreachable before it is\nsuspended, so that deleted keys free their space")
	fs.DurationVar(&c.SiteDelay, "site-delay", c.SiteDelay, "`TIME` artificial latency between sites, each way, to try\nthem on one machine")

	fs.StringVar(&c.Durability, "durability", c.Durability, "`MODE` when writes are fsynced: always, one or interval")
	fs.Var((*cli.Number)(&c.ClockMax), "clock-max", "`NUMBER` entries in a vector clock, before the oldest is pruned")
	c.CacheBytes = unsetSize // until it is known how many nodes share the machine
	fs.Var((*cacheSize)(&c.CacheBytes), "cache", "`SIZE` memory for the caches")
	fs.Var((*size)(&c.MinFreeDisk), "min-free-disk", "`SIZE` disk reserve: writes are refused when less is free")
	fs.Var((*size)(&c.WholeLimit), "whole-limit", "`SIZE` the most that one transaction or script may write")
	fs.Var((*size)(&c.HintLimit), "hint-limit", "`SIZE` missed writes (hints) kept for each unreachable node;\nbeyond this, that node runs a full comparison on its return")
	fs.Var(orOff{(*period)(&c.BackgroundP99), "write a time as 500us or 10ms, or off"}, "background-p99", "`TIME` repair and transfers back off while the p99 of local\nreads exceeds this; off: they never back off")
	fs.Var(orOff{(*size)(&c.BackgroundRate), "write a size as 100MiB, or off"}, "background-rate", "`SIZE` maximum bytes per second of repair and transfers, or off")

	fs.Var(parameterValue{maxdata.MaxDataName, &c.MaxData}, maxdata.MaxDataName, "`SIZE` limit on the keys and values on each node, as in 20gb\n(default: no limit)")
	fs.Var(parameterValue{admin.MaxmemoryName, &c.MaxMemory}, admin.MaxmemoryName, "`SIZE` Redis's name for --max-data, which wins if both are given")
	fs.Var(parameterValue{maxdata.PolicyName, &c.MaxMemoryPolicy}, maxdata.PolicyName, "`POLICY` which keys to evict, as in Redis: allkeys-lru, volatile-ttl, …\n(default: noeviction)")
	fs.Var(parameterValue{maxdata.DatabasesName, &c.EvictDatabases}, maxdata.DatabasesName, "`NUMBER,…` the databases whose keys may be evicted (default: all)")
	fs.Var(prefixesValue{parameterValue{strict.ParameterName, &c.StrictPrefixes}}, strict.ParameterName, "`PREFIXES` keys with these prefixes need a majority of their replicas,\nas in \"stock: lock:\" (repeats add up)")

	fs.StringVar(&c.Backups.To, "backup-to", "", "`FOLDER` where scheduled backups go: a folder, or s3://BUCKET/PREFIX")
	fs.StringVar(&c.Backups.Schedule, "backup-schedule", c.Backups.Schedule, "`WHEN` an interval (6h), a cron line in UTC (\"0 3 * * *\"),\nor off: only for BGSAVE")
	fs.Var((*cli.Number)(&c.Backups.Keep), "backup-keep", "`NUMBER` how many scheduled backups to keep, and how many\nmade by BGSAVE")
	fs.Var((*cli.Number)(&c.Backups.RDBVersion), "backup-rdb-version", "`NUMBER` 10, which Valkey and Redis 7.0 load without the expiries of hash fields;\n12; or 0, which is 12 if a field expires, and otherwise 10")
	fs.StringVar(&c.Backups.SaveTo, saveToFlag, "", "`FILE` the file that SAVE and BGSAVE write, like Redis's dump.rdb")
	c.Backups.S3.Register(fs)

	fs.StringVar(&c.RequirePass, "requirepass", "", "`PASSWORD` the password that clients must give; changing it at one\nnode changes it on all nodes")
	registerUsers(fs, c)
	fs.Var((*yesNo)(&c.ProtectedMode), "protected-mode", "`yes|no` without a password, serve this machine's clients only")
	fs.Var((*renames)(&c.Renames), renameFlag, "`COMMAND,…` commands to disable; \"COMMAND NEW\" renames one\n(may be repeated)")
	fs.BoolVar(&c.HTTPAuth, "http-auth", false, "protect the HTTP port with the clients' ACL users and TLS")
	fs.StringVar(&c.ClusterSecret, "cluster-secret", "", "`SECRET` shared by the nodes; required unless the peer and\ngossip ports are on loopback")
	fs.StringVar(&c.SecretAlso, "cluster-secret-also", "", "`SECRET` a second secret to accept during a rotation")
	fs.StringVar(&c.TLSCert, "tls-cert", "", "`FILE` PEM: the node's certificate")
	fs.StringVar(&c.TLSKey, "tls-key", "", "`FILE` PEM: its key")
	fs.StringVar(&c.TLSCA, "tls-ca", "", "`FILE` PEM: the CA of all nodes' certificates")
	fs.BoolVar(&c.PeerTLSTransition, "peer-tls-transition", false, "accept nodes without --tls-cert too, while TLS between nodes\nis turned on or off")

	registerClientTLS(fs, c)

	fs.Var((*period)(&c.Timeout), "timeout", "`TIME` time limit of a request, as in 500ms or 2s")
	fs.Var((*cli.Number)(&c.MaxClients), "max-clients", "`NUMBER` client connections")
	c.RequestMemory = unsetSize
	fs.Var((*requestMemory)(&c.RequestMemory), "request-memory", "`SIZE` memory that one command or transaction may take;\n0: no limit")
	fs.Var((*size)(&c.MaxValue), "max-value", "`SIZE` maximum size of a value, field or member")
	fs.Var((*size)(&c.MaxKey), "max-key", "`SIZE` maximum size of a key")
	fs.Var((*cli.Number)(&c.MaxSiblings), "max-siblings", "`NUMBER` siblings that a write may leave in a key")
	fs.Var((*cli.Number)(&c.Databases), "databases", "`NUMBER` how many databases clients can SELECT; the same on\nall nodes. Cluster-aware clients have database 0 only")

	fs.StringVar(&s.File, "config", "", "`FILE` TOML, in which every flag may be a key; or a redis.conf:\nRedis's lines, and the flags for Sentinel, TLS for clients,\nusers, backups, --addr-mode, --http-auth, --peer-tls-transition,\n--compatible-with, --pipeline-order, --lease-reads and\n--request-memory")
	fs.Var((*parameters)(&c.RedisConfig), RedisConfigFlag, "`LINE` a line of redis.conf, for a parameter that has no flag\n(may be repeated)")
	fs.StringVar(&c.CompatibleWith, "compatible-with", "", "`RELEASE` keep the peer protocol and data format of that release,\nso that an upgrade from it can be rolled back")
	fs.BoolVar(&c.Redis70, "announce-redis-7-0", false, "XINFO and CLIENT INFO keep the fields of Redis 7.0, as go-redis\nbefore 9.2 needs, whatever announce-redis-version says")
	fs.TextVar(&c.LogLevel, "log-level", slog.LevelInfo, "`LEVEL` what to log: debug, info, warn or error")
}

// registerClientTLS defines the flags of TLS for clients.
func registerClientTLS(fs *flag.FlagSet, c *config.Config) {
	fs.Var(addresses{&c.TLSAddr, &c.TLSAlso}, "tls-addr", "`HOST:PORT,…` as --addr, over TLS")
	fs.StringVar(&c.TLSClusterAddr, "tls-cluster-addr", "", "`HOST:PORT` as --cluster-addr, over TLS, or off\n(default: --tls-addr's port + 3000)")
	fs.Var(addresses{&c.TLSSentinelAddr, &c.TLSSentinelAlso}, "tls-sentinel-addr", "`HOST:PORT,…` as --sentinel-addr, over TLS")
	fs.Var(addresses{&c.TLSReplicaAddr, &c.TLSReplicaAlso}, "tls-replica-addr", "`HOST:PORT,…` as --replica-addr, over TLS\n(default: likewise, from --tls-addr)")
	fs.Var(addresses{&c.TLSClusterReplicaAddr, &c.TLSClusterReplicaAlso}, "tls-cluster-replica-addr", "`HOST:PORT,…` as --cluster-replica-addr, over TLS\n(default: likewise, from --tls-addr)")
	certs := &c.ClientCerts
	fs.StringVar(&certs.CertFile, "tls-cert-file", "", "`FILE` PEM: the certificate that clients are shown, and its chain")
	fs.StringVar(&certs.KeyFile, "tls-key-file", "", "`FILE` PEM: its key")
	fs.StringVar(&certs.KeyFilePass, "tls-key-file-pass", "", "`PASSWORD` the key's password, if it is encrypted")
	fs.StringVar(&certs.CACertFile, "tls-ca-cert-file", "", "`FILE` PEM: the CAs of clients' certificates")
	fs.StringVar(&certs.CACertDir, "tls-ca-cert-dir", "", "`DIR` a folder of such files")
	fs.Var(oneOf{&certs.AuthClients, []string{"yes", "no", "optional"}}, "tls-auth-clients", "`yes|no|optional` whether clients need a certificate")
	fs.Var(oneOf{&certs.AuthClientsUser, []string{"CN", "off"}}, "tls-auth-clients-user", "`CN|off` log a client in as the user that the common name\nof its certificate names")
}

// Resolve records which flags were set, on the command line, in the environment or in the file,
// and derives the dependent defaults: quorums are capped at N, and the cache size follows the
// machine's memory.
func (s *Settings) Resolve(fs *flag.FlagSet) {
	c := &s.Node
	c.Explicit = map[string]bool{}
	fs.Visit(func(f *flag.Flag) { c.Explicit[f.Name] = true })
	c.RedisConfig = slices.DeleteFunc(slices.Clone(c.RedisConfig), func(p admin.Parameter) bool {
		name := strings.ToLower(p.Name) // --redis-config may stand in for a flag of TLS for clients
		return isClientTLSFlag(name) && (c.Explicit[name] || fs.Set(name, p.Value) == nil)
	})
	resolveSingleNode(c)
	DivideMemory(c, 1)
	if c.N < 1 {
		return // Validate reports it
	}
	if !c.Explicit["r"] {
		c.R = min(c.R, c.N)
	}
	if !c.Explicit["w"] {
		c.W = min(c.W, c.N)
	}
}

// RedisConfigFlag is the flag for parameters of CONFIG that have no flag of their own.
const RedisConfigFlag = "redis-config"

// parameterFlags maps parameters of CONFIG to their own flags, if they have one.
var parameterFlags = map[string]string{
	"requirepass": "requirepass", "maxclients": "max-clients", "loglevel": "log-level",
	"protected-mode": "protected-mode", "proto-max-bulk-len": "max-value",
	"tls-cert-file": "tls-cert-file", "tls-key-file": "tls-key-file", "tls-key-file-pass": "tls-key-file-pass",
	"tls-ca-cert-file": "tls-ca-cert-file", "tls-ca-cert-dir": "tls-ca-cert-dir",
	"tls-auth-clients": "tls-auth-clients", "tls-auth-clients-user": "tls-auth-clients-user",
}

// isClientTLSFlag reports whether a parameter of CONFIG is also a flag of TLS for clients.
func isClientTLSFlag(name string) bool {
	return strings.HasPrefix(name, "tls-") && parameterFlags[name] != ""
}
