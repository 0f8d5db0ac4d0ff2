package system

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/dynaring/dynaring/cmd/internal/tools/bench/load"
	"github.com/dynaring/dynaring/cmd/internal/tools/bench/measure"
	"github.com/dynaring/dynaring/cmd/internal/tools/bench/process"
)

// The distances of a node's other ports from its port for clients.
const (
	gossipPort = 10 * (iota + 1)
	clusterPort
	peerPort
	tlsPort
	httpPort
	sentinelPort
)

const (
	// idlePeriod is how long nodes must be idle until their background work counts as done.
	idlePeriod = 2 * time.Second
	// cacheSize replaces the default, which is meant for a node that has a machine to itself.
	cacheSize = "1GiB"
)

// Cluster is a set of dynaring's nodes that are started and stopped individually.
type Cluster struct {
	measure.Options
	Args  []string // extra flags for every node
	Nodes process.Group
	Site  string // begins the names of the nodes, and is their --site
}

// Dynaring is a cluster of three nodes of a binary, with extra flags.
func Dynaring(name, binary string, args ...string) Spec {
	return Spec{name, func(s *System, o measure.Options) error {
		o.Binary = binary
		c := &Cluster{Options: o, Args: args}
		err := c.startNodes(cmp.Or(o.Members, Replicas))
		running := c.System()
		running.Name, running.Version = s.Name, "dynaring "+VersionOf(binary, "version")
		*s = *running
		return err
	}}
}

// System returns the nodes that are running as a system.
func (c *Cluster) System() *System {
	servers := c.Servers()
	if !c.Spread {
		servers.Addrs = servers.Addrs[:1]
	}
	return &System{
		Program: c.Binary, Nodes: c.Nodes, HTTPAddrs: c.HTTPAddrs(), Loader: servers,
		options: c.Options, ready: c.founded, reach: c.reach,
	}
}

// WithClusterClients returns dynaring with clients that send each command to the leader of its slot.
func (spec Spec) WithClusterClients() Spec {
	return Spec{spec.Name + ", cluster clients", func(s *System, o measure.Options) error {
		err := spec.launch(s, o)
		s.Loader = load.Servers{Addrs: (&Cluster{Options: o}).addrsAt(clusterPort), Clients: o.Clients, Cluster: true}
		return err
	}}
}

// WithMembers returns dynaring with so many nodes.
func (spec Spec) WithMembers(n int) Spec {
	return Spec{fmt.Sprintf("%s, %d nodes", spec.Name, n), func(s *System, o measure.Options) error {
		o.Members = n
		return spec.launch(s, o)
	}}
}

// WithEnv returns a system whose nodes have further environment variables.
func (spec Spec) WithEnv(env ...string) Spec {
	return Spec{spec.Name, func(s *System, o measure.Options) error {
		o.Env = env
		return spec.launch(s, o)
	}}
}

// Name returns a node's name.
func (c *Cluster) Name(i int) string { return fmt.Sprintf("%s%d", cmp.Or(c.Site, "n"), i+1) }

// Addr returns a node's address for clients.
func (c *Cluster) Addr(i int) string { return c.addrAt(i, 0) }

func (c *Cluster) addrAt(i, distance int) string {
	return fmt.Sprintf("%s:%d", ipOf(c.Options, i), c.Port+i+distance)
}

// Seed returns an address at which the nodes of another site can join.
func (c *Cluster) Seed() string { return c.addrAt(0, gossipPort) }

// Addrs returns the initial nodes' addresses for clients.
func (c *Cluster) Addrs() []string { return c.addrsAt(0) }

// HTTPAddrs returns the initial nodes' addresses for metrics and profiles.
func (c *Cluster) HTTPAddrs() []string { return c.addrsAt(httpPort) }

func (c *Cluster) addrsAt(distance int) (addrs []string) {
	for i := range cmp.Or(c.Members, Replicas) {
		addrs = append(addrs, c.addrAt(i, distance))
	}
	return addrs
}

