package config

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/dynaring/dynaring/antientropy/pace"
	"github.com/dynaring/dynaring/antientropy/sites"
	"github.com/dynaring/dynaring/cmd/internal/node/certs"
	"github.com/dynaring/dynaring/coordinator/eviction/maxdata"
	"github.com/dynaring/dynaring/coordinator/plan"
	"github.com/dynaring/dynaring/coordinator/strict"
	"github.com/dynaring/dynaring/coordinator/txn"
	"github.com/dynaring/dynaring/resp"
	"github.com/dynaring/dynaring/resp/acl/userfile"
	"github.com/dynaring/dynaring/resp/admin"
	"github.com/dynaring/dynaring/resp/backup"
	"github.com/dynaring/dynaring/resp/dispatch"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/ring/upgrade"
	"github.com/dynaring/dynaring/storage"
)

// Offsets of the derived ports from the port of Config.MainAddr.
const (
	gossipPortOffset  = 1000
	httpPortOffset    = 2000
	clusterPortOffset = 3000
	peerPortOffset    = 10000
	// No default port of a second node can be at this offset, unless the two collide elsewhere too.
	replicaPortOffset = 12000
	// The replica ports of the cluster view. A node with a zone has both, so that a shard spans three zones.
	clusterReplicaPortOffset, zoneReplicaPortOffset = 13000, 14000
)

// Off as an address for clients or for HTTP means that the port is not opened.
const Off = "off"

// HTTPOff as Config.HTTPAddr means that no HTTP is served.
const HTTPOff = Off

