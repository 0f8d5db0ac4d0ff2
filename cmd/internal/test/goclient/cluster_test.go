package goclient

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/dynaring/dynaring/cmd/internal/test/launch"
	"github.com/dynaring/dynaring/cmd/internal/test/netlab"
	"github.com/dynaring/dynaring/storage/testenv"
)

const password = "secret"

type dialer = func(ctx context.Context, network, addr string) (net.Conn, error)

// node is a dynaring process.
type node struct {
	name, ip string
	port     int
	host     *netlab.Host // nil: this machine
	process  *launch.Process
}

// addr returns the address of the port that is at an offset from the node's --addr.
func (n *node) addr(offset int) string { return net.JoinHostPort(n.ip, strconv.Itoa(n.port+offset)) }

// cluster is some nodes, as their clients reach them. It runs until its test ends, and has the strict prefix "stock:".
type cluster struct {
	nodes []*node
	from  *netlab.Host // where the clients are; nil: on this machine
	dial  dialer
}

// startCluster runs nodes on loopback.
func startCluster(t *testing.T, size int) cluster {
	testenv.Medium(t)
	first, release, err := launch.ReservePorts(size)
	must(t, err)
	t.Cleanup(release)
	c := cluster{dial: new(net.Dialer).DialContext}
	for i := range size {
		c.nodes = append(c.nodes, &node{name: fmt.Sprint("n", i+1), ip: "127.0.0.1", port: first + i})
	}
	c.start(t)
	return c
}

// startLab runs each node in a network namespace of its own, or skips the test.
func startLab(t *testing.T, size int) (cluster, *netlab.Lab) {
	testenv.Medium(t)
	if missing := netlab.Missing(); missing != "" {
		t.Skipf("network namespaces cannot be made here: it takes %s", missing)
	}
	lab, err := netlab.Open(size + 1)
	if errors.Is(err, fs.ErrPermission) {
		t.Skipf("network namespaces cannot be made here: %v", err)
	}
	must(t, err)
	ran := make(chan error)
	go func() { ran <- lab.Run(t.Context()) }()
	t.Cleanup(func() { must(t, errors.Join(<-ran, lab.Close())) })

	c := cluster{from: lab.Hosts[size], dial: lab.Hosts[size].DialContext}
	for i, host := range lab.Hosts[:size] {
		c.nodes = append(c.nodes, &node{name: fmt.Sprint("n", i+1), ip: host.Addr(), port: 6379, host: host})
	}
	c.start(t)
	return c, lab
}

func (c cluster) start(t *testing.T) {
	program, err := buildNode()
	must(t, err)
	for _, n := range c.nodes {
		dir := t.TempDir()
		n.process, err = launch.Command{Program: program, Host: n.host, LogFile: filepath.Join(dir, "log"), Args: []string{
			"serve", "--name", n.name, "--addr", n.addr(0), "--sentinel-addr", n.addr(launch.SentinelOffset),
			"--join", strings.Join(c.addrs(launch.GossipOffset), ","), "--first-nodes", strings.Join(c.names(), ","),
			"--data-dir", filepath.Join(dir, "data"), "--requirepass", password, "--cluster-secret", "between the nodes", "--timeout", "2s",
		}}.Start()
		must(t, err)
		t.Cleanup(func() {
			if n.process.Kill(); t.Failed() {
				t.Logf("the log of %s ends with:\n%s", n.name, n.process.LogTail(2000))
			}
		})
	}
	c.awaitMembers(t)
	c.do(t, "CONFIG", "SET", "strict-prefixes", "stock:")
}

// awaitMembers waits until each node sees all nodes up.
func (c cluster) awaitMembers(t *testing.T) {
	for _, n := range c.nodes {
		eventually(t, n.name+" sees all members", func() error {
			return launch.CheckMembers(c.only(n).do(t, "DCLUSTER", "STATUS"), len(c.nodes))
		})
	}
}

func (c cluster) names() (names []string) {
	for _, n := range c.nodes {
		names = append(names, n.name)
	}
	return names
}

func (c cluster) addrs(offset int) (addrs []string) {
	for _, n := range c.nodes {
		addrs = append(addrs, n.addr(offset))
	}
	return addrs
}

// only returns the cluster as it is for clients that reach only the hosts of some nodes.
func (c cluster) only(nodes ...*node) cluster {
	dial := func(ctx context.Context, network, addr string) (net.Conn, error) {
		if !slices.ContainsFunc(nodes, func(n *node) bool { return strings.HasPrefix(addr, n.ip+":") }) {
			return nil, &net.OpError{Op: "dial", Net: network, Err: errors.New("the host is beyond the partition")}
		}
		return c.dial(ctx, network, addr)
	}
	return cluster{nodes: nodes, from: c.from, dial: dial}
}

// do repeats a command at the first node until it succeeds.
func (c cluster) do(t *testing.T, args ...any) (reply any) {
	t.Helper()
	client := redis.NewClient(&redis.Options{Addr: c.nodes[0].addr(0), Password: password, Dialer: c.dial, DialerRetries: 1, MaxRetries: -1})
	defer client.Close()
	eventually(t, fmt.Sprintf("%v", args), func() (err error) {
		reply, err = client.Do(t.Context(), args...).Result()
		return err
	})
	return reply
}

// clients returns a client of each kind and protocol, by name. They retry as go-redis does by default.
func (c cluster) clients(t *testing.T) map[string]redis.UniversalClient {
	clients := map[string]redis.UniversalClient{}
	for _, protocol := range []int{2, 3} {
		clients[fmt.Sprint("plain-resp", protocol)] = redis.NewClient(&redis.Options{
			Addr: c.nodes[0].addr(0), Protocol: protocol, Password: password, Dialer: c.dial, DialerRetries: 1,
		})
		clients[fmt.Sprint("sentinel-resp", protocol)] = redis.NewFailoverClient(&redis.FailoverOptions{
			SentinelAddrs: c.addrs(launch.SentinelOffset), MasterName: "mymaster",
			Protocol: protocol, Password: password, Dialer: c.dial, DialerRetries: 1,
		})
		clients[fmt.Sprint("cluster-resp", protocol)] = redis.NewClusterClient(&redis.ClusterOptions{
			Addrs: c.addrs(launch.ClusterOffset), ClusterStateReloadInterval: time.Second,
			Protocol: protocol, Password: password, Dialer: c.dial, DialerRetries: 1,
		})
	}
	for _, client := range clients {
		t.Cleanup(func() { client.Close() })
	}
	return clients
}

// nameOwnedBy returns a name that, after a prefix, is a key with exactly these owners.
func (c cluster) nameOwnedBy(t *testing.T, prefix string, want ...string) string {
	t.Helper()
	for i := range 1000 {
		var owners []string
		for _, replica := range launch.AsMap(c.do(t, "DEXPLAIN", prefix+strconv.Itoa(i)))["replicas"].([]any) {
			if r := launch.AsMap(replica); r["role"] == "owner" {
				owners = append(owners, r["name"].(string))
			}
		}
		if slices.Sort(owners); slices.Equal(owners, want) {
			return strconv.Itoa(i)
		}
	}
	t.Fatalf("no key has the owners %v", want)
	return ""
}
