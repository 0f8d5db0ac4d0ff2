package main

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"syscall"
	"time"

	"github.com/redis/go-redis/v9"
)

// initialNodes is the size of a new cluster, and its replication factor.
const initialNodes = 3

// cluster is a set of nodes that are started and stopped individually.
type cluster struct {
	options
	port  int      // the first port that it uses
	args  []string // extra flags for every node
	tls   bool     // the nodes have TLS ports too
	nodes []*exec.Cmd
}

func (c *cluster) addr(i int) string { return "127.0.0.1:" + strconv.Itoa(c.port+i) }

func (c *cluster) tlsAddr(i int) string { return c.addr(i + 40) }

func (c *cluster) data(i int) string { return filepath.Join(c.dir, fmt.Sprintf("n%d", i+1)) }

// start starts a node, which joins the others if it is new.
func (c *cluster) start(i int) (err error) {
	args := []string{"serve", "--name", fmt.Sprintf("n%d", i+1), "--data-dir", c.data(i), "--durability", "interval",
		"--addr", c.addr(i), "--gossip-addr", c.addr(i + 10), "--cluster-addr", c.addr(i + 20), "--peer-addr", c.addr(i + 30), "--http-addr", "off"}
	if c.tls {
		args = append(args, "--tls-addr", c.tlsAddr(i), "--tls-cluster-addr", "off")
	}
	for n := range initialNodes {
		args = append(args, "--join", c.addr(n+10))
	}
	if i == len(c.nodes) {
		c.nodes = append(c.nodes, nil)
	}
	c.nodes[i], err = launch(c.data(i)+".log", c.binary, append(args, c.args...)...)
	return err
}

// stop ends all nodes, and deletes their data.
func (c *cluster) stop() {
	for i, n := range c.nodes {
		if n != nil {
			stopProcess(n)
		}
		os.RemoveAll(c.data(i))
	}
}

// bootstrap starts the first nodes.
func (c *cluster) bootstrap(ctx context.Context) error {
	for i := range initialNodes {
		if err := c.start(i); err != nil {
			return err
		}
	}
	return waitFor(ctx, startLimit, func() bool { return initCluster(ctx, c.addr(0)) && settledAt(ctx, c.addr(0), initialNodes) })
}

// localCluster is a cluster as `dynaring local` starts it.
type localCluster struct {
	options
	nodes      int
	port       int
	durability string
}

func (c localCluster) data() string { return filepath.Join(c.dir, c.durability) }

// launch starts the cluster, and does not wait until it takes writes.
func (c localCluster) launch() (*exec.Cmd, error) {
	return launch(cmp.Or(c.log, c.data()+".log"), c.binary, "local", "--nodes", strconv.Itoa(c.nodes), "--port", strconv.Itoa(c.port),
		"--dir", c.data(), "--durability", c.durability)
}

// start returns when the cluster takes writes. stop ends it, and deletes its data.
func (c localCluster) start(ctx context.Context) (stop func(), err error) {
	cmd, err := c.launch()
	if err != nil {
		return nil, err
	}
	stop = func() {
		stopProcess(cmd)
		os.RemoveAll(c.data())
	}
	err = waitFor(ctx, startLimit, func() bool { return settledAt(ctx, c.addr(0), c.nodes) })
	if err != nil {
		stop()
		return nil, fmt.Errorf("%d nodes with durability %s: %w", c.nodes, c.durability, err)
	}
	return stop, nil
}

func (c localCluster) addr(node int) string { return fmt.Sprintf("127.0.0.1:%d", c.port+node%c.nodes) }

// client returns a client of one node.
func (c localCluster) client(number int) redis.UniversalClient { return nodeClient(c.addr(number)) }

// clusterPorts is the distance from a node's first port to that for cluster clients.
const clusterPorts = 3000

// clusterClient returns a client that sends each request to an owner of its key.
func (c localCluster) clusterClient(int) redis.UniversalClient {
	var addrs []string
	for i := range c.nodes {
		addrs = append(addrs, fmt.Sprintf("127.0.0.1:%d", c.port+clusterPorts+i))
	}
	return redis.NewClusterClient(&redis.ClusterOptions{Addrs: addrs, Protocol: 2})
}

// launch starts a program that is killed when this process ends. Its output is appended to the
// file log.
func launch(log, name string, args ...string) (*exec.Cmd, error) {
	f, err := os.OpenFile(log, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	cmd := exec.Command(name, args...)
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGTERM}
	cmd.Stdout, cmd.Stderr = f, f
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	return cmd, nil
}

// stopLimit is how long a program may take to end cleanly.
const stopLimit = 10 * time.Second

func stopProcess(p *exec.Cmd) {
	p.Process.Signal(syscall.SIGTERM)
	timer := time.AfterFunc(stopLimit, func() { p.Process.Kill() })
	p.Wait()
	timer.Stop()
}

// pollEvery is the interval at which waitFor checks its condition.
const pollEvery = 50 * time.Millisecond

// waitFor polls until done.
func waitFor(ctx context.Context, limit time.Duration, done func() bool) error {
	late := fmt.Errorf("it was not ready within %v", limit)
	ctx, cancel := context.WithTimeoutCause(ctx, limit, late)
	defer cancel()
	for !done() {
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-time.After(pollEvery):
		}
	}
	return nil
}

// waitForIdle waits until processes use less than share of a core over the period long. used
// returns their total CPU time.
func waitForIdle(ctx context.Context, limit time.Duration, used func() time.Duration, share float64, long time.Duration) error {
	return waitFor(ctx, limit, func() bool {
		began, before := time.Now(), used()
		time.Sleep(long)
		return (used() - before).Seconds() < share*time.Since(began).Seconds()
	})
}

// How long to wait: until something serves, and until a node has its share of the data.
const (
	startLimit = 3 * time.Minute
	joinLimit  = time.Hour
)
