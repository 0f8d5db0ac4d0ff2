package sim

import (
	"errors"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/dynaring/dynaring/cmd/internal/sim/memdisk"
)

// A node that shares no version with the cluster is told how to upgrade.
func TestTooOldNodeCannotJoin(t *testing.T) {
	inCluster(t, []string{"n1", "n2"}, func(c *Cluster, _ func(string, ...string) (any, error)) {
		c.add("old")
		c.mustFault(t, "speak old 4 6", "start old")
		time.Sleep(10 * time.Second)
		if err := c.Ended("old"); err == nil || !strings.Contains(err.Error(), "upgrade old one release at a time") {
			t.Errorf("the older node ends with %v", err)
		}
	})
}

const formatFile = memdisk.DataDir + "/DYNARING"

// setFormat3 marks the directory of a stopped node as one of format 3.
func setFormat3(t *testing.T, n *Node) {
	f, err := n.Disk.FS().Create(formatFile, vfs.WriteCategoryUnspecified)
	if err == nil {
		_, err = io.WriteString(f, "dynaring data directory, format 3\n")
		err = errors.Join(err, f.Sync(), f.Close())
	}
	if err != nil {
		t.Fatal(err)
	}
}

// After an offline upgrade, a member that stays down is still listed with protocol version 3. The
// features of version 7 do not wait for it, so the format that they need must not either.
func TestOfflineUpgradeRaisesTheFormat(t *testing.T) {
	inCluster(t, nil, func(c *Cluster, ask func(string, ...string) (any, error)) {
		for _, name := range threeNodes {
			c.add(name)
			c.mustFault(t, "speak "+name+" 2 3", "start "+name)
			time.Sleep(5 * time.Second)
		}
		c.mustFault(t, "stop n1", "stop n2", "stop n3", "speak n1 7 8", "speak n2 7 8")
		setFormat3(t, c.Node("n1"))
		c.mustFault(t, "start n1", "start n2")
		time.Sleep(15 * time.Second)
		if _, err := ask("n1", "HSETEX", "h", "EX", "100", "FIELDS", "1", "f", "v"); err != nil {
			t.Fatal(err)
		}
		f, err := c.Node("n1").Disk.FS().Open(formatFile)
		if err != nil {
			t.Fatal(err)
		}
		defer f.Close()
		if text, err := io.ReadAll(f); !strings.HasSuffix(string(text), "format 7\n") {
			t.Errorf("the directory says %q, %v", text, err)
		}
	})
}
