package sim

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/dynaring/dynaring/cmd/internal/node/clusterconfig"
	"github.com/dynaring/dynaring/cmd/internal/node/config"
	"github.com/dynaring/dynaring/storage"
)

// wantMaxData fails unless n1 shows a bound, once the nodes have had the time to seed theirs.
func wantMaxData(t *testing.T, ask func(string, ...string) (any, error), size string) {
	t.Helper()
	time.Sleep(5 * time.Second)
	if got := FormatReply(ask("n1", "CONFIG", "GET", "max-data")); !strings.HasSuffix(got, " "+size+"]") {
		t.Fatalf("%s, want %s", got, size)
	}
}

func TestMaxmemoryBoundsANewCluster(t *testing.T) {
	o := Options{Seed: 1, Configure: func(name string, cfg *config.Config) {
		if name == "n3" { // which has not founded the cluster
			cfg.MaxMemory = "1mb"
		}
	}}
	inClusterWith(t, o, threeNodes, func(_ *Cluster, ask func(string, ...string) (any, error)) {
		wantMaxData(t, ask, "1048576")
	})
}

// A forgotten maxmemory never bounds an upgraded cluster, even if a node brings it with an empty disk.
func TestUpgradedClusterMustChooseItsBound(t *testing.T) {
	maxmemory, maxData := "", ""
	o := Options{Seed: 1, Configure: func(name string, cfg *config.Config) {
		if name == "n3" {
			cfg.MaxMemory, cfg.MaxData, cfg.MaxMemoryPolicy = maxmemory, maxData, "allkeys-lru"
		}
	}}
	inClusterWith(t, o, threeNodes, func(c *Cluster, ask func(string, ...string) (any, error)) {
		maxmemory = "1mb"
		for _, name := range threeNodes {
			c.mustFault(t, "stop "+name)
			setFormat(t, c.Node(name), storage.FormatSiblingRows)
		}
		if err := c.Start("n3"); !errors.Is(err, clusterconfig.ErrChooseBound) {
			t.Fatalf("the start on the old directory: %v", err)
		}

		maxmemory = ""
		c.mustFault(t, "start n3", "start n1", "start n2")
		succeed(t, c.AwaitReady())
		time.Sleep(10 * time.Second) // the register records the cluster's past
		c.mustFault(t, "stop n1", "start n1", "stop n2", "start n2", "stop n3", "wipe n3")
		maxmemory = "1mb"
		for range 2 { // a supervisor starts it again
			c.mustFault(t, "start n3")
			time.Sleep(time.Minute)
			if err := c.Ended("n3"); !errors.Is(err, clusterconfig.ErrChooseBound) {
				t.Fatalf("the start on a new directory: %v", err)
			}
		}
		wantMaxData(t, ask, "0")

		maxData = "2mb"
		c.mustFault(t, "start n3")
		succeed(t, c.AwaitReady())
		wantMaxData(t, ask, "2097152")
	})
}

// An edit of the file counts at the next start, but an outdated file never overrules CONFIG SET.
func TestEditedMaxmemoryCountsAtARestart(t *testing.T) {
	maxmemory := "1048576"
	o := Options{Seed: 1, Configure: func(_ string, cfg *config.Config) { cfg.MaxMemory = maxmemory }}
	inClusterWith(t, o, threeNodes, func(c *Cluster, ask func(string, ...string) (any, error)) {
		restart := func(name string) {
			c.mustFault(t, "stop "+name, "start "+name)
			succeed(t, c.AwaitReady())
		}
		wantMaxData(t, ask, "1048576")
		maxmemory = "2097152"
		restart("n2")
		wantMaxData(t, ask, "2097152")

		_, err := ask("n1", "CONFIG", "SET", "maxmemory", "8mb")
		succeed(t, err)
		restart("n2") // its file is as it was
		restart("n3") // its file was edited before the CONFIG SET
		wantMaxData(t, ask, "8388608")
	})
}

// The removal of max-data is no edit of the maxmemory that it has overridden.
func TestRemovedMaxDataRevivesNoMaxmemory(t *testing.T) {
	maxData := "8388608"
	o := Options{Seed: 1, Configure: func(_ string, cfg *config.Config) { cfg.MaxMemory, cfg.MaxData = "1048576", maxData }}
	inClusterWith(t, o, threeNodes, func(c *Cluster, ask func(string, ...string) (any, error)) {
		wantMaxData(t, ask, "8388608")
		maxData = ""
		c.mustFault(t, "stop n2", "start n2")
		succeed(t, c.AwaitReady())
		wantMaxData(t, ask, "8388608")
	})
	with, without := config.Config{MaxMemory: "1mb", MaxData: "8mb"}, config.Config{MaxMemory: "1mb"}
	if changed := without.ChangedParameters(with); len(changed) > 0 {
		t.Errorf("SIGHUP sets %v", changed)
	}
}
