package sim

import (
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/dynaring/dynaring/cmd/internal/sim/memdisk"
)

// The version gate: a feature is not used while a member cannot store it, but once all are
// upgraded. After its first use no older node can join, even when all members have restarted.
func TestVersionGate(t *testing.T) {
	inCluster(t, []string{"n1", "n2"}, func(c *Cluster, ask func(string, ...string) (any, error)) {
		apply := func(steps ...string) {
			t.Helper()
			for _, step := range steps {
				if err := c.Fault(step); err != nil {
					t.Fatal(err)
				}
			}
			if err := c.AwaitSettled(); err != nil {
				t.Fatal(err)
			}
			time.Sleep(5 * time.Second) // gossip spreads the versions
		}
		increment := func(wantProtocols string) { // version 6 stores counters in another way
			t.Helper()
			if _, err := ask("n1", "INCR", "count"+wantProtocols); err != nil {
				t.Fatal(err)
			}
			apply()
			if got := FormatReply(ask("n1", "DCLUSTER", "STATUS")); !strings.Contains(got, "protocol "+wantProtocols) {
				t.Fatalf("no member speaks the versions %s: %s", wantProtocols, got)
			}
		}
		wantRefusedJoin := func(name string) {
			t.Helper()
			c.opts.Older, c.made = 5, c.made+c.made%2 // nodes of even number start as older ones
			err := c.Start(name)
			c.opts.Older = 0
			if err != nil {
				t.Fatal(err)
			}
			time.Sleep(10 * time.Second)
			if err := c.Ended(name); err == nil || !strings.Contains(err.Error(), "upgrade "+name+" one release at a time") {
				t.Fatalf("%s speaks at most version 5, and ends with %v", name, err)
			}
			c.forget(c.Node(name))
		}

		apply("stop n2", "speak n2 4 5", "start n2")
		increment("4-7")

		apply("stop n2", "speak n2 4 6", "start n2")
		increment("6")
		wantRefusedJoin("old1")

		apply("stop n1", "stop n2", "start n1", "start n2")
		wantRefusedJoin("old2")
	})
}

// An older node cannot join from the moment that the members have written what it cannot read.
func TestOlderNodesAreBarredAtOnce(t *testing.T) {
	inCluster(t, []string{"n1", "n2"}, func(c *Cluster, ask func(string, ...string) (any, error)) {
		for i := range 20 { // each node leads some of these keys
			if _, err := ask("n2", "INCR", fmt.Sprint("count", i)); err != nil {
				t.Fatal(err)
			}
		}
		c.opts.Older = 5
		c.mustFault(t, "start old")
		time.Sleep(10 * time.Second)
		if err := c.Ended("old"); err == nil || !strings.Contains(err.Error(), "cannot join") {
			t.Errorf("the older node ends with %v", err)
		}
	})
}

// A node that shares no version with the cluster is told how to upgrade.
func TestTooOldNodeCannotJoin(t *testing.T) {
	inCluster(t, []string{"n1", "n2"}, func(c *Cluster, _ func(string, ...string) (any, error)) {
		c.add("old")
		c.mustFault(t, "speak old 2 3", "start old")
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
// features of version 4 do not wait for it, so the format that they need must not either.
func TestOfflineUpgradeRaisesTheFormat(t *testing.T) {
	inCluster(t, nil, func(c *Cluster, ask func(string, ...string) (any, error)) {
		for _, name := range threeNodes {
			c.add(name)
			c.mustFault(t, "speak "+name+" 2 3", "start "+name)
			time.Sleep(5 * time.Second)
		}
		c.mustFault(t, "stop n1", "stop n2", "stop n3", "speak n1 4 6", "speak n2 4 6")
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
		if text, err := io.ReadAll(f); !strings.HasSuffix(string(text), "format 4\n") {
			t.Errorf("the directory says %q, %v", text, err)
		}
	})
}