// Data returns a node's data directory.
func (c *Cluster) Data(i int) string { return dataDir(c.Options, i) }

// Servers returns the initial nodes as the target of a closed loop.
func (c *Cluster) Servers() load.Servers { return load.Servers{Addrs: c.Addrs(), Clients: c.Clients} }

// NodeClient returns a client of one node, going round the nodes.
func (c *Cluster) NodeClient(number int) redis.UniversalClient {
	return load.NodeClient(c.Addr(number % len(c.Nodes)))
}

// ClusterClient returns a client that sends each request to an owner of its key.
func (c *Cluster) ClusterClient(int) redis.UniversalClient {
	return redis.NewClusterClient(&redis.ClusterOptions{Addrs: c.addrsAt(clusterPort), Protocol: 2})
}

// Start starts a node, which joins the others if it is new.
func (c *Cluster) Start(i int) error { return c.StartProgram(i, c.Binary) }

// StartProgram is Start with another binary than the cluster's.
func (c *Cluster) StartProgram(i int, binary string) error {
	args := []string{
		"serve", "--name", c.Name(i), "--data-dir", c.Data(i), "--cache", cacheSize,
		"--addr", c.Addr(i), "--gossip-addr", c.addrAt(i, gossipPort), "--peer-addr", c.addrAt(i, peerPort),
		"--cluster-addr", c.addrAt(i, clusterPort), "--http-addr", c.addrAt(i, httpPort),
	}
	if c.Unsynced {
		args = append(args, "--durability", "interval")
	}
	if len(c.Hosts) > 0 {
		args = append(args, "--cluster-secret", "of the benchmark", "--protected-mode", "no")
	}
	if c.Site != "" {
		args = append(args, "--site", c.Site)
	}
	if c.TLS != nil {
		args = append(args, "--tls-addr", c.addrAt(i, tlsPort), "--tls-cluster-addr", "off", "--sentinel-addr", c.addrAt(i, sentinelPort))
		args = append(args, certificateFlags(c.Options)...)
	}
	for _, seed := range c.addrsAt(gossipPort) {
		args = append(args, "--join", seed)
	}
	p, err := startNode(c.Options, i, binary, append(args, c.Args...)...)
	if err != nil {
		return err
	}
	if i == len(c.Nodes) {
		c.Nodes = append(c.Nodes, nil)
	}
	c.Nodes[i] = p
	return nil
}

// startNodes starts new nodes until there are n.
func (c *Cluster) startNodes(n int) (err error) {
	for err == nil && len(c.Nodes) < n {
		err = c.Start(len(c.Nodes))
	}
	return err
}

// Bootstrap starts the initial nodes, and returns when they take writes.
func (c *Cluster) Bootstrap(ctx context.Context) error { return c.Grow(ctx, Replicas) }

// Grow starts new nodes until there are n, and returns when all are members.
func (c *Cluster) Grow(ctx context.Context, n int) error {
	if err := c.startNodes(n); err != nil {
		return err
	}
	return waitForNodes(ctx, c.Nodes, c.founded)
}

// founded founds the cluster if need be, and reports whether all nodes are members and settled.
func (c *Cluster) founded(ctx context.Context) bool {
	return initCluster(ctx, c.Addr(0)) && SettledAt(ctx, c.Addr(0), len(c.Nodes))
}

// Stop ends all nodes, and deletes their data.
func (c *Cluster) Stop() {
	c.Nodes.Stop()
	for i := range c.Nodes {
		os.RemoveAll(c.Data(i))
	}
}

// WaitForIdle waits until the nodes have finished compactions and returned their strays.
func (c *Cluster) WaitForIdle(ctx context.Context) error {
	return c.Nodes.WaitForIdle(ctx, idlePeriod, JoinLimit)
}

// SumOfInfo adds up a field of INFO over the initial nodes.
func (c *Cluster) SumOfInfo(ctx context.Context, field string) (int64, error) {
	sum, err := SumOfInfos(ctx, c.Addrs())
	return sum[field], err
}