// Config holds the settings of `dynaring serve`, one field per flag. Start from [Default];
// [Config.Complete] fills in the derived values.
type Config struct {
	Name string // unique in the cluster; "": the name stored in the data directory, else the host name

	Addr        string   // RESP, plain view: host:port, or Off
	Also        []string // further addresses of the plain view
	AddrMode    string   // of the plain view: ModeBoth or ModeStandalone; "": the cluster's
	ClusterAddr string   // RESP, cluster view; default: Addr's port + 3000
	ClusterAlso []string // further addresses of the cluster view; default: from Also, likewise

	// The same views over TLS, and the ports for clients of Sentinel. "" or Off: none, except
	// that TLSClusterAddr derives from TLSAddr as ClusterAddr does from Addr.
	TLSAddr, TLSClusterAddr, SentinelAddr, TLSSentinelAddr string
	TLSAlso, TLSClusterAlso, SentinelAlso, TLSSentinelAlso []string

	// Where the node answers as a replica, or Off. For the defaults, see completeReplicaPorts.
	ReplicaAddr, TLSReplicaAddr, ClusterReplicaAddr, TLSClusterReplicaAddr string
	ReplicaAlso, TLSReplicaAlso, ClusterReplicaAlso, TLSClusterReplicaAlso []string

	SentinelNames      []string // of the master; none: DefaultSentinelName
	SentinelNoReplicas bool
	ClientCerts        ClientCerts

	PeerAddr      string // internal protocol; default: Addr's port + 10000
	GossipAddr    string // memberlist, TCP and UDP; default: Addr's port + 1000
	HTTPAddr      string // the console, metrics and health, or "off"; default: Addr's port + 2000
	UnixSocket    string // path of a socket for clients on this machine, plain view; "": none
	AdvertiseHost string // host that other nodes and clients are told to connect to; default: Addr's host

	UnixSocketPerm fs.FileMode // 0: as the umask says

	Join    []string // gossip addresses of the cluster's nodes; none: the node can only found a cluster
	DataDir string   // default: ./dynaring-data/NAME; without Name: the only one there

	FirstNodes []string // names of the nodes that found the cluster by themselves; none: an operator does

	N, R, W    int    // replication factor, read quorum, write quorum
	Placement  string // how slots are assigned: one of ring.Placements
	Partitions int    // number of ring partitions: a power of two
	Tokens     int    // tokens of a node of weight 1; for placements that use tokens
	Weight     int    // share of the ring, relative to the other nodes
	Zone       string // failure domain: owners are spread over zones
	Site       string // data centre: each site has its own owners of every key
	// SuspendAfter is how long another site may be silent before this one goes on without it.
	SuspendAfter time.Duration
	// SiteDelay is an artificial one-way delay on the peer connections that the node opens to other sites.
	SiteDelay time.Duration

	Durability  string // "always", "one" or "interval"
	ClockMax    int    // pairs kept in a vector clock
	CacheBytes  int64  // memory for caches, in bytes
	MinFreeDisk int64  // bytes to be left free: writes are refused below it
	HintLimit   int64  // bytes of hints kept for one unreachable node
	WholeLimit  int64  // bytes that a transaction may write
	// BackgroundP99 is the target for the latency of local storage reads. When their 99th
	// percentile exceeds it, background work slows down; 0: it never does.
	BackgroundP99 time.Duration
	// BackgroundRate limits background transfers, in bytes per second; 0: no limit.
	BackgroundRate int64

	Backups backup.Settings // that the cluster makes of itself

	RequirePass   string // password of clients; "" for none
	ProtectedMode bool   // without a password, serve loopback clients only
	HTTPAuth      bool   // the HTTP port has the clients' users and TLS

	Users          userfile.Source // that seed the cluster's
	RescuePassword string          // of a user of this node alone, who may do everything; "": none

	ClusterSecret string // shared by the members; required unless the node listens only on loopback
	SecretAlso    string // a second secret that is accepted during a rotation
	TLSCert       string // PEM files for the peer protocol, all three or none
	TLSKey        string
	TLSCA         string

	PeerTLSTransition bool // a node with these files also works with peers that have none

	Timeout       time.Duration // of one request
	MaxClients    int           // client connections
	MaxValue      int64         // bytes of a value
	RequestMemory int64         // bytes that one command or transaction may take; 0: no limit
	MaxKey        int64         // bytes of a key
	MaxSiblings   int           // versions that a client write may leave in a cell
	Databases     int           // how many databases clients of the plain view can select

	PipelineOrder string // one of PipelineOrders
	LeaseReads    bool   // a slot's leader answers reads by itself, which rests on clocks

	Redis70 bool // announce Redis 7.0, and leave the later fields out of replies

	LogLevel slog.Level
	// Renames are the commands that clients know by another name, or not at all.
	Renames []dispatch.Rename
	// RedisConfig holds parameters that the node sets when it starts, as CONFIG SET does.
	RedisConfig []admin.Parameter
	// The flags that seed the cluster's bound on data, as CONFIG SET takes them; "": not given.
	MaxData, MaxMemory, MaxMemoryPolicy, EvictDatabases string
	// StrictPrefixes seeds the cluster's setting likewise.
	StrictPrefixes string
	// NoDebug refuses DEBUG to local clients too.
	NoDebug bool

	// CompatibleWith is the release whose peer protocol and data format the node keeps; "": its own.
	CompatibleWith string

	// Version is what INFO and STATUS report as dynaring_version.
	Version string
	// Explicit holds the names of the flags that the operator set, by whatever means. A joining
	// node whose explicit n, placement, partitions or tokens differ from the cluster's is
	// refused. For flags that are not explicit, it adopts the cluster's values.
	Explicit map[string]bool
}

// Valid ranges of settings.
const (
	maxNameLen    = 64
	maxAddrs      = 16
	maxFirstNodes = 100
	maxClockMax   = 1 << 16
	// minSuspendAfter is well above the restart of a node.
	minSuspendAfter = 10 * time.Second
	// maxSiteDelay is half of the longest round trip between sites, which leaves time for a handshake.
	maxSiteDelay  = 300 * time.Millisecond
	maxSiblings   = 1 << 16
	maxKeySize    = 1 << 20
	maxValueSize  = 512 << 20 // Redis's own limit
	MinCache      = 8 << 20
	minTimeout    = 10 * time.Millisecond
	minThreshold  = 100 * time.Microsecond
	maxTimeout    = time.Minute
	maxMaxClients = 1 << 20
)

