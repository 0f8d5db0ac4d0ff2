package node

import (
	"net"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/dynaring/dynaring/cmd/internal/node/certs"
	"github.com/dynaring/dynaring/cmd/internal/node/config"
	"github.com/dynaring/dynaring/cmd/internal/node/ports"
	"github.com/dynaring/dynaring/coordinator"
	"github.com/dynaring/dynaring/coordinator/command/proto"
	"github.com/dynaring/dynaring/coordinator/eviction"
	"github.com/dynaring/dynaring/coordinator/eviction/access"
	"github.com/dynaring/dynaring/replica/budget"
	"github.com/dynaring/dynaring/resp"
	"github.com/dynaring/dynaring/resp/acl"
	"github.com/dynaring/dynaring/resp/admin"
	"github.com/dynaring/dynaring/resp/delegate"
	"github.com/dynaring/dynaring/resp/output"
	"github.com/dynaring/dynaring/ring"
	"github.com/dynaring/dynaring/storage"
	"github.com/dynaring/dynaring/storage/wakeup"
)

// newServer makes the RESP server, including the administrative commands.
func (n *Node) newServer() (*resp.Server, error) {
	log := n.log.With("part", "resp")
	a, err := admin.New(admin.Options{
		Node: cluster{n}, Version: n.cfg.Version, Start: n.startParameters(), Parameters: n.cfg.GivenParameters(), Process: n.process(),
		Exporter: n.exporter, Backups: n.backups, Workload: n.workload, Cluster: n.settings, Protections: n.protections(),
		SetPassword: n.userFile.SetPassword, ReloadTLS: n.clientTLSReloader(), DialTLS: certs.DialConfig, Now: n.deps.Now, Logger: log,
	})
	if err != nil {
		return nil, err
	}
	n.admin = a
	var notJoined func() error
	if len(n.cfg.FirstNodes) > 0 || n.cfg.Site != "" { // otherwise clients are told to run cluster init
		notJoined = n.mesh.LoadingError
	}
	o := n.serverOptions()
	o.Settings, o.Users, o.ACLFile, o.Renames = a.Settings(), n.userFile, n.userFile, n.cfg.Renames
	o.PendingPassword = n.userFile.PendingPassword
	o.NotJoined, o.IsPreloading, o.HasSettings = notJoined, n.isPreloading, n.settings.IsLearnt
	return resp.New(o)
}

// serverOptions returns the options of a RESP server, except those that decide which clients may do what.
func (n *Node) serverOptions() resp.Options {
	return resp.Options{
		Backend: n.coordinator, Cluster: cluster{n}, Feed: n.feed, DatabaseLocks: n.dbLocks, Commands: n.admin.Commands(),
		MaxClients: n.maxClients, MaxKey: int(n.cfg.MaxKey), Databases: n.cfg.Databases, ScriptMemory: config.ScriptMemory(n.cfg.CacheBytes),
		OnDisk: n.cfg.Durability != storage.Interval.String(), AllOnDisk: n.cfg.Durability == storage.Always.String(),
		RequestMemory: budget.Limit(n.cfg.RequestMemory),
		ConfirmedTime: n.clockSync.ConfirmedTime,
		TempFile:      func() (output.TempFile, error) { return n.store.TempFile() },
		Bound:         n.bound, Dial: n.deps.Dial, Now: n.deps.Now, Logger: n.log.With("part", "resp"), Panics: n.panics, KeyRate: n.workload.KeyRate,
		Access: n.access, Strict: &n.strict, Redis70: func() bool { return n.cfg.Redis70 || n.settings.AnnouncesRedis70() },
		PipelineOrder: config.PipelineOrders[n.cfg.PipelineOrder],
		IsStandalone:  n.isStandalone, Delegate: delegate.Client{Router: n.coordinator.Router, Manager: n.coordinator.Manager},
	}
}

// addrMode returns the mode of the plain view; "" while the node does not know it.
func (n *Node) addrMode() string { return n.cfg.AddrModeIn(n.mesh.View().Ring) }

