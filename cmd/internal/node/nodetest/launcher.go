package nodetest

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dynaring/dynaring/cmd/internal/node/config"
	"github.com/dynaring/dynaring/cmd/internal/node/ports"
	"github.com/dynaring/dynaring/resp/fidelity"
	"github.com/dynaring/dynaring/ring/mesh"
)

// Node is what this package needs of a node.Node.
type Node interface {
	Run(context.Context) error
	Ready() <-chan struct{}
	Ports() *ports.Set
	Mesh() *mesh.Mesh
}

// Launcher opens a node, on a disk in memory. Its methods run nodes until the test ends.
type Launcher[N Node] func(context.Context, config.Config) (N, error)

// Config returns the default settings of a node n1.
func Config() config.Config {
	cfg := config.Default()
	cfg.Name = "n1"
	return cfg
}

// Run runs a node, and does not wait for it to serve.
func (open Launcher[N]) Run(t *testing.T, cfg config.Config) N {
	cfg.DataDir = "data"
	for _, addr := range []*string{&cfg.Addr, &cfg.ClusterAddr, &cfg.PeerAddr, &cfg.GossipAddr, &cfg.HTTPAddr} {
		*addr = "127.0.0.1:0"
	}
	cfg, err := cfg.Complete()
	if err != nil {
		t.Fatal(err)
	}
	cfg.MinFreeDisk = 0
	n, err := open(t.Context(), cfg)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- n.Run(ctx) }()
	t.Cleanup(func() {
		cancel()
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
	return n
}

// Serve runs a node, and returns it and its plain view when it serves clients.
func (open Launcher[N]) Serve(t *testing.T, cfg config.Config) (N, fidelity.Dial) {
	n := open.Run(t, cfg)
	select {
	case <-n.Ready():
	case <-t.Context().Done():
		t.Fatal("it does not serve")
	}
	return n, DialTo(n.Ports().Plain[0])
}

// ServeThree runs a cluster, and returns the nodes and their plain views when it has settled.
func (open Launcher[N]) ServeThree(t *testing.T) (nodes []N, all []fidelity.Dial) {
	for _, name := range []string{"n1", "n2", "n3"} {
		cfg := config.Default()
		if cfg.Name = name; len(nodes) > 0 {
			cfg.Join = []string{nodes[0].Mesh().View().Members["n1"].GossipAddr}
		}
		n, dial := open.Serve(t, cfg)
		nodes, all = append(nodes, n), append(all, dial)
	}
	for i, n := range nodes { // a node that has not learned of a join yet also reports settled
		for began := time.Now(); !reachesTwo(n.Mesh()) || !strings.Contains(SendInline(t, all[i], "DCLUSTER SETTLED"), ":1"); time.Sleep(50 * time.Millisecond) {
			if time.Since(began) > time.Minute {
				t.Fatal(SendInline(t, all[i], "DCLUSTER SETTLED"))
			}
		}
	}
	return nodes, all
}

func reachesTwo(m *mesh.Mesh) bool {
	return len(slices.DeleteFunc(m.Others(m.View().Ring), func(name string) bool { return !m.Peers.Up(name) })) == 2
}
