package sim

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/dynaring/dynaring/cmd/internal/test/sim/memdisk"
	"github.com/dynaring/dynaring/ring/peer"
	"github.com/dynaring/dynaring/ring/upgrade"
)

// A node that shares no version with the cluster is told how to upgrade.
func TestTooOldNodeCannotJoin(t *testing.T) {
	inCluster(t, []string{"n1", "n2"}, func(c *Cluster, _ func(string, ...string) (any, error)) {
		c.add("old")
		c.mustFault(t, "speak old 4 7", "start old")
		time.Sleep(10 * time.Second)
		if err := c.Ended("old"); err == nil || !strings.Contains(err.Error(), "upgrade old one release at a time") {
			t.Errorf("the older node ends with %v", err)
		}
	})
}

// An upgrade that skips a release is refused while an old member runs, even a slow one, and changes no file.
// Once it has happened offline, an old member that returns keeps no node from restarting.
func TestUpgradeBesideTooOldMember(t *testing.T) {
	inCluster(t, nil, func(c *Cluster, _ func(string, ...string) (any, error)) {
		for _, name := range threeNodes {
			c.add(name)
			c.mustFault(t, "speak "+name+" 4 7", "start "+name)
			time.Sleep(5 * time.Second)
		}
		c.mustFault(t, "crash n1", "stop n2", "speak n1 8 9", "slow n1 n3 400ms 400ms")
		setFormat(t, c.Node("n1"), 3)
		before := readDataDir(t, c.Node("n1"))
		if err := c.Start("n1"); err == nil || !strings.Contains(err.Error(), "upgrade all members to "+peer.OldestRelease) {
			t.Fatalf("the start beside n3: %v", err)
		}
		if !maps.Equal(before, readDataDir(t, c.Node("n1"))) {
			t.Error("the refused start has changed the data directory")
		}
		c.mustFault(t, "slow n1 n3 1ms 1ms", "stop n3", "start n1", "start n3")
		time.Sleep(5 * time.Second)
		c.mustFault(t, "stop n1", "start n1")
	})
}

// readDataDir returns the files of a stopped node, by name.
func readDataDir(t *testing.T, n *Node) map[string]string {
	names, err := n.Disk.FS().List(memdisk.DataDir)
	succeed(t, err)
	files := map[string]string{}
	for _, name := range names {
		f, err := n.Disk.FS().Open(memdisk.DataDir + "/" + name)
		succeed(t, err)
		content, err := io.ReadAll(f)
		succeed(t, errors.Join(err, f.Close()))
		files[name] = string(content)
	}
	return files
}

const formatFile = memdisk.DataDir + "/DYNARING"

// setFormat marks the directory of a stopped node as one of some format.
func setFormat(t *testing.T, n *Node, format int) {
	f, err := n.Disk.FS().Create(formatFile, vfs.WriteCategoryUnspecified)
	if err == nil {
		_, err = fmt.Fprintf(f, "dynaring data directory, format %d\n", format)
		err = errors.Join(err, f.Sync(), f.Close())
	}
	if err != nil {
		t.Fatal(err)
	}
}

// After an offline upgrade, a member that stays down is still listed with protocol version 3. The
// features of version 8 do not wait for it, so the format that they need must not either.
func TestOfflineUpgradeRaisesTheFormat(t *testing.T) {
	inCluster(t, nil, func(c *Cluster, ask func(string, ...string) (any, error)) {
		for _, name := range threeNodes {
			c.add(name)
			c.mustFault(t, "speak "+name+" 2 3", "start "+name)
			time.Sleep(5 * time.Second)
		}
		c.mustFault(t, "stop n1", "stop n2", "stop n3", "speak n1 8 9", "speak n2 8 9")
		setFormat(t, c.Node("n1"), 3)
		c.mustFault(t, "start n1", "start n2")
		time.Sleep(15 * time.Second)
		if _, err := ask("n1", "HSETEX", "h", "EX", "100", "FIELDS", "1", "f", "v"); err != nil {
			t.Fatal(err)
		}
		if text := readDataDir(t, c.Node("n1"))["DYNARING"]; !strings.HasSuffix(text, fmt.Sprintf("format %d\n", upgrade.PreviousFormat)) {
			t.Errorf("the directory says %q", text)
		}
	})
}