// Values of Config.AddrMode.
const (
	ModeBoth       = "both"       // cluster clients can start at the plain view
	ModeStandalone = "standalone" // the plain view says that there is no cluster
)

// Values of Config.PipelineOrder.
const (
	OrderSlot     = "slot"
	OrderSlotOnly = "slot-only"
	OrderStrict   = "strict"
)

// PipelineOrders has the meaning of each of these.
var PipelineOrders = map[string]plan.Order{OrderSlot: plan.DataFirst, OrderSlotOnly: plan.SlotOnly, OrderStrict: plan.Strict}

// Default returns the settings of a node that is started without flags.
func Default() Config {
	return Config{
		Addr:           "127.0.0.1:6379",
		PipelineOrder:  OrderStrict,
		ClientCerts:    ClientCerts{AuthClients: "yes", AuthClientsUser: "off"},
		N:              3,
		R:              2,
		W:              2,
		Placement:      ring.PlacementEqual,
		Partitions:     256,
		Tokens:         128,
		Weight:         1,
		Durability:     "always",
		ClockMax:       10,
		SuspendAfter:   sites.DefaultSuspendAfter,
		CacheBytes:     128 << 20,
		MinFreeDisk:    64 << 20,
		HintLimit:      256 << 20,
		WholeLimit:     txn.DefaultMaxBytes,
		BackgroundP99:  pace.DefaultThreshold,
		BackgroundRate: pace.DefaultMaxRate,
		Backups:        backup.Settings{Schedule: backup.DefaultSchedule, Keep: backup.DefaultKeep},
		ProtectedMode:  true,
		Timeout:        500 * time.Millisecond,
		MaxClients:     10000,
		MaxValue:       64 << 20,
		MaxKey:         64 << 10,
		MaxSiblings:    128,
		Databases:      resp.DefaultDatabases,
		Version:        "devel",
	}
}

// Complete returns the config with the derived values filled in: the addresses that follow from
// MainAddr, the advertised host and the data directory. A missing name stays empty, because it may
// be stored in that directory.
func (c Config) Complete() (Config, error) {
	mapped := c.mayMapPorts()
	if err := c.completeClientPorts(); err != nil {
		return c, err
	}
	main := c.mainListener()
	host, _, err := splitAddr(main.Flag, main.Addr)
	if err != nil {
		return c, err
	}
	for _, d := range []struct {
		flag   string
		field  *string
		offset int
	}{
		{"peer-addr", &c.PeerAddr, peerPortOffset},
		{"gossip-addr", &c.GossipAddr, gossipPortOffset},
		{"http-addr", &c.HTTPAddr, httpPortOffset},
	} {
		if *d.field != "" {
			continue
		}
		if *d.field, err = derive(d.flag, main, d.offset); err != nil {
			return c, err
		}
	}
	c.completeReplicaPorts(mapped)
	c.AdvertiseHost = cmp.Or(c.AdvertiseHost, host)
	if len(c.SentinelNames) == 0 {
		c.SentinelNames = []string{DefaultSentinelName}
	}
	if c.DataDir == "" {
		c.DataDir, err = defaultDataDir(c.Name)
	}
	return c, err
}

// Validate reports every setting that is wrong, each in a sentence that says
// what to change.
func (c Config) Validate() error {
	c, err := c.Complete()
	if err != nil {
		return err
	}
	return errors.Join(
		c.validateName(),
		c.validateFirstNodes(),
		c.validateAddresses(),
		c.validateSentinel(),
		c.validateClusterReplicas(),
		c.validateRing(),
		c.validateLimits(),
		c.validateSecurity(),
		upgrade.CheckCompatibleWith(c.CompatibleWith),
		c.Users.Validate(),
		c.Backups.Validate(),
		c.validateClientTLS(),
		admin.CheckParameters(c.GivenParameters(), c.Protections()),
	)
}