func (n *Node) isStandalone() (bool, error) {
	mode := n.addrMode()
	if mode == "" {
		return false, ring.ErrLoading
	}
	return mode == config.ModeStandalone, nil
}

// aclParser returns a parser for the server's commands and its current acl-pubsub-default.
func (n *Node) aclParser() acl.Parser {
	return acl.Parser{Commands: n.resp.Table.Catalog, AllChannels: n.resp.Settings().AllChannels}
}

// startParameters returns the initial values of the parameters of CONFIG. Some can be set only
// at startup.
func (n *Node) startParameters() map[string]string {
	var hosts []string
	for _, ln := range n.ports.PlainView() {
		if host, _, err := net.SplitHostPort(ln.Addr().String()); err == nil && !slices.Contains(hosts, host) { // a Unix socket has no host
			hosts = append(hosts, host)
		}
	}
	start := map[string]string{
		"bind": strings.Join(hosts, " "), "port": ports.Port(n.ports.Plain), "tls-port": ports.Port(n.ports.TLS),
		"dir": n.cfg.DataDir, "aclfile": n.cfg.Users.File, "cluster-port": ports.Port(n.ports.ClusterView()),
		"databases": strconv.Itoa(n.cfg.Databases), "unixsocket": n.cfg.UnixSocket,
		"unixsocketperm":    strconv.FormatUint(uint64(n.cfg.UnixSocketPerm), 8),
		"maxmemory-clients": strconv.FormatInt(n.cfg.CacheBytes, 10),
	}
	if n.cfg.NoDebug {
		start["enable-debug-command"] = "no"
	}
	for _, p := range n.cfg.Parameters() {
		start[p.Name] = p.Value
	}
	return start
}

// process returns the process-level operations that administrative commands may use.
func (n *Node) process() admin.Process {
	p := n.deps.Process
	p.Sync, p.Stop = n.store.Sync, n.requestShutdown
	p.Executable, _ = os.Executable()
	return p
}

// protections is [config.Config.Protections] for a running node, whose port may have been chosen
// by the system, and whose peer TLS changes with SIGHUP.
func (n *Node) protections() admin.Protections {
	p := n.cfg.Protections()
	if p.TLSPort != "" {
		p.TLSPort = ports.Port(n.ports.TLS)
	}
	p.HasPlainPeers = func() bool {
		s := n.peerTLS.Status()
		return (n.cfg.ExpectsPeers() || len(s.Plain) > 0) && (!s.Enabled || s.Transition)
	}
	return p
}

// requestShutdown makes Run stop the node cleanly, as the end of its context does.
func (n *Node) requestShutdown() { wakeup.Signal(n.shutdown) }

// accessTableShare is the part of --cache that access tracking takes in addition, while max-data is set.
const accessTableShare = 16

func (n *Node) newAccessTracker() *access.Tracker {
	return access.New(access.Options{
		Self: n.cfg.Name, Peers: &n.mesh.Peers, Ring: n.coordinator.Ring, Settings: n.bound.Settings, Now: n.deps.Now,
		TableBytes: n.cfg.CacheBytes / accessTableShare,
	})
}

func (n *Node) newEvictor() *eviction.Evictor {
	return eviction.New(eviction.Options{
		Self: n.cfg.Name, Bound: n.bound, Store: n.store, Replica: n.replica, Usage: n.access.Usage, Ring: n.coordinator.Ring,
		Pipeline: &coordinator.Pipeline{Cluster: n.coordinator, Env: n.resp.Env(), Proto: proto.RESP2},
		Up:       n.mesh.Peers.Up, Peers: &n.mesh.Peers, WriteQuorum: n.coordinator.WriteQuorum, ExcessBytes: n.store.ExcessBytes,
		UnlessPaused: n.resp.Pause.WriteUnlessPaused, Logger: n.log.With("part", "eviction"),
	})
}