func (c Config) validateName() error {
	if len(c.Name) > maxNameLen {
		return fmt.Errorf("--name has %d characters, at most %d are allowed", len(c.Name), maxNameLen)
	}
	if c.Name != "" && !plainWord(c.Name) {
		return fmt.Errorf("--name %q: use letters, digits, '.', '-' and '_'", c.Name)
	}
	if err := sites.CheckName(c.Site); c.Site != "" && err != nil {
		return fmt.Errorf("--site: %w", err)
	}
	if c.SiteDelay < 0 || c.SiteDelay > maxSiteDelay {
		return fmt.Errorf("--site-delay is %v, must be from 0 to %v", c.SiteDelay, maxSiteDelay)
	}
	if c.Zone != "" && (len(c.Zone) > maxNameLen || !plainWord(c.Zone)) {
		return fmt.Errorf("--zone %q: use at most %d letters, digits, '.', '-' and '_'", c.Zone, maxNameLen)
	}
	return nil
}

func (c Config) validateFirstNodes() error {
	var m errorList
	if len(c.FirstNodes) > maxFirstNodes {
		return fmt.Errorf("--first-nodes has %d names, at most %d are allowed: name three or five, and the other nodes join them", len(c.FirstNodes), maxFirstNodes)
	}
	for i, name := range c.FirstNodes {
		switch {
		case len(name) > maxNameLen || !plainWord(name):
			m.add("--first-nodes: %q is not a node's name: give the --name of each, separated by commas; their addresses go in --join", name)
		case slices.Contains(c.FirstNodes[:i], name):
			m.add("--first-nodes has %s twice: give each node its own --name, and list it once", name)
		}
	}
	isOther := func(name string) bool { return c.Name != "" && name != c.Name }
	if len(c.Join) == 0 && (len(c.FirstNodes) > 1 || slices.ContainsFunc(c.FirstNodes, isOther)) {
		m.add("--first-nodes names other nodes, but not where they are: list their gossip addresses in --join")
	}
	return errors.Join(m...)
}

// plainWord reports whether s can appear unquoted in vector clocks, logs and paths.
func plainWord(s string) bool {
	for _, r := range s {
		switch {
		case r >= 'a' && r <= 'z', r >= 'A' && r <= 'Z', r >= '0' && r <= '9', r == '.', r == '-', r == '_':
		default:
			return false
		}
	}
	return s != "" && s != "." && s != ".."
}

// errorList collects validation errors.
type errorList []error

func (m *errorList) add(format string, args ...any) { *m = append(*m, fmt.Errorf(format, args...)) }

// upTo adds an error if a flag's value is not between 1 and most.
func (m *errorList) upTo(flag string, n, most int) {
	if n < 1 || n > most {
		m.add("--%s %d: use 1 to %d", flag, n, most)
	}
}

func (c Config) validateRing() error {
	var m errorList
	if c.N < 1 || c.N > ring.MaxN {
		m.add("--n %d: a key has 1 to %d owners", c.N, ring.MaxN)
	}
	if c.R < 1 || c.R > c.N {
		m.add("--r %d: a read waits for 1 to --n (%d) replicas", c.R, c.N)
	}
	if c.W < 1 || c.W > c.N {
		m.add("--w %d: a write waits for 1 to --n (%d) replicas", c.W, c.N)
	}
	if err := admin.CheckMinReplicas(c.RedisConfig, c.N); err != nil {
		m.add("%v", err)
	}
	if !slices.Contains(ring.Placements, c.Placement) {
		m.add("--placement %q: use one of %s", c.Placement, strings.Join(ring.Placements, ", "))
	}
	if c.Partitions < 1 || c.Partitions > ring.Slots || c.Partitions&(c.Partitions-1) != 0 {
		m.add("--partitions %d: use a power of two up to %d", c.Partitions, ring.Slots)
	}
	m.upTo("tokens", c.Tokens, ring.MaxTokens)
	m.upTo("weight", c.Weight, ring.MaxWeight)
	return errors.Join(m...)
}

func (c Config) validateLimits() error {
	var m errorList
	if _, err := storage.ParseDurability(c.Durability); err != nil {
		m.add("--durability %q: use always, one or interval", c.Durability)
	}
	m.upTo("clock-max", c.ClockMax, maxClockMax)
	if c.CacheBytes < MinCache {
		m.add("--cache %d bytes: use at least %d MiB", c.CacheBytes, MinCache>>20)
	}
	if c.MinFreeDisk < 0 {
		m.add("--min-free-disk cannot be negative")
	}
	if c.HintLimit < 1 {
		m.add("--hint-limit %d bytes: use at least 1 byte", c.HintLimit)
	}
	if c.WholeLimit < txn.MinBytesLimit || c.WholeLimit > txn.MaxBytesLimit {
		m.add("--whole-limit %d bytes: use %d to %d MiB", c.WholeLimit, txn.MinBytesLimit>>20, txn.MaxBytesLimit>>20)
	}
	if c.BackgroundP99 != 0 && (c.BackgroundP99 < minThreshold || c.BackgroundP99 > maxTimeout) {
		m.add("--background-p99 %v: use %v to %v, or off", c.BackgroundP99, minThreshold, maxTimeout)
	}
	if c.BackgroundRate != 0 && c.BackgroundRate < pace.MinRate {
		m.add("--background-rate %d bytes: use at least %d KiB, or off", c.BackgroundRate, pace.MinRate>>10)
	}
	if c.SuspendAfter < minSuspendAfter {
		m.add("--site-suspend-after %v: use at least %v", c.SuspendAfter, minSuspendAfter)
	}
	if c.Timeout < minTimeout || c.Timeout > maxTimeout {
		m.add("--timeout %v: use %v to %v", c.Timeout, minTimeout, maxTimeout)
	}
	m.upTo("max-clients", c.MaxClients, maxMaxClients)
	if c.RequestMemory != 0 && c.RequestMemory < MinRequestMemory {
		m.add("--request-memory %d bytes: use at least %d MiB, or 0 for no limit", c.RequestMemory, MinRequestMemory>>20)
	}
	if c.MaxValue < 1 || c.MaxValue > maxValueSize {
		m.add("--max-value %d bytes: use 1 byte to %d MiB", c.MaxValue, maxValueSize>>20)
	}
	if c.MaxKey < 1 || c.MaxKey > maxKeySize {
		m.add("--max-key %d bytes: use 1 byte to %d MiB", c.MaxKey, maxKeySize>>20)
	}
	m.upTo("max-siblings", c.MaxSiblings, maxSiblings)
	m.upTo("databases", c.Databases, resp.MaxDatabases)
	return errors.Join(m...)
}

// Password returns requirepass, which --redis-config may give as well; "": none.
func (c Config) Password() string {
	for _, p := range slices.Backward(c.RedisConfig) {
		if strings.EqualFold(p.Name, "requirepass") {
			return p.Value
		}
	}
	return c.RequirePass
}

// Secrets returns the cluster secrets: first the one that the node presents, then a second one
// that it accepts during a rotation.
func (c Config) Secrets() (all [][]byte) {
	for _, s := range []string{c.ClusterSecret, c.SecretAlso} {
		if s != "" {
			all = append(all, []byte(s))
		}
	}
	return all
}

// Parameters returns those parameters of CONFIG that have a flag of their own and can be changed
// while the node runs.
func (c Config) Parameters() []admin.Parameter {
	protected := "yes"
	if !c.ProtectedMode {
		protected = "no"
	}
	return append([]admin.Parameter{
		{Name: "loglevel", Value: admin.LevelName(c.LogLevel)},
		{Name: "maxclients", Value: strconv.Itoa(c.MaxClients)},
		{Name: "proto-max-bulk-len", Value: strconv.FormatInt(c.MaxValue, 10)},
		{Name: "protected-mode", Value: protected},
		{Name: "requirepass", Value: c.RequirePass},
	}, c.ClientCerts.parameters()...)
}

// GivenParameters returns the parameters of CONFIG that have a value only if the operator has given
// one. Of two with the same name the later one holds.
func (c Config) GivenParameters() []admin.Parameter {
	all := c.givenLines()
	if slices.ContainsFunc(all, isNamed(maxdata.MaxDataName)) {
		return slices.DeleteFunc(all, isNamed(admin.MaxmemoryName))
	}
	return all
}

// givenLines is GivenParameters with any maxmemory that a max-data overrides.
func (c Config) givenLines() []admin.Parameter {
	flags := []admin.Parameter{
		{Name: maxdata.PolicyName, Value: c.MaxMemoryPolicy},
		{Name: maxdata.DatabasesName, Value: c.EvictDatabases},
		{Name: strict.ParameterName, Value: c.StrictPrefixes},
		{Name: admin.MaxmemoryName, Value: c.MaxMemory},
		{Name: maxdata.MaxDataName, Value: c.MaxData},
	}
	return slices.Concat(c.RedisConfig, slices.DeleteFunc(flags, func(p admin.Parameter) bool { return p.Value == "" }))
}

// ChangedParameters returns the parameters of CONFIG that differ from those in last, grouped as
// they have to be set: those for TLS together, because a certificate needs its key; those of the
// cluster together, so that no new max-data evicts by an old policy; and every other one alone.
// The parameters of last that could not be set count as changed. A maxmemory that has only lost
// its max-data does not: it may be a forgotten line, far below the size of the data.
func (c Config) ChangedParameters(last Config, failed ...admin.Parameter) (groups [][]admin.Parameter) {
	before := slices.DeleteFunc(append(last.Parameters(), last.givenLines()...), func(p admin.Parameter) bool {
		return slices.Contains(failed, p)
	})
	var forTLS, forCluster []admin.Parameter
	for _, p := range append(c.Parameters(), c.GivenParameters()...) {
		repeated := func(q admin.Parameter) bool { return strings.EqualFold(q.Name, p.Name) }
		switch {
		case slices.Contains(admin.ClusterParameterNames, strings.ToLower(p.Name)):
			if forCluster = slices.DeleteFunc(forCluster, repeated); !slices.Contains(before, p) {
				forCluster = append(forCluster, p)
			}
		case slices.Contains(before, p):
		case strings.HasPrefix(strings.ToLower(p.Name), "tls-"):
			forTLS = append(slices.DeleteFunc(forTLS, repeated), p)
		default:
			groups = append(groups, []admin.Parameter{p})
		}
	}
	return slices.DeleteFunc(append(groups, forTLS, forCluster), func(group []admin.Parameter) bool { return len(group) == 0 })
}

// AddrModeIn returns the mode of the node's plain view; "" if that is the cluster's, and r is nil because the node has none yet.
func (c *Config) AddrModeIn(r *ring.Ring) string {
	switch {
	case c.AddrMode != "" || r == nil:
		return c.AddrMode
	case r.Config().Standalone:
		return ModeStandalone
	}
	return ModeBoth
}

// RingConfig returns the configuration of the ring for a cluster that this node founds.
func (c Config) RingConfig() ring.Config {
	r := ring.Config{N: c.N, Placement: c.Placement, Partitions: c.Partitions, Layout: ring.LayoutEven}
	r.Standalone = c.AddrMode != ModeBoth
	if r.Placement != ring.PlacementEqual {
		r.Tokens = c.Tokens
	}
	if r.Placement == ring.PlacementTokens && !c.Explicit["partitions"] {
		r.Partitions = ring.Slots // tokens may stand anywhere
	}
	return r
}

// TLSFiles returns the files for TLS between nodes.
func (c Config) TLSFiles() certs.Files {
	f := certs.Files{Cert: c.TLSCert, Key: c.TLSKey, CA: c.TLSCA}
	if !wildcard(c.AdvertiseHost) {
		f.Host = c.AdvertiseHost
	}
	return f
}

// HoldsUpgrade reports whether the node keeps the peer protocol and the data format of the previous release.
func (c Config) HoldsUpgrade() bool {
	return upgrade.ReleaseOf(c.CompatibleWith) == upgrade.PreviousRelease
}
